// What a client and the server say to each other, for callers who may watch.
import { html } from 'htm/preact';
import { useEffect, useState } from 'preact/hooks';

import { bytes, clock } from '../format.js';
import { call, client } from '../server.js';
import { texts } from '../texts.js';
import { Badge, Button } from '../ui/parts.js';

const t = texts.frames;
const KEPT = 200;

export function SessionFrames({ id }) {
  const [frames, setFrames] = useState(null);
  useEffect(() => {
    let number = 0;
    const add = (frame) => setFrames((before) => before && [{ ...frame, at: Date.now(), number: (number += 1) }, ...before].slice(0, KEPT));
    const stops = [
      client.on('sessions:frame', (frame) => frame.session === id && add(frame)),
      // A watch outlives neither the server nor the session of this page.
      client.events.on('recovered', ({ restarted, same }) => (restarted || !same) && add({ ended: true })),
    ];
    return () => {
      for (const stop of stops) stop();
      client.request('sessions:endFrames', null).catch(() => {});
    };
  }, [id]);
  const watch = async () => {
    await call('sessions:frames', { session: id });
    setFrames([]);
  };
  const line = (frame) => (frame.ended
    ? html`<span class="about">${t.ended}</span>`
    : html`<${Badge} kind=${frame.direction === 'in' ? 'good' : 'warn'}>${t[frame.direction]}<//> <span class="about">${bytes(frame.bytes)}${frame.missed ? ` · ${t.missed(frame.missed)}` : ''}</span> <code>${frame.hidden ? t.hidden : frame.text ?? t.binary}</code>`);
  return html`<h3>${texts.titles.frames}</h3>
    ${frames === null || frames[0]?.ended ? html`<${Button} run=${watch}>${t.watch}<//>` : frames.length === 0 && html`<p class="about">${t.quiet}</p>`}
    ${frames?.length > 0 && html`<ol class="lines" tabindex="0" aria-label=${texts.titles.frames}>${frames.map((frame) => html`<li key=${frame.number}><time>${clock(frame.at)}</time> ${line(frame)}</li>`)}</ol>`}`;
}
