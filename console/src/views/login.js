// Logging in, and the first administrator.
import { html } from 'htm/preact';
import { useState } from 'preact/hooks';

import { go } from '../router.js';
import { client } from '../server.js';
import { texts } from '../texts.js';
import { Field } from '../ui/dialog.js';
import { problem } from '../ui/notices.js';
import { Page } from '../ui/parts.js';

function Credentials({ title, about, action, autocomplete, send, fields, children }) {
  const [error, setError] = useState(null);
  const [busy, setBusy] = useState(false);
  const submit = async (event) => {
    event.preventDefault();
    const { username, password, code } = event.target.elements;
    setBusy(true);
    try {
      await send(username.value, password.value, code?.value);
      go('overview');
    } catch (failure) {
      setError(failure);
      setBusy(false);
    }
  };
  return html`<${Page} title=${title} about=${about}>
    <form class="panel narrow" onSubmit=${submit}>
      ${fields}
      <${Field} name="username" label=${texts.account.name} autocomplete="username" />
      <${Field} name="password" label=${texts.account.password} type="password" autocomplete=${autocomplete} />
      ${error && html`<p class="problem" role="alert">${problem(error)}</p>`}
      <button type="submit" class="primary" disabled=${busy}>${action}</button>
    </form>
    ${children}
  <//>`;
}

const command = html`<code>helios admin create NAME</code>`;

export const Login = () => html`<${Credentials} title=${texts.titles.login} about=${texts.account.about} action=${texts.account.login}
  autocomplete="current-password" send=${(name, password) => client.account.login(name, password)}><p class="about">${texts.account.first} ${command}</p><//>`;

/** `id` is the code that the server has printed; without it, there is a field. */
export const Setup = ({ id }) => html`<${Credentials} title=${texts.titles.setup} about=${texts.account.setup} action=${texts.account.create}
  autocomplete="new-password" fields=${!id && html`<${Field} name="code" label=${texts.account.code} />`} send=${async (username, password, code) => {
    await client.request('auth:setup', { code: id ?? code, username, password });
    await client.account.login(username, password);
  }} />`;
