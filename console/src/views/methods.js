// All methods of the server: what each needs, a form made from its schema, and the same call as code.
import { html } from 'htm/preact';
import { useEffect, useState } from 'preact/hooks';

import { draftOf, keepDraft } from '../drafts.js';
import { duration } from '../format.js';
import { parseJson } from '../json.js';
import { refine, route, to } from '../router.js';
import { checkConnection, client, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { problem } from '../ui/notices.js';
import { Answer, Badge, Copy, Filter, Json, Page, Panel } from '../ui/parts.js';

const t = texts.methods;

/** The part of a schema that describes an object, also if it may be null. */
export function objectOf(schema) {
  const find = (one) => (one?.$ref ? one.$ref.slice(2).split('/').reduce((at, name) => at?.[name], schema) : one);
  return [schema, ...(schema?.anyOf ?? [])].map(find).find((one) => one?.properties) ?? null;
}

const EXAMPLES = { string: '', integer: 0, number: 0, boolean: false, array: [], object: {} };

/** A payload with all members that are needed. */
export function example(schema) {
  const object = objectOf(schema);
  if (!object) return null;
  return Object.fromEntries((object.required ?? []).map((name) => [name, EXAMPLES[[object.properties[name].type].flat()[0]] ?? null]));
}

/** The first of several schemas that is more than null. */
function plain(schema, root) {
  const found = schema.$ref ? schema.$ref.slice(2).split('/').reduce((at, name) => at?.[name], root) : schema;
  const all = found?.anyOf ?? found?.oneOf;
  // Names that each have a description.
  if (all?.every((one) => 'const' in one)) return { enum: all.map((one) => one.const) };
  const other = all?.find((one) => one.type !== 'null');
  return other ? plain(other, root) : found ?? {};
}

/** A member of the payload, in a field that fits its schema. What is empty is left out. */
function Member({ name, schema, root, needed, value, change }) {
  const { type, enum: options } = plain(schema, root);
  const kind = [type].flat().find((one) => one !== 'null');
  const id = `member-${name}`;
  const [typed, setTyped] = useState(null);
  const known = value === undefined ? '' : kind === 'string' ? value : JSON.stringify(value);
  const isNumber = ['integer', 'number'].includes(kind);
  const convert = (text) => (kind === 'string' ? text : parsed(text) ?? (isNumber ? Number(text) : text));
  const read = (text) => change(text === '' && !(needed && kind === 'string') ? undefined : convert(text));
  // What is typed stays as it is until the field is left, whatever it means.
  const input = {
    id, value: typed ?? known, 'aria-describedby': `${id}-about`, onBlur: () => setTyped(null),
    onInput: (event) => { setTyped(event.target.value); read(event.target.value); },
  };
  const control = options || kind === 'boolean'
    ? html`<select id=${id} aria-describedby=${`${id}-about`} onChange=${({ target }) => change(target.value === '' ? undefined : options ? target.value : target.value === 'true')}>${['', ...(options ?? [true, false])].map((one) => html`<option value=${String(one)} selected=${one === (value ?? '')}>${String(one)}</option>`)}</select>`
    : html`<input ...${input} type=${isNumber ? 'number' : 'text'} step="any" placeholder=${isNumber || kind === 'string' ? '' : 'JSON'} spellcheck="false" autocomplete="off" />`;
  return html`<div><label for=${id}><code>${name}</code>${needed ? ' *' : ''}</label><div>${control}<p id=${`${id}-about`} class="about">${schema.description ?? ''}</p></div></div>`;
}

const parsed = (text) => {
  try {
    return parseJson(text || 'null');
  } catch {
    return undefined;
  }
};

const codes = (method, payload) => ({
  JavaScript: `await client.request('${method}', ${payload});`,
  curl: `curl ${new URL(`api/v1/rpc/${method}`, location.href)} \\\n  -H 'content-type: application/json' -H "x-api-key: $HELIOS_KEY" \\\n  -d '${payload.replaceAll("'", "'\\''")}'`,
  Rust: `client.request("${method}", &serde_json::json!(${payload})).await?;`,
  shell: `helios call ${method} '${payload.replaceAll("'", "'\\''")}'`,
});

function Call({ method }) {
  const draft = `method ${method.name}`;
  const [text, keepText] = useState(() => draftOf(draft) ?? JSON.stringify(example(method.schema), null, 2));
  const setText = (next) => {
    keepDraft(draft, next);
    keepText(next);
  };
  const [result, setResult] = useState(null);
  const [language, setLanguage] = useState('JavaScript');
  const run = async (event) => {
    event?.preventDefault();
    if (result?.busy) return;
    const began = performance.now();
    const controller = new AbortController();
    setResult({ busy: true, stop: () => controller.abort() });
    try {
      const onProgress = (progress) => setResult((before) => ({ ...before, progress }));
      // Not by `call`: the list of all methods would follow each try, also in the frames.
      checkConnection();
      const answer = await client.request(method.name, parseJson(text || 'null'), { signal: controller.signal, onProgress });
      setResult({ answer, took: performance.now() - began });
    } catch (error) {
      setResult({ error, took: performance.now() - began });
    }
  };
  const needed = objectOf(method.schema)?.required ?? [];
  const members = Object.entries(objectOf(method.schema)?.properties ?? {}).sort(([a], [b]) => needed.includes(b) - needed.includes(a));
  const payload = parsed(text);
  const keys = (event) => (event.ctrlKey || event.metaKey) && event.key === 'Enter' && run();
  return html`<${Panel} title=${method.name}>
    <p>${method.description}</p>
    <p>${method.permission && html`<${Badge}>${t.needs} ${method.permission}<//> `}${method.idempotent && html`<${Badge}>${t.idempotent}<//> `}${method.timeoutMs > 0 && html`<${Badge}>${t.within(duration(method.timeoutMs))}<//>`}</p>
    <form onSubmit=${run}>
      ${payload !== undefined && html`<div class="members">${members.map(([name, schema]) => html`<${Member} key=${name} name=${name} schema=${schema} root=${method.schema} needed=${needed.includes(name)} value=${payload?.[name]} change=${(value) => setText(JSON.stringify({ ...payload, [name]: value }, null, 2))} />`)}</div>`}
      <label class="field">${t.payload}<textarea class="code" rows=${Math.min(16, text.split('\n').length + 2)} spellcheck="false" value=${text} onInput=${(event) => setText(event.target.value)} onKeyDown=${keys}></textarea></label>
      <div class="actions">${result?.busy && html`<button type="button" onClick=${result.stop}>${texts.cancel}</button>`}<button type="submit" class="primary" disabled=${result?.busy}>${t.call} <kbd>Ctrl ⏎</kbd></button></div>
    </form>
    ${result?.progress && html`<progress max="100" value=${result.progress.progress ?? result.progress} aria-label=${t.progress}></progress>`}
    <div aria-live="polite">
      ${result?.error && html`<p class="problem answer" role="alert">${problem(result.error)}</p>`}
      ${result && 'answer' in result && html`<h3>${t.answer} <span class="about">${duration(result.took)}</span></h3><${Json} value=${result.answer} label=${t.answer} />`}
    </div>
    <h3>${t.code}</h3>
    <div class="tabs">${Object.keys(codes('', '')).map((name) => html`<button type="button" aria-pressed=${name === language} onClick=${() => setLanguage(name)}>${name}</button>`)}</div>
    <div class="json"><pre tabindex="0" aria-label=${t.code}>${codes(method.name, text)[language]}</pre><${Copy} text=${codes(method.name, text)[language]} /></div>
  <//>`;
}

export function Methods({ id }) {
  const { search = '' } = route.value.query;
  const list = useQuery('system:methods');
  // Only the list moves, not the page.
  useEffect(() => {
    const current = document.querySelector('.names [aria-current]');
    const names = current?.closest('.names');
    if (names) names.scrollTop = current.offsetTop - names.offsetTop - names.clientHeight / 2;
  }, [id, list.data]);
  return html`<${Page} title=${texts.titles.methods} about=${t.about}>
    <${Answer} of=${list}>${({ methods }) => {
      const chosen = methods.find(({ name }) => name === id);
      const fitting = methods.filter(({ name, description }) => `${name} ${description}`.toLowerCase().includes(search.toLowerCase()));
      return html`<div class="columns index">
        <${Panel}><${Filter} label=${t.search} value=${search} change=${(value) => refine({ search: value })} />
          ${!fitting.length && html`<p class="empty">${t.none}</p>`}
          <ul class="names list">${fitting.map(({ name }) => html`<li key=${name}><a href=${to('methods', name, { search })} aria-current=${name === id ? 'true' : null}>${name}</a></li>`)}</ul><//>
        ${chosen ? html`<${Call} key=${id} method=${chosen} />` : html`<p class="empty">${t.choose}</p>`}
      </div>`;
    }}<//>
  <//>`;
}
