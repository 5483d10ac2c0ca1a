// Backups: what there is, one more now, and whether one is intact.
import { html } from 'htm/preact';

import { bytes, duration, number } from '../format.js';
import { call, following, usePages } from '../server.js';
import { texts } from '../texts.js';
import { Answer, Badge, Button, Copy, Facts, Page, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.backups;

/** No timeout in the client: the server limits backups and their verification to an hour. */
const UNTIMED = { timeout: 0 };

export function Backups() {
  const found = usePages('backups:list', {}, 'backups', following('backups'), { every: 10_000 });
  const create = async () => {
    const { name, problem } = await call('backups:create', null, UNTIMED);
    if (problem) throw new Error(t.incomplete(name, problem));
    return name;
  };
  return html`<${Page} title=${texts.titles.backups} about=${t.about} actions=${html`<${Button} primary run=${create} done=${t.created}>${t.create}<//>`}>
    <${Answer} of=${{ ...found, data: found.answer }}>${({ to, every, keep, encrypted }) => html`
      <${Facts} of=${{ [t.to]: html`<code>${to}</code>`, [t.every]: every ? t.schedule(duration(every * 1_000), keep) : t.byHand, [t.encrypted]: encrypted ? t.yes : t.readable }} />
      <${Table} label=${texts.titles.backups} rows=${found.rows} more=${found.more} empty=${t.none} columns=${[
        [t.name, ({ name, unmanaged }) => html`<code>${name}</code> <${Copy} text=${name} /> ${unmanaged && html`<${Badge} kind="warn">${t.unmanaged}<//>`}`],
        [t.when, ({ createdAt }) => html`<${Time} at=${createdAt} />`],
        ['', ({ name }) => html`<${Button} run=${() => call('backups:verify', { name }, UNTIMED)} done=${(it) => t.intact(number(it.keys), bytes(it.bytes))}>${t.verify}<//>`],
      ]} />
      ${found.rows.some(({ unmanaged }) => unmanaged) && html`<p class="about">${t.aboutUnmanaged}</p>`}
      <p class="about">${t.restore} <code>helios backup restore ${to}/${t.theName} --data-dir ${t.newDirectory}</code></p>`}<//>
  <//>`;
}
