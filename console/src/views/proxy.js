// The reverse proxy: backends with their state, and routes.
import { html } from 'htm/preact';
import { useState } from 'preact/hooks';

import { duration, number } from '../format.js';
import { refine, route } from '../router.js';
import { call, following, query, usePages } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { act } from '../ui/notices.js';
import { Answer, Badge, Button, Filter, Json, Page, Panel } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.proxy;
const KINDS = { ready: 'good', draining: 'warn', trial: 'warn' };

const backend = () => fill({
  title: t.newBackend,
  action: texts.save,
  fields: [{ name: 'id', label: t.id }, { name: 'address', label: t.address, value: '127.0.0.1:3000' }, { name: 'weight', label: t.weight, type: 'number', value: 1, min: 1 }],
  send: ({ id, ...values }) => call('proxy:setBackend', { id, backend: values, create: true }),
});

/** A backend as JSON: it has more options than most people need. */
const editBackend = ({ id, ...known }) => fill({
  title: id,
  action: texts.save,
  fields: [{ name: 'backend', label: t.backend, type: 'json', rows: 12, value: known }],
  send: ({ backend: changed }) => call('proxy:setBackend', { id, backend: changed, expected: known }),
});

const editRoute = ({ id, ...known } = { path_match: '/', backend_pool: [] }) => fill({
  title: id ?? t.newRoute,
  action: texts.save,
  fields: [{ name: 'id', label: t.id, value: id ?? '', readonly: Boolean(id) }, { name: 'route', label: t.route, type: 'json', rows: 18, value: known }],
  send: (values) => call('proxy:setRoute', { ...values, ...(id ? { expected: known } : { create: true }) }),
});

const remove = async (method, id) => (await confirmed(t.deleteTitle(id), t.deleteText, texts.delete)) && call(method, { id });

/** Sends a request through the proxy and shows who has answered what. */
function Try() {
  const [answer, setAnswer] = useState(null);
  const send = async (event) => {
    event.preventDefault();
    const { host, path } = event.target.elements;
    setAnswer(await act(() => call('proxy:try', { host: host.value, path: path.value })));
  };
  return html`<${Panel} title=${t.try}>
    <form class="filters" onSubmit=${send}>
      <label class="filter">${t.host}<input name="host" required defaultValue=${location.hostname} spellcheck="false" /></label>
      <label class="filter">${t.path}<input name="path" required defaultValue="/" spellcheck="false" /></label>
      <button type="submit">${t.send}</button>
    </form>
    ${answer && html`<p role="status"><${Badge} kind=${answer.status < 400 ? 'good' : 'bad'}>${answer.status}<//> ${answer.route ? t.by(answer.route) : t.noRoute} · ${duration(answer.tookMs)}</p><${Json} value=${answer.body} label=${t.body} />`}
  <//>`;
}

export function Proxy() {
  const { search = '' } = route.value.query;
  const backends = usePages('proxy:backends', { search }, 'backends', following('backends'), { every: 2_000 });
  const routes = usePages('proxy:routes', { search }, 'routes', following('routes'));
  return html`<${Page} title=${texts.titles.proxy} about=${t.about}>
    <div class="filters"><${Filter} label=${t.search} value=${search} change=${(value) => refine({ search: value })} /></div>
    <${Answer} of=${{ ...backends, data: backends.rows }}>${(rows) => html`<${Panel} title=${t.backends} actions=${html`<${Button} primary run=${backend} done=${texts.saved}>${t.newBackend}<//>`}>
      <${Table} label=${t.backends} rows=${rows} more=${backends.more} empty=${search ? t.noMatch : t.noBackends} columns=${[
        [t.id, (one) => one.id], [t.address, (one) => one.address],
        [t.state, (one) => html`<${Badge} kind=${KINDS[one.state] ?? 'bad'}>${one.state}<//> ${one.last_failure ?? ''}`],
        [t.active, (one) => number(one.active_connections), 'number'], [t.p50, (one) => duration(one.latency_p50_ms), 'number'], [t.p99, (one) => duration(one.latency_p99_ms), 'number'],
        [t.errors, (one) => `${number(one.recent_errors)} / ${number(one.recent_responses)}`, 'number'],
        ['', (one) => html`<${Button} run=${() => call('proxy:drainBackend', { id: one.id, draining: !one.draining })} done=${texts.saved}>${one.draining ? t.undrain : t.drain}<//> <${Button} run=${() => query('proxy:getBackend', { id: one.id }).then(editBackend)} done=${texts.saved}>${texts.change}<//> <${Button} danger run=${() => remove('proxy:deleteBackend', one.id)} done=${texts.deleted}>${texts.delete}<//>`],
      ]} /><//>`}<//>
    ${routes.rows && html`<${Panel} title=${t.routes} actions=${html`<${Button} primary run=${editRoute} done=${texts.saved}>${t.newRoute}<//>`}>
      <${Table} label=${t.routes} rows=${routes.rows} more=${routes.more} empty=${search ? t.noMatch : t.noRoutes} columns=${[
        [t.id, (one) => one.id], [t.match, (one) => html`<code>${one.host_match}${one.path_match}</code>`], [t.pool, (one) => one.backend_pool.join(', ')], [t.algorithm, (one) => one.algorithm],
        ['', (one) => html`<${Button} run=${() => editRoute(one)} done=${texts.saved}>${texts.change}<//> <${Button} danger run=${() => remove('proxy:deleteRoute', one.id)} done=${texts.deleted}>${texts.delete}<//>`],
      ]} /><//><${Try} />`}
  <//>`;
}
