// Topics: who follows what, and what is said.
import { html } from 'htm/preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';

import { bytes, clock, number } from '../format.js';
import { go, refine, route, to } from '../router.js';
import { call, client, me, query, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { fill } from '../ui/dialog.js';
import { problem } from '../ui/notices.js';
import { Answer, Button, Choice, Facts, Filter, Page, Panel } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.topics;

/** Publications that are shown, the newest first. */
const SHOWN = 100;

/** Publications before one has followed it. */
const before = (topic) => query('topic:history', { topic, limit: SHOWN }).then(({ publications }) => publications.reverse(), () => []);

/** Follows a topic: the publications so far, and why there are no more. */
function useTopic(topic) {
  const [heard, setHeard] = useState([]);
  const [error, setError] = useState(null);
  const user = me.value?.userId;
  useEffect(() => {
    let live = true;
    const add = (one) => setHeard((before) => [one, ...before].slice(0, SHOWN));
    setHeard([]);
    setError(null);
    before(topic).then((known) => live && setHeard((heard) => [...heard, ...known.filter((one) => !heard.some(({ position }) => position === one.position))].slice(0, SHOWN)));
    try {
      const subscription = client.subscribe(topic, (data, publication) => add({ ...publication, data }));
      subscription.ready.catch((refused) => live && setError(refused));
      subscription.on('error', (ended) => live && setError(ended));
      subscription.on('gap', ({ missed, reason }) => add({ gap: t.gap(missed, reason) }));
      return () => {
        live = false;
        subscription.unsubscribe().catch(() => {});
      };
    } catch (invalid) {
      return setError(invalid);
    }
  }, [topic, user]);
  return { heard, error };
}

const publish = (topic) => fill({
  title: t.publishTo(topic),
  action: t.publish,
  fields: [{ name: 'data', label: t.data, type: 'json', value: { text: 'hello' } }],
  send: ({ data }) => call('topic:publish', { topic, data }),
});

/** How many publications each topic had per second since the last look. */
function useRates(topics) {
  const last = useRef(new Map());
  const [rates, setRates] = useState(new Map());
  useEffect(() => {
    const now = new Map((topics ?? []).map(({ topic, position }) => [topic, { at: Date.now(), offset: parseInt(position.split('-')[1], 16) }]));
    const since = (topic, { at, offset }, before = last.current.get(topic)) => before && Math.max(0, offset - before.offset) / ((at - before.at) / 1_000);
    setRates(new Map([...now].map(([topic, one]) => [topic, since(topic, one)])));
    last.current = now;
  }, [topics]);
  return (topic) => (rates.get(topic) === undefined ? '–' : number(Math.round(rates.get(topic) * 10) / 10));
}

function Details({ topic }) {
  const { heard, error } = useTopic(topic);
  const stats = useQuery('topic:stats', { topic }, { every: 2_000 });
  const looked = useMemo(() => stats.data && [{ topic, ...stats.data }], [stats.data]);
  const rate = useRates(looked);
  const members = useQuery('topic:presence', { topic, limit: 50 }, { every: 5_000 });
  const sent = ({ delivered }) => t.sent(delivered);
  return html`<${Panel} title=${topic} actions=${html`<${Button} primary run=${() => publish(topic)} done=${sent}>${t.publish}<//>`}>
    ${stats.data && html`<${Facts} of=${{ [t.subscribers]: number(stats.data.subscribers), [t.rate]: rate(topic), [t.history]: `${number(stats.data.history)} · ${bytes(stats.data.historyBytes)}`, [t.position]: html`<code>${stats.data.position}</code>` }} />`}
    <h3>${t.members}</h3>
    ${members.data?.members.length ? html`<ul class="names">${members.data.members.map((member) => html`<li><a href=${to('sessions', member.session ?? null, member.session ? {} : { user: member.user, topic })}>${member.user ?? member.session}</a></li>`)}</ul>` : html`<p class="empty">${t.noMembers}</p>`}
    <h3>${t.live}</h3>
    ${error && html`<p class="problem">${problem(error)}</p>`}
    <ol class="lines" tabindex="0" aria-label=${t.live}>
      ${heard.map((one) => html`<li class=${one.gap ? 'bad' : ''}>${one.gap ?? html`<time>${clock(one.at ?? Date.now())}</time> ${one.from && html`<a href=${to('sessions', one.from.session ?? null, one.from.session ? {} : { user: one.from.user })}>${one.from.user ?? one.from.session}</a>`} <code>${JSON.stringify(one.data)}</code>`}</li>`)}
      ${!heard.length && html`<li class="about">${t.quiet}</li>`}
    </ol>
  <//>`;
}

function List({ id, namespace, prefix }) {
  const list = usePages('topic:list', { namespace, prefix, limit: 100 }, 'topics', ({ topics }) => (topics.length === 100 ? { after: topics.at(-1).topic } : null), { every: 3_000 });
  const rate = useRates(list.answer?.topics);
  return html`<${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${texts.titles.topics} rows=${rows} more=${list.more} empty=${t.none} isCurrent=${(row) => row.topic === id} columns=${[
    [t.topic, (row) => html`<a href=${to('topics', row.topic, route.value.query)}>${row.topic}</a>`],
    [t.subscribers, (row) => number(row.subscribers), 'number'],
    [t.rate, (row) => rate(row.topic), 'number'],
    [t.history, (row) => number(row.history), 'number'],
    [t.size, (row) => bytes(row.historyBytes), 'number'],
  ]} />`}<//>`;
}

export function Topics({ id }) {
  // A caller who may not see them all types the name.
  const all = useQuery('topic:namespaces');
  const known = (all.data?.namespaces ?? []).map(({ name }) => name);
  const { namespace = known[0] ?? '', prefix = '' } = route.value.query;
  const [typed, setTyped] = useState(null);
  const follow = (event) => {
    event.preventDefault();
    go('topics', event.target.elements.topic.value, route.value.query);
  };
  return html`<${Page} title=${texts.titles.topics} about=${t.about}>
    <div class="filters">
      ${known.includes(namespace) ? html`<${Choice} label=${t.namespace} value=${namespace} change=${(value) => refine({ namespace: value })} options=${known.map((name) => [name, name])} />` : html`<${Filter} label=${t.namespace} value=${typed ?? namespace} change=${(value) => { setTyped(value); if (value) refine({ namespace: value }); }} />`}
      <${Filter} label=${t.prefix} value=${prefix} change=${(value) => refine({ prefix: value })} />
      <form onSubmit=${follow}><label class="filter">${t.follow}<input name="topic" required key=${id} defaultValue=${id ?? ''} placeholder="chat:lobby" spellcheck="false" autocomplete="off" /></label><button type="submit">${t.open}</button></form>
    </div>
    <div class=${id ? 'columns detail' : ''}>
      ${namespace ? html`<${List} id=${id} namespace=${namespace} prefix=${prefix} />` : html`<${Answer} of=${all}>${() => html`<p class="empty">${t.none}</p>`}<//>`}
      ${id && html`<${Details} key=${id} topic=${id} />`}
    </div>
  <//>`;
}
