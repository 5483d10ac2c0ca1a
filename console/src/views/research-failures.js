// What has failed before, so that nobody tries it again unknowingly.
import { html } from 'htm/preact';

import { call, following, usePages } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Button, Panel, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.failures;

const record = () => fill({
  title: t.record,
  action: t.record,
  fields: [
    { name: 'hypothesis', label: t.claim, type: 'textarea', rows: 3 },
    { name: 'description', label: t.reason, type: 'textarea', rows: 3 },
  ],
  send: (values) => call('research:recordFailure', values),
});

export function Failures() {
  const list = usePages('research:failures', { limit: 100 }, 'failures', following('failures'));
  const remove = async ({ id }) => {
    if (!(await confirmed(t.removeTitle, t.removeText, texts.delete))) return false;
    await call('research:deleteFailure', { id });
    return true;
  };
  return html`<${Panel} title=${t.title} actions=${html`<${Button} primary run=${record} done=${texts.saved}>${t.record}<//>`}>
    <${Answer} of=${{ ...list, data: list.rows }}>${(failures) => html`<${Table} label=${t.title} rows=${failures} more=${list.more} empty=${t.none} columns=${[
      [t.claim, (one) => one.hypothesis], [t.reason, (one) => one.description], [texts.research.when, (one) => html`<${Time} at=${one.createdAt} />`],
      ['', (one) => html`<${Button} danger run=${() => remove(one)} done=${texts.deleted}>${texts.delete}<//>`],
    ]} />`}<//><//>`;
}
