// Small parts that all views use.
import { html } from 'htm/preact';
import { Fragment } from 'preact';
import { useState } from 'preact/hooks';

import { ago, clock, dateOf, zone } from '../format.js';
import { SHOWN_MAX, formatJson } from '../json.js';
import { to } from '../router.js';
import { me } from '../server.js';
import { texts } from '../texts.js';
import { act, problem } from './notices.js';

/** A view: its title, what it is for, its actions and its content. */
export const Page = ({ title, about, actions, children }) => html`
  <header class="page">
    <div><h1 tabindex="-1">${title}</h1>${about && html`<p class="about">${about}</p>`}</div>
    ${actions && html`<div class="actions">${actions}</div>`}
  </header>
  ${children}`;

/** A part of a view. */
export const Panel = ({ title, actions, children, ...rest }) => html`
  <section class="panel" ...${rest}>
    ${title && html`<header><h2>${title}</h2>${actions && html`<div class="actions">${actions}</div>`}</header>`}
    ${children}
  </section>`;

/** Returns whether an action runs, and the function that starts it. */
export function useBusy(action) {
  const [busy, setBusy] = useState(false);
  return [busy, () => {
    setBusy(true);
    return action().finally(() => setBusy(false));
  }];
}

/**
 * A button that runs an action, once at a time. The action's error is shown. It is not disabled meanwhile: it would lose the
 * focus, which a dialog returns to it.
 */
export function Button({ run, done, danger, primary, children, disabled, ...rest }) {
  const [busy, start] = useBusy(() => act(run, done));
  const click = () => busy || start();
  const kind = danger ? 'danger' : primary ? 'primary' : '';
  return html`<button type="button" class=${kind} disabled=${disabled} aria-busy=${busy} onClick=${click} ...${rest}>${children}</button>`;
}

/** Why there is no answer, and what can be done about it. */
export function Failure({ error, retry }) {
  const { code, message, details, requestId } = error;
  if (['PERMISSION_DENIED', 'UNAUTHENTICATED'].includes(code)) {
    const missing = details?.permission;
    return html`<div class="failure" role="status">
      <h2>${texts.locked.title}</h2>
      <p>${missing ? html`${texts.locked.needs} <code>${missing}</code>.` : message}</p>
      <p>${me.value ? texts.locked.ask(me.value.username) : html`<a href=${to('login')}>${texts.locked.login}</a>`}</p>
    </div>`;
  }
  return html`<div class="failure" role="alert">
    <h2>${code === 'METHOD_NOT_FOUND' ? texts.off.title : texts.failed}</h2>
    <p>${code === 'METHOD_NOT_FOUND' ? texts.off.about : message}</p>
    <p class="about"><code>${code}</code> ${requestId && html`${texts.request} <code>${requestId}</code>`}</p>
    ${retry && html`<button type="button" onClick=${retry}>${texts.retry}</button>`}
  </div>`;
}

/** The children of an answer, once it is there. */
export function Answer({ of, children }) {
  if (of.error && !of.data) return html`<${Failure} error=${of.error} retry=${of.reload} />`;
  if (of.data === undefined) return html`<p class="about loading" role="status">${texts.loading}</p>`;
  // Always the same places: the children keep what they know when an error comes and goes.
  const held = of.held && html`<p class="about" role="status">${texts.held} <button type="button" class="quiet" onClick=${of.reload}>${texts.latest}</button></p>`;
  return [of.error ? html`<p class="problem" role="status">${texts.stale} ${problem(of.error)}</p>` : held || null, html`<${Fragment}>${children(of.data)}<//>`];
}

export const Time = ({ at }) => {
  if (at === null || at === undefined) return html`<span class="about">${texts.never}</span>`;
  const time = dateOf(at);
  return html`<time datetime=${time.toISOString()} title=${`${clock(time)} (${time.toISOString()})`}>${zone.value === 'utc' ? clock(time) : ago(time.getTime())}</time>`;
};

/** `kind`: good, bad, warn or nothing. */
export const Badge = ({ kind = '', children }) => html`<span class=${`badge ${kind}`}>${children}</span>`;

/** Copies a text, also over plain HTTP, where browsers have no clipboard for pages. */
async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const area = document.createElement('textarea');
  area.value = text;
  (document.querySelector('dialog[open]') ?? document.body).append(area);
  area.select();
  const done = document.execCommand('copy');
  area.remove();
  if (!done) throw new Error(texts.notCopied);
}

export const Copy = ({ text, label = texts.copy }) => html`
  <${Button} class="quiet" run=${() => copy(text)} done=${texts.copied}>${label}<//>`;

/** A value as JSON, with a button that copies it. */
export function Json({ value, label }) {
  const text = typeof value === 'string' ? value : formatJson(value);
  return html`<div class="json"><pre tabindex="0" aria-label=${label ?? texts.value}>${text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}\n${texts.truncated}` : text}</pre><${Copy} text=${text} /></div>`;
}

/** Names and values. */
export const Facts = ({ of }) => html`<dl class="facts">
  ${Object.entries(of).map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}
</dl>`;

/** A text field above a list. */
export const Filter = ({ label, value, change, ...rest }) => html`
  <label class="filter">${label}<input type="search" value=${value ?? ''} spellcheck="false" autocomplete="off" onInput=${(event) => change(event.target.value)} ...${rest} /></label>`;

export const Choice = ({ label, value, change, options }) => html`
  <label class="filter">${label}<select value=${value} onChange=${(event) => change(event.target.value)}>
    ${options.map(([name, text]) => html`<option value=${name} selected=${name === value}>${text}</option>`)}
  </select></label>`;

/** Views within a view. */
export const Tabs = ({ of, current }) => html`<nav class="tabs" aria-label=${texts.parts}>
  ${of.map(([name, text, href]) => html`<a href=${href} aria-current=${name === current ? 'page' : null}>${text}</a>`)}
</nav>`;
