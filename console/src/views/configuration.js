// The configuration: each option with its manual. What may change while the server runs is changed here.
import { html } from 'htm/preact';

import { refine, route, to } from '../router.js';
import { call, query, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Badge, Button, Choice, Filter, Page, Panel, Tabs, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.config;
const text = (value) => (typeof value === 'string' ? value : JSON.stringify(value));

const edit = ({ key, about, value }) => fill({
  title: key,
  text: `${about}\n\n${t.now(text(value))}`,
  action: t.apply,
  fields: [{ name: 'value', label: t.value, type: typeof value === 'string' ? 'text' : 'json', value: typeof value === 'string' ? value : JSON.stringify(value), optional: typeof value === 'string', rows: 3 }],
  send: ({ value: after = '' }) => call('config:apply', { values: { [key]: after } }),
});

function Options() {
  const { search = '', only = '' } = route.value.query;
  const list = useQuery('config:options');
  const shows = { '': () => true, changed: (one) => text(one.value) !== text(one.default), live: (one) => one.live };
  return html`<div class="filters">
      <${Filter} label=${t.search} value=${search} change=${(value) => refine({ search: value })} />
      <${Choice} label=${t.show} value=${only} change=${(value) => refine({ only: value })} options=${t.shows} />
    </div>
    <${Answer} of=${list}>${({ options }) => html`<${Table} label=${texts.titles.config} rows=${options.filter((one) => shows[only](one) && `${one.key} ${one.about}`.toLowerCase().includes(search.toLowerCase()))} empty=${t.none} columns=${[
      [t.option, (one) => html`<b class="key">${one.key}</b><p class="about">${one.about}</p>`],
      [t.value, (one) => html`<code>${text(one.value)}</code> ${text(one.value) !== text(one.default) && html`<${Badge} kind="warn">${t.changed}<//>`}<p class="about">${one.source}</p>`],
      ['', (one) => (one.live ? html`<${Button} run=${() => edit(one)} done=${t.applied}>${texts.change}<//>` : html`<span class="about">${t.restart}</span>`)],
    ]} />`}<//>`;
}

/** What differs between a version and the running one. */
function Difference({ from }) {
  const found = useQuery('config:compare', { from });
  return html`<${Answer} of=${found}>${({ changes }) => html`<${Panel} title=${t.compareTitle(from)}><${Table} label=${t.compareTitle(from)} rows=${changes} empty=${t.same} columns=${[
    [t.option, (one) => html`<code>${one.key}</code>`], [t.then, (one) => text(one.before)], [t.today, (one) => text(one.after)],
  ]} /><//>`}<//>`;
}

const purge = () => fill({
  title: t.purge,
  text: t.purgeText,
  action: t.purge,
  fields: [{ name: 'keep', label: t.keep, type: 'number', value: 10, min: 1 }],
  send: (values) => call('config:purge', values),
});

function Versions() {
  const { from } = route.value.query;
  const list = useQuery('config:history');
  const back = async ({ version }) => {
    if (!(await confirmed(t.backTitle(version), t.backText, t.back))) return false;
    const answer = await call('config:rollback', { version });
    return answer;
  };
  return html`<${Answer} of=${list}>${({ versions }) => html`<${Table} label=${t.history} rows=${versions} columns=${[
    [t.version, (one) => one.version, 'number'], [t.when, (one) => html`<${Time} at=${one.at} />`], [t.by, (one) => one.user ?? one.source],
    [t.changes, (one) => one.changes.map((change) => html`<div><code>${change.key}</code>: ${text(change.before)} → ${text(change.after)}</div>`)],
    ['', (one, at) => at !== 0 && html`<a class="button" href=${to('config', null, { tab: 'history', from: one.version })}>${t.compare}</a> <${Button} run=${() => back(one)} done=${t.applied}>${t.back}<//>`],
  ]} />
    ${versions.length > 1 && html`<div class="actions"><${Button} danger run=${purge} done=${({ deleted }) => t.purged(deleted)}>${t.purge}<//></div>`}
    ${from && html`<${Difference} key=${from} from=${Number(from)} />`}`}<//>`;
}

/** Reads the file and the environment of the server again, and says first what would change. */
async function reload() {
  const { changes } = await query('config:diff');
  if (!changes.length) return [];
  const summary = changes.map(({ key, before, after, restart }) => `${key}: ${text(before)} → ${text(after)}${restart ? ` (${t.restart})` : ''}`);
  const live = changes.filter(({ restart }) => !restart);
  if (!(await confirmed(t.reloadTitle(live.length), summary.join('\n'), t.apply))) return false;
  return live.length ? (await call('config:apply', { values: Object.fromEntries(live.map(({ key, after }) => [key, after])) })).changes : [];
}

export function Configuration({ query: { tab = 'options' } }) {
  return html`<${Page} title=${texts.titles.config} about=${t.about} actions=${html`<${Button} run=${reload} done=${(changes) => t.reloaded(changes.length)}>${t.reload}<//>`}>
    <${Tabs} current=${tab} of=${[['options', t.options, to('config')], ['history', t.history, to('config', null, { tab: 'history' })]]} />
    ${tab === 'history' ? html`<${Versions} />` : html`<${Options} />`}
  <//>`;
}
