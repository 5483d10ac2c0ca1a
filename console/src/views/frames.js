// What this page and the server say to each other, frame by frame.
import { signal } from '@preact/signals';
import { html } from 'htm/preact';

import { bytes, clock } from '../format.js';
import { parseJson } from '../json.js';
import { client } from '../server.js';
import { texts } from '../texts.js';
import { tell } from '../ui/notices.js';
import { Badge, Page } from '../ui/parts.js';

const t = texts.frames;
const KEPT = 200;

/** Characters of a frame that are kept. */
const TEXT_MAX = 20_000;

/** Longer frames are shown in part. */
const SHORT = 500;

const frames = signal([]);
const paused = signal(false);

/** Tokens and passwords do not belong on a screen. */
const hidden = (name, value) => (/token|password|secret/i.test(name) || /^h(k|rt)_/.test(String(value)) || (name === 'code' && /^[\w-]{22}$/.test(value)) ? t.secret : value);

function shown(data) {
  try {
    return JSON.stringify(parseJson(data), hidden);
  } catch {
    return typeof data === 'string' ? data : t.binary;
  }
}

client.events.on('account', ({ user }) => user ?? (frames.value = []));
client.events.on('recovered', ({ recovered }) => recovered && tell(t.recovered));

let last = 0;
client.events.on('frame', ({ direction, data }) => {
  if (paused.value) return;
  const frame = { id: (last += 1), at: Date.now(), direction, size: data.length ?? data.byteLength, text: shown(data).slice(0, TEXT_MAX) };
  frames.value = [frame, ...frames.value].slice(0, KEPT);
});

export const Frames = () => html`<${Page} title=${texts.titles.frames} about=${t.about} actions=${html`
    <button type="button" onClick=${() => client.connection.drop()} title=${t.cutAbout}>${t.cut}</button>
    <button type="button" aria-pressed=${paused.value} onClick=${() => (paused.value = !paused.value)}>${paused.value ? t.go : t.pause}</button>
    <button type="button" onClick=${() => (frames.value = [])}>${t.clear}</button>`}>
  <p class="about">${t.session} <code>${client.session?.id ?? '–'}</code></p>
  <ol class="lines" tabindex="0" aria-label=${texts.titles.frames}>
    ${!frames.value.length && html`<li class="about">${t.none}</li>`}
    ${frames.value.map((frame) => html`<li key=${frame.id}><time>${clock(frame.at)}</time> <${Badge} kind=${frame.direction === 'in' ? 'good' : 'warn'}>${t[frame.direction]}<//> <span class="about">${bytes(frame.size)}</span> ${frame.text.length > SHORT ? html`<details><summary><code>${frame.text.slice(0, SHORT)} …</code></summary><code>${frame.text}</code></details>` : html`<code>${frame.text}</code>`}</li>`)}
  </ol>
<//>`;
