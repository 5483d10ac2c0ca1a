// The own account: password, API keys, and what one may do.
import { html } from 'htm/preact';
import { useState } from 'preact/hooks';

import { call, checkConnection, client, me, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Button, Copy, Page, Panel, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.account;
const a = texts.accounts;

const change = () => fill({
  title: t.changePassword,
  action: texts.save,
  fields: [
    { name: 'before', label: t.oldPassword, type: 'password', autocomplete: 'current-password' },
    { name: 'after', label: t.newPassword, type: 'password', autocomplete: 'new-password' },
  ],
  send: async ({ before, after }) => {
    checkConnection();
    await client.account.changePassword(before, after);
    return true;
  },
});

/** The answer alone has the key. */
const create = () => fill({
  title: t.newKey,
  action: t.createKey,
  fields: [{ name: 'name', label: a.name }, { name: 'scopes', label: a.scopes, type: 'textarea', rows: 3, value: '*', help: t.scopesHelp }, { name: 'days', label: t.days, type: 'number', optional: true, min: 1 }],
  send: ({ name, scopes, days }) => call('auth:createKey', { name, scopes: scopes.split(/\s+/).filter(Boolean), ttlMs: days && days * 86_400_000 }),
});

export function Me() {
  const [made, setMade] = useState(null);
  const keys = useQuery('auth:keys');
  const revoke = async ({ id, name }) => {
    if (!(await confirmed(a.revokeTitle(name), a.revokeText, a.revoke))) return false;
    await call('auth:revokeKey', { id });
    if (made?.id === id) setMade(null);
    return true;
  };
  return html`<${Page} title=${texts.titles.me} about=${t.myAbout} actions=${html`<${Button} run=${change} done=${t.changed}>${t.changePassword}<//>`}>
    <${Answer} of=${keys}>${(answer) => html`<${Panel} title=${a.keys} actions=${html`<${Button} primary run=${() => create().then((answer) => { if (answer) setMade(answer); return answer; })} done=${texts.saved}>${t.newKey}<//>`}>
      ${made && html`<p role="status">${t.keyOnce} <code>${made.key}</code> <${Copy} text=${made.key} /></p>`}<${Table} label=${a.keys} rows=${answer.keys} empty=${a.noKeys} columns=${[
      [a.name, (key) => key.name], [a.scopes, (key) => html`<code>${key.scopes.join(' ')}</code>`], [a.expires, (key) => html`<${Time} at=${key.expiresAt} />`],
      ['', (key) => html`<${Button} danger run=${() => revoke(key)} done=${texts.deleted}>${a.revoke}<//>`],
    ]} /><//>`}<//>
    ${me.value?.permissions && html`<${Panel} title=${t.permissions}><code>${me.value.permissions.join(' ')}</code><//>`}
  <//>`;
}
