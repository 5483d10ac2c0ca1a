// Universes: state with branches. A tree, one state with its history, and what another one has that this one has not.
import { html } from 'htm/preact';
import { useState } from 'preact/hooks';

import { draftOf, keepDraft } from '../drafts.js';
import { bytes, number } from '../format.js';
import { formatJson, parseJson } from '../json.js';
import { go, refine, route, to } from '../router.js';
import { call, query, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { tell } from '../ui/notices.js';
import { Answer, Badge, Button, Choice, Facts, Page, Panel, Tabs, Time, useBusy } from '../ui/parts.js';
import { Table } from '../ui/table.js';
import { Files } from './universe-files.js';

const t = texts.universes;
const named = (one) => one?.name ?? one?.id.slice(0, 13) ?? '';

/** Orders universes as a tree: each below its parent, with its depth. */
export function tree(all) {
  const ids = new Set(all.map(({ id }) => id));
  const below = Map.groupBy(all, ({ parentId }) => (ids.has(parentId) ? parentId : null));
  const rows = [];
  const waiting = (below.get(null) ?? []).map((one) => [one, 0]).reverse();
  while (waiting.length) {
    const [one, depth] = waiting.pop();
    rows.push({ ...one, depth });
    waiting.push(...(below.get(one.id) ?? []).map((child) => [child, depth + 1]).reverse());
  }
  return rows;
}

const create = (from) => fill({
  title: from ? t.forkOf(named(from)) : t.create,
  action: from ? t.fork : t.create,
  fields: [{ name: 'name', label: t.name }, ...(from ? [] : [{ name: 'state', label: t.state, type: 'json', value: { hello: 'world' } }])],
  send: async (values) => {
    const answer = await (from ? call('universe:fork', { universe: from.id, ...values }) : call('universe:create', values));
    go('universes', answer.universes[0].id);
  },
});

const commit = (universe) => fill({
  title: t.commit,
  action: t.commit,
  fields: [{ name: 'message', label: t.message }],
  send: ({ message }) => call('universe:commit', { universe, message }),
});

function State({ id, state, operations, reload }) {
  const name = `universe ${id}`;
  const [draft, setDraft] = useState(draftOf(name)?.text ?? null);
  const edit = (text) => {
    // It was based on the state after so many operations.
    keepDraft(name, text === null ? null : { text, operations: draftOf(name)?.operations ?? operations });
    setDraft(text);
  };
  const [saving, save] = useBusy(async () => {
    const { metadata } = await call('universe:get', { universe: id, withoutState: true });
    if (metadata.operations !== draftOf(name).operations) throw new Error(t.changedMeanwhile);
    await call('universe:update', { universe: id, updates: parseJson(draft), merge: false });
    edit(null);
  });
  const discard = () => {
    // With the state that it was based on: somebody else may have changed it.
    const kept = draftOf(name);
    tell(texts.discarded, { undo: async () => { keepDraft(name, kept); setDraft(kept.text); } });
    edit(null);
    reload();
  };
  return html`<label class="field">${t.state}<textarea class="code" rows="16" spellcheck="false" value=${draft ?? formatJson(state)} readonly=${saving} onInput=${(event) => edit(event.target.value)}></textarea></label>
    <div class="actions">${draft !== null && html`<button type="button" onClick=${discard}>${texts.discard}</button>`}
    <${Button} primary run=${save} done=${texts.saved} disabled=${draft === null}>${texts.save}<//></div>`;
}

function History({ id }) {
  const log = usePages('universe:log', { universe: id, limit: 50 }, 'commits', ({ next }) => next && { from: next });
  const restore = async (one) => {
    if (!(await confirmed(t.restoreTitle(one.message || one.alias), t.restoreText, t.restore))) return false;
    // What was not committed would be lost.
    const { metadata } = await call('universe:get', { universe: id, withoutState: true });
    if (!metadata.committed) await call('universe:commit', { universe: id, message: t.beforeRestore });
    await call('universe:restore', { universe: id, to: one.commitId });
    return true;
  };
  const tags = useQuery('universe:tags', { commits: (log.rows ?? []).map(({ commitId }) => commitId) });
  const tag = ({ commitId }) => fill({
    title: t.tag, text: t.tagText, action: t.tag,
    fields: [{ name: 'name', label: t.name }],
    send: async ({ name }) => {
      if ((await call('universe:tags', { name })).total) throw new Error(texts.exists(name));
      return call('universe:tag', { name, at: commitId });
    },
  });
  const untag = async (name) => {
    if (!(await confirmed(t.untagTitle(name), t.untagText, texts.delete))) return false;
    await call('universe:tag', { name, delete: true });
    return true;
  };
  const of = (commit) => (tags.data?.tags ?? []).filter(({ commitId }) => commitId === commit.commitId);
  return html`<${Answer} of=${{ ...log, data: log.rows }}>${(commits) => html`<${Table} label=${t.history} rows=${commits} more=${log.more} empty=${t.noHistory} columns=${[
    [t.message, (one) => html`${one.message || html`<span class="about">${one.automatic ? t.automatic : '–'}</span>`} ${of(one).map(({ name }) => html`<${Badge}>${name}<//><${Button} class="quiet" aria-label=${t.untagTitle(name)} run=${() => untag(name)}>×<//> `)}`],
    [t.author, (one) => one.author ?? '–'],
    [t.when, (one) => html`<${Time} at=${one.createdAt} />`],
    ['', (one) => html`<${Button} run=${() => tag(one)} done=${texts.saved}>${t.tag}<//> <${Button} run=${() => restore(one)} done=${t.restored}>${t.restore}<//>`],
  ]} />`}<//>`;
}

/** Asks for a side of each conflict that an error lists. Resolves to what `send` returns, or false. */
const chooseSides = ({ conflicts, count }, send) => fill({
  title: t.conflicts(conflicts.length, count),
  text: t.conflictsText,
  action: t.merge,
  fields: conflicts.map(({ path, ours, theirs }) => ({
    name: path, label: path, type: 'select', value: 'ours', options: [['ours', `${t.ours}: ${JSON.stringify(ours)}`], ['theirs', `${t.theirs}: ${JSON.stringify(theirs)}`]],
  })),
  send: (sides) => send(Object.fromEntries(Object.entries(sides).map(([path, take]) => [path, { take }]))),
});

/** Merges, with a dialog for each page of conflicts. */
async function merge(target, source) {
  const resolutions = {};
  const attempt = (chosen) => call('universe:merge', { target, sources: [source], resolutions: Object.assign(resolutions, chosen) })
    .catch((error) => (error.code === 'MERGE_CONFLICT' ? { unresolved: error.details } : Promise.reject(error)));
  let answer = await attempt({});
  while (answer.unresolved) answer = await chooseSides(answer.unresolved, attempt);
  return answer;
}

function Compare({ id, others }) {
  const other = route.value.query.with ?? others[0]?.id;
  const diff = useQuery('universe:diff', { from: id, to: other ?? id, values: true, limit: 200 });
  if (!other) return html`<p class="empty">${t.alone}</p>`;
  const text = (value) => (value === undefined ? '' : html`<code>${JSON.stringify(value)}</code>`);
  return html`<div class="filters"><${Choice} label=${t.other} value=${other} change=${(value) => refine({ with: value })} options=${others.map((one) => [one.id, named(one)])} />
      <${Button} primary run=${() => merge(id, other)} done=${t.merged}>${t.mergeInto}<//></div>
    <${Answer} of=${diff}>${({ added, changed, deleted, stats }) => html`${stats?.truncated && html`<p class="about">${t.truncated}</p>`}<${Table} label=${t.compare} empty=${t.same} rows=${[...added, ...changed, ...deleted].sort((a, b) => (a.path < b.path ? -1 : 1))} columns=${[
      [t.path, (row) => row.path], [t.ours, (row) => text(row.before)], [t.theirs, (row) => text(row.after)],
    ]} />`}<//>`;
}

function Universe({ id, all }) {
  const tab = route.value.query.tab ?? 'state';
  const found = useQuery('universe:get', { universe: id });
  const remove = async (one) => {
    // The list may not have all of them.
    const { relationships: { descendantsCount } } = await query('universe:analyze', { universe: id });
    if (!(await confirmed(t.deleteTitle(named(one), descendantsCount), t.deleteText, texts.delete))) return false;
    await call('universe:delete', { universe: id });
    go('universes');
    return true;
  };
  return html`<${Answer} of=${found}>${({ metadata, state }) => html`
    <${Panel} title=${named(metadata)} actions=${html`
      <${Button} run=${() => commit(id)} done=${t.committed}>${t.commit}<//>
      <${Button} run=${() => create(metadata)}>${t.fork}<//>
      <${Button} danger run=${() => remove(metadata)} done=${texts.deleted}>${texts.delete}<//>`}>
      <${Facts} of=${{ [t.values]: number(metadata.entries), [t.size]: bytes(metadata.stateSize), [t.forks]: number(metadata.childrenCount), [t.when]: html`<${Time} at=${metadata.lastModified} />` }} />
      <${Tabs} current=${tab} of=${['state', 'files', 'history', 'compare'].map((name) => [name, t[name], to('universes', id, { tab: name })])} />
      ${tab === 'history' ? html`<${History} id=${id} />` : tab === 'compare' ? html`<${Compare} id=${id} others=${all.filter((one) => one.id !== id)} />` : tab === 'files' ? html`<${Files} id=${id} />` : html`<${State} id=${id} state=${state} operations=${metadata.operations} reload=${found.reload} />`}
    <//>`}<//>`;
}

export function Universes({ id }) {
  const list = usePages('universe:list', { limit: 1_000 }, 'universes', undefined, { every: 5_000 });
  return html`<${Page} title=${texts.titles.universes} about=${t.about} actions=${html`<${Button} primary run=${() => create(null)}>${t.create}<//>`}>
    <div class=${id ? 'columns detail' : ''}>
      <${Answer} of=${{ ...list, data: list.rows }}>${(all) => html`<${Table} label=${texts.titles.universes} rows=${tree(all)} more=${list.more} empty=${t.none} isCurrent=${(row) => row.id === id} columns=${[
        [t.name, (row) => html`<span class=${`depth depth-${Math.min(row.depth, 9)}`}><a href=${to('universes', row.id)}>${named(row)}</a></span>`],
        [t.values, (row) => number(row.entries), 'number'],
        [t.when, (row) => html`<${Time} at=${row.lastModified} />`],
      ]} />`}<//>
      ${id && html`<${Universe} key=${id} id=${id} all=${list.rows ?? []} />`}
    </div>
  <//>`;
}
