// The audit log: who has changed what.
import { html } from 'htm/preact';

import { formatJson } from '../json.js';
import { refine, route } from '../router.js';
import { query as read, usePages } from '../server.js';
import { texts } from '../texts.js';
import { Answer, Badge, Button, Filter, Page, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.audit;

/** The change in short; all of it when one opens it. */
const Change = ({ before, after }) => (before === null && after === null ? '' : html`<details><summary>${t.change}</summary>
  <pre>${[before !== null && `- ${formatJson(before)}`, after !== null && `+ ${formatJson(after)}`].filter(Boolean).join('\n')}</pre></details>`);

export function Audit() {
  const { user, action, target } = route.value.query;
  const wanted = Object.fromEntries(Object.entries({ user, action, target }).filter(([, value]) => value));
  const list = usePages('audit:list', { ...wanted, limit: 100 }, 'records', ({ before }) => before && { before });
  const verify = async () => {
    const { intact, problem, log } = await read('audit:verify');
    if (!intact) throw new Error(problem);
    return log?.records ?? 0;
  };
  return html`<${Page} title=${texts.titles.audit} about=${t.about} actions=${html`<${Button} run=${verify} done=${(count) => t.intact(count)}>${t.verify}<//>`}>
    <div class="filters">
      <${Filter} label=${t.user} value=${user} change=${(value) => refine({ user: value })} />
      <${Filter} label=${t.action} value=${action} change=${(value) => refine({ action: value })} />
      <${Filter} label=${t.target} value=${target} change=${(value) => refine({ target: value })} />
    </div>
    <${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${texts.titles.audit} rows=${rows} more=${list.more} empty=${t.none} columns=${[
      [t.when, (row) => html`<${Time} at=${row.at} />`],
      [t.user, (row) => row.caller.name ?? row.caller.face],
      [t.action, (row) => html`<code>${row.action}</code> ${!row.done && html`<${Badge} kind="bad">${t.failed}<//>`}`],
      [t.target, (row) => row.target],
      [t.from, (row) => row.caller.address ?? ''],
      ['', (row) => html`<${Change} ...${row} />`],
    ]} />`}<//>
  <//>`;
}
