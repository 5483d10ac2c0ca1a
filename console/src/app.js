// The frame around the views: navigation, who is logged in, and the state of the connection.
import { html } from 'htm/preact';
import { useEffect, useRef } from 'preact/hooks';

import { nextZone, zone } from './format.js';
import { Palette, openPalette } from './palette.js';
import { route, to } from './router.js';
import { client, connection, logouts, me } from './server.js';
import { texts } from './texts.js';
import { nextTheme, theme } from './theme.js';
import { Dialog, confirmed } from './ui/dialog.js';
import { Notices, act } from './ui/notices.js';
import { GROUPS, isPartial, load, views } from './views/index.js';

const Navigation = ({ current }) => html`<nav class="views" aria-label=${texts.views}>
  <a class="brand" href=${to('overview')}><img src="console/helios.svg" alt="" width="24" height="24" /> Helios</a>
  ${GROUPS.map(([group, names]) => html`<div key=${group}>
    <h2>${texts.groups[group]}</h2>
    <ul>${names.map((name) => html`<li key=${name}><a href=${to(name)} aria-current=${name === current ? 'page' : null}>${texts.titles[name]}</a></li>`)}</ul>
  </div>`)}
</nav>`;

const Account = () => (me.value
  ? html`<details class="account"><summary>${me.value.username}</summary><div>
      <p class="about">${me.value.roles.join(', ')}</p>
      <a href=${to('me')}>${texts.account.mine}</a>
      <button type="button" onClick=${() => act(() => client.account.logout(), texts.account.out)}>${texts.account.logout}</button>
      <button type="button" onClick=${() => act(async () => (await confirmed(texts.account.logoutAll, texts.account.outAllText, texts.account.logoutAll)) && client.account.logoutAll(), texts.account.outAll)}>${texts.account.logoutAll}</button>
    </div></details>`
  : html`<a class="button" href=${to('login')}>${texts.account.login}</a>`);

const Loading = () => html`<p class="about loading" role="status">${texts.loading}</p>`;

export function App() {
  const { view, id, query } = route.value;
  const View = views.value[view] ?? (isPartial() ? Loading : views.value.missing);
  const main = useRef(null);
  useEffect(() => {
    if (!views.value[view]) load();
    document.title = `${texts.titles[view] ?? view} · Helios`;
    // A user with a keyboard or a screen reader goes on where the new view begins.
    if (document.activeElement === document.body || document.activeElement?.closest('.views')) main.current?.querySelector('h1')?.focus();
  }, [view, id, View]);
  return html`
    <a class="skip" href="#main" onClick=${(event) => { event.preventDefault(); main.current.querySelector('h1')?.focus(); }}>${texts.skip}</a>
    <${Navigation} current=${view} />
    <div class="content">
      <header class="bar">
        <button type="button" class="search" onClick=${openPalette}>${texts.search} <kbd>Ctrl K</kbd></button>
        <span class="state" role="status" data-state=${connection.value}>${texts.connection[connection.value]}</span>
        <button type="button" class="quiet" onClick=${nextTheme} title=${texts.theme.about}>${texts.theme[theme.value]}</button>
        <button type="button" class="quiet" onClick=${nextZone} title=${texts.zone.about}>${texts.zone[zone.value]}</button>
        <${Account} />
      </header>
      <main id="main" ref=${main}><${View} key=${`${view} ${logouts.value}`} id=${id} query=${query} /></main>
    </div>
    <${Palette} /><${Dialog} /><${Notices} />`;
}
