// The files of a universe: read, written and deleted beside its state.
import { html } from 'htm/preact';

import { bytes, withLineEnds } from '../format.js';
import { refine, route, to } from '../router.js';
import { call, query, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Button, Json } from '../ui/parts.js';
import { Table } from '../ui/table.js';
import { download, pick } from '../ui/transfer.js';

const t = texts.files;

/** Reads a whole file, part by part. */
async function contents(universe, path) {
  const parts = [];
  for (let offset = 0, filesId; offset !== null;) {
    const part = await query('universe:read', { universe, path, offset });
    filesId ??= part.filesId;
    if (part.filesId !== filesId) throw new Error(t.changedMeanwhile);
    parts.push(part.text ?? Uint8Array.from(atob(part.base64), (letter) => letter.charCodeAt(0)));
    offset = part.next ?? null;
  }
  return new Blob(parts);
}

/** Whether there is a file, which a new one of this name would replace. */
const exists = (universe, path) => call('universe:read', { universe, path }).then(() => true, (error) => {
  if (error.code === 'UNIVERSE_NOT_FOUND') return false;
  throw error;
});

const edit = (universe, path = '', text = '') => fill({
  title: path || t.create,
  action: texts.save,
  fields: [{ name: 'path', label: t.path, value: path, readonly: Boolean(path) }, { name: 'text', label: t.text, type: 'textarea', rows: 14, value: text, optional: true }],
  send: async (file) => {
    if (!path && await exists(universe, file.path)) throw new Error(texts.exists(file.path));
    if (path && (await call('universe:read', { universe, path })).text !== text) throw new Error(texts.outdated);
    return call('universe:write', { universe, files: [{ ...file, text: withLineEnds(text, file.text ?? '') }] });
  },
});

/** Writes a chosen file in parts that fit into a message. */
async function upload(universe) {
  const file = await pick();
  if (!file || (await exists(universe, file.name) && !(await confirmed(t.replaceTitle(file.name), t.removeText, t.replace)))) return false;
  const data = new Uint8Array(await file.arrayBuffer());
  const size = 384 * 1024;
  for (let at = 0; at === 0 || at < data.length; at += size) {
    const base64 = btoa(Array.from(data.subarray(at, at + size), (byte) => String.fromCharCode(byte)).join(''));
    await call('universe:write', { universe, files: [{ path: file.name, base64, append: at > 0 }] });
  }
  return file.name;
}

function File({ universe, path }) {
  const found = useQuery('universe:read', { universe, path });
  const remove = async () => {
    if (!(await confirmed(t.removeTitle(path), t.removeText, texts.delete))) return false;
    await call('universe:write', { universe, files: [{ path, delete: true }] });
    refine({ file: '' });
    return true;
  };
  const change = (text) => edit(universe, path, text);
  return html`<${Answer} of=${found}>${({ text, next = null, isText = typeof text === 'string' }) => html`<h3>${path}</h3>
    <div class="actions">
      ${isText && next === null && html`<${Button} run=${() => change(text)} done=${texts.saved}>${texts.change}<//>`}
      <${Button} run=${async () => download(path.split('/').at(-1), await contents(universe, path))}>${t.download}<//>
      <${Button} danger run=${remove} done=${texts.deleted}>${texts.delete}<//>
    </div>
    ${!isText ? html`<p class="empty">${t.binary}</p>` : html`<${Json} value=${text} label=${path} />${next !== null && html`<p class="about">${t.part}</p>`}`}`}<//>`;
}

export function Files({ id }) {
  const { file } = route.value.query;
  const list = usePages('universe:files', { universe: id, limit: 200 }, 'files', ({ after }) => after && { after });
  return html`<div class="actions"><${Button} run=${() => edit(id)} done=${texts.saved}>${t.create}<//><${Button} run=${() => upload(id)} done=${texts.saved}>${t.upload}<//></div>
    <${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${t.title} rows=${rows} more=${list.more} empty=${t.none} isCurrent=${({ path }) => path === file} columns=${[
      [t.path, ({ path }) => html`<a href=${to('universes', id, { tab: 'files', file: path })}>${path}</a>`],
      [t.size, ({ bytes: size }) => bytes(size), 'number'],
    ]} />`}<//>
    ${file && html`<${File} key=${file} universe=${id} path=${file} />`}`;
}
