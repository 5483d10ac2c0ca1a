// Keys of the store: folders by prefix, and one value with its version, which changes while one looks at it.
import { html } from 'htm/preact';
import { useEffect, useRef, useState } from 'preact/hooks';

import { KeyValue } from '../../../client-js/src/kv.js';
import { draftOf, keepDraft } from '../drafts.js';
import { clock, duration, number, withLineEnds } from '../format.js';
import { formatJson, parseJson } from '../json.js';
import { go, refine, route, to } from '../router.js';
import { call, client, identity, query, usePages } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { tell } from '../ui/notices.js';
import { Answer, Button, Copy, Facts, Filter, Page, Panel, useBusy } from '../ui/parts.js';
import { Table } from '../ui/table.js';
import { exportKeys, importKeys } from './keys-transfer.js';

const t = texts.keys;
const store = new KeyValue(client);

/** Earlier values of a key that are shown. */
const SEEN = 50;

/** Follows one key; `entry` is undefined until it is known, and null if there is none. `seen` are its values before that. */
function useKey(key) {
  const [state, setState] = useState({ entry: undefined, seen: [] });
  const reload = useRef(() => {});
  const generation = identity.value;
  useEffect(() => {
    const load = reload.current = () => store.entry(key).then((entry) => setState(({ seen = [], entry: before }) => ({
      entry: entry ?? null,
      seen: before && before.version !== entry?.version ? [{ ...before, until: Date.now() }, ...seen].slice(0, SEEN) : seen,
    })), (error) => setState({ error }));
    const watch = store.watchKey(key);
    watch.on('change', load);
    watch.ready?.catch(() => {});
    load();
    return () => void Promise.resolve(watch.end()).catch(() => {});
  }, [key, generation]);
  return { ...state, reload: () => reload.current() };
}

const kind = ({ encoding }) => encoding ?? 'json';
const shown = (entry) => (kind(entry) === 'json' ? formatJson(entry.value) : String(entry.value));

const create = (prefix) => fill({
  title: t.create,
  action: t.save,
  fields: [
    { name: 'key', label: t.key, value: prefix },
    { name: 'encoding', label: t.encoding, type: 'select', value: 'json', options: Object.entries(t.encodings) },
    { name: 'value', label: t.value, type: 'textarea', value: '{}', optional: true },
    { name: 'ttlMs', label: t.ttl, type: 'number', optional: true, min: 1 },
  ],
  send: async ({ value = '', ...values }) => {
    const { done } = await call('kv:set', { ...values, value: values.encoding === 'json' ? parseJson(value) : value, ifVersion: 0 });
    if (!done) throw new Error(t.exists(values.key));
    go('keys', null, { ...route.value.query, key: values.key });
  },
});

function Editor({ name }) {
  const { entry, error, seen, reload } = useKey(name);
  // With the version that it was based on.
  const [draft, keep] = useState(draftOf(`key ${name}`));
  const setDraft = (next) => {
    keepDraft(`key ${name}`, next);
    keep(next);
  };
  const [saving, save] = useBusy(async () => {
    const value = kind(entry) === 'json' ? parseJson(draft.text) : withLineEnds(entry.value, draft.text);
    const { done } = await call('kv:set', { key: name, value, encoding: kind(entry), keepTtl: true, ifVersion: draft.version });
    if (!done) {
      reload();
      throw new Error(t.changed);
    }
    setDraft(null);
  });
  if (!entry) return html`<${Answer} of=${{ data: entry, error }}>${() => html`<${Panel} title=${name}><p class="empty">${t.gone}</p><//>`}<//>`;
  const text = draft?.text ?? shown(entry);
  const isOld = draft && draft.version !== entry.version;
  const limit = () => fill({
    title: t.ttl,
    action: t.save,
    fields: [{ name: 'ttlMs', label: t.ttl, type: 'number', optional: true, min: 1, value: entry.ttlMs ?? '', help: t.ttlHelp }],
    send: async ({ ttlMs }) => {
      const { committed } = await call('kv:commit', { checks: [{ key: name, version: entry.version }], operations: [{ op: 'expire', key: name, ttlMs }] });
      if (!committed) throw new Error(t.changed);
      // An unsaved text still fits if only the expiry has changed since it was begun.
      const now = await store.entry(name);
      const text = draftOf(`key ${name}`);
      if (text?.version === entry.version && now && shown(now) === shown(entry)) setDraft({ ...text, version: now.version });
      reload();
      return true;
    },
  });
  const remove = async () => {
    const { deleted } = await call('kv:delete', { key: name, ifVersion: entry.version });
    if (!deleted) throw new Error(t.changed);
    const ttlMs = entry.ttlMs ?? undefined;
    tell(t.deleted(name), { undo: async () => {
      const { done } = await call('kv:set', { key: name, value: entry.value, encoding: kind(entry), ttlMs, ifVersion: 0 });
      if (!done) throw new Error(t.exists(name));
    } });
  };
  const discard = () => {
    tell(texts.discarded, { undo: async () => setDraft(draft) });
    setDraft(null);
  };
  return html`<${Panel} title=${name} actions=${html`<${Copy} text=${name} label=${t.copyKey} /><${Button} run=${limit} done=${t.saved}>${t.expiry}<//><${Button} danger run=${remove}>${t.delete}<//>`}>
    <${Facts} of=${{ [t.version]: number(entry.version), [t.ttl]: entry.ttlMs ? duration(entry.ttlMs) : t.forever, [t.encoding]: t.encodings[kind(entry)] }} />
    ${isOld && html`<p class="problem" role="alert">${t.newer} <button type="button" onClick=${discard}>${t.reload}</button></p>`}
    <label class="field">${t.value}<textarea class="code" rows="14" spellcheck="false" value=${text} readonly=${saving}
      onInput=${(event) => setDraft({ text: event.target.value, version: draft?.version ?? entry.version })}></textarea></label>
    <div class="actions">
      ${draft && html`<button type="button" onClick=${discard}>${t.discard}</button>`}
      <${Button} primary run=${save} done=${t.saved} disabled=${!draft || isOld}>${t.save}<//>
    </div>
    ${seen?.length > 0 && html`<details><summary>${t.seen(seen.length)}</summary><ol class="lines">${seen.map((one) => html`<li key=${one.version}><time>${clock(one.until)}</time> <span class="about">${t.version} ${one.version}</span> <code>${shown(one).slice(0, 2_000)}</code></li>`)}</ol></details>`}
  <//>`;
}

/** Counts the keys below a prefix, asks, and deletes them in groups. */
async function removeAll(prefix) {
  const keys = [];
  for (let cursor; cursor !== null;) {
    const page = await query('kv:scan', { prefix, keysOnly: true, limit: 1_000, cursor });
    keys.push(...page.entries.map((entry) => entry.key));
    cursor = page.cursor;
  }
  if (!keys.length || !(await confirmed(t.removeTitle(keys.length, prefix), t.removeText, t.delete))) return false;
  for (let at = 0; at < keys.length; at += 100) {
    await call('kv:commit', { operations: keys.slice(at, at + 100).map((key) => ({ op: 'delete', key })) });
  }
  return keys.length;
}

export function Keys() {
  const { prefix = '', key } = route.value.query;
  const list = usePages('kv:folders', { prefix, limit: 200 }, 'entries', undefined, { every: 5_000 });
  const parts = prefix.split(':').slice(0, -1).map((name, at, all) => [name, `${all.slice(0, at + 1).join(':')}:`]);
  const open = (name) => to('keys', null, { prefix, key: name });
  const actions = html`<${Button} primary run=${() => create(prefix)}>${t.create}<//>
    <${Button} run=${importKeys} done=${t.imported}>${t.import}<//>
    <${Button} run=${() => exportKeys(prefix)} done=${t.exported}>${t.export}<//>
    ${prefix && html`<${Button} danger run=${() => removeAll(prefix)} done=${t.removed}>${t.removeAll}<//>`}`;
  return html`<${Page} title=${texts.titles.keys} about=${t.about} actions=${actions}>
    <div class="filters">
      <${Filter} label=${t.prefix} value=${prefix} change=${(value) => refine({ prefix: value })} />
      <nav class="path" aria-label=${t.path}><a href=${to('keys')}>${t.root}</a>${parts.map(([name, whole]) => html` › <a href=${to('keys', null, { prefix: whole })}>${name}</a>`)}</nav>
    </div>
    <div class=${key ? 'columns detail' : ''}>
      <${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${texts.titles.keys} more=${list.more} empty=${t.none} rows=${rows} isCurrent=${(row) => row.name === key} columns=${[
        [t.key, (row) => html`<a href=${row.key ? open(row.name) : to('keys', null, { prefix: row.name })}>${row.name.slice(prefix.length) || row.name}</a>`],
        [t.keys, (row) => (row.keys === null ? '' : number(row.keys)), 'number'],
      ]} />`}<//>
      ${key && html`<${Editor} key=${key} name=${key} />`}
    </div>
  <//>`;
}

