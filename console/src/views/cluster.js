// The nodes of a cluster: who leads, who follows how closely.
import { html } from 'htm/preact';

import { duration, number } from '../format.js';
import { call, connection, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Badge, Button, Facts, Page, Panel } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.cluster;

const add = () => fill({
  title: t.add,
  action: t.add,
  fields: [{ name: 'address', label: t.address, value: '127.0.0.1:7300' }, { name: 'node', label: t.name, optional: true }],
  send: (values) => call('cluster:addNode', values),
});

export function Cluster() {
  const status = useQuery('cluster:status', undefined, { every: 2_000 });
  const transfer = () => fill({
    title: t.transferTitle,
    text: t.transferText,
    action: t.transfer,
    fields: [{ name: 'node', label: t.to, type: 'select', value: '', optional: true, options: [['', t.best], ...status.data.peers.filter((one) => !one.leads && one.votes).map(({ name }) => [name, name])] }],
    send: ({ node }) => call('cluster:transfer', node ? { node } : {}),
  });
  const remove = async ({ name }) => (await confirmed(t.removeTitle(name), t.removeText, texts.delete)) && call('cluster:removeNode', { node: name });
  const away = connection.value !== 'connected' || status.error;
  const alone = ['CLUSTER_OFF', 'METHOD_NOT_FOUND'].includes(status.error?.code);
  if (alone) return html`<${Page} title=${texts.titles.cluster}><p class="empty">${t.alone}</p><//>`;
  return html`<${Page} title=${texts.titles.cluster} about=${t.about} actions=${status.data && html`<${Button} run=${add}>${t.add}<//><${Button} danger run=${transfer} done=${t.transferred}>${t.transfer}<//>`}>
    <${Answer} of=${status}>${({ node, leader, majority, peers, indices }) => html`
      <p class=${`verdict ${majority && !away ? 'good' : 'bad'}`} role="status">${away ? texts.overview.away : majority ? t.well(leader?.name) : t.noMajority}</p>
      ${peers.filter((one) => one.differs_in?.length).map((one) => html`<p key=${one.id} class="verdict bad">${t.differs(one.name, one.differs_in)}</p>`)}
      <${Facts} of=${{ [t.node]: node.name, [t.term]: number(node.term), [t.log]: number(indices.last_log), [t.committed]: number(indices.commit_index) }} />
      <${Panel} title=${t.nodes}><${Table} label=${t.nodes} rows=${peers} columns=${[
        [t.name, (one) => one.name], [t.address, (one) => one.address],
        [t.state, (one) => html`<${Badge} kind=${one.leads ? 'good' : ''}>${one.leads ? t.leads : one.votes ? t.follows : t.learns}<//>`],
        [t.behind, (one) => (one.match_index === null ? '–' : number(Math.max(0, indices.last_log - one.match_index))), 'number'],
        [t.contact, (one) => (one.contact_ms === null ? '–' : duration(one.contact_ms)), 'number'],
        ['', (one) => !one.leads && html`${!one.votes && html`<${Button} run=${() => call('cluster:promoteNode', { node: one.name })} done=${texts.saved}>${t.promote}<//> `}<${Button} danger run=${() => remove(one)} done=${texts.deleted}>${texts.delete}<//>`],
      ]} /><//>`}<//>
  <//>`;
}
