// Users and roles: who may do what, and why.
import { html } from 'htm/preact';
import { useState } from 'preact/hooks';

import { clock } from '../format.js';
import { go, refine, to } from '../router.js';
import { call, query as read, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { act, problem } from '../ui/notices.js';
import { Answer, Badge, Button, Facts, Filter, Page, Panel, Tabs, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.accounts;

const listRoles = () => read('roles:list').then(({ roles }) => roles, () => []);

const create = (roles) => fill({
  title: t.create,
  action: t.create,
  fields: [
    { name: 'username', label: t.name },
    { name: 'password', label: t.password, type: 'password', autocomplete: 'new-password' },
    // A caller who may not see the roles leaves them to the server.
    ...(roles.length ? [{ name: 'role', label: t.role, type: 'select', value: 'user', options: roles.map(({ name }) => [name, name]) }] : []),
  ],
  send: async ({ role, ...values }) => {
    const user = await call('users:create', { ...values, roles: role && [role] });
    go('accounts', user.username);
    return user;
  },
});

const password = (user) => fill({
  title: t.passwordOf(user),
  text: t.passwordText,
  action: texts.save,
  fields: [{ name: 'password', label: t.password, type: 'password', autocomplete: 'new-password' }],
  send: (values) => call('users:setPassword', { user, ...values }),
});

function Verdict({ method, user }) {
  const { data, error } = useQuery('auth:explain', { method, user });
  if (error) return html`<output class="problem">${problem(error)}</output>`;
  return data && html`<output><${Badge} kind=${data.allowed ? 'good' : 'bad'}>${data.allowed ? t.yes : t.no}<//> ${data.reason}</output>`;
}

/** Says why a user may or may not call a method. */
function Explain({ user }) {
  const [asked, setAsked] = useState(null);
  const submit = (event) => {
    event.preventDefault();
    setAsked({ method: event.target.elements.method.value, at: event.timeStamp });
  };
  return html`<form class="filters" onSubmit=${submit}><label class="filter">${t.may}<input name="method" required placeholder="kv:set" spellcheck="false" /></label><button type="submit">${t.explain}</button>
    ${asked && html`<${Verdict} key=${asked.at} method=${asked.method} user=${user} />`}</form>`;
}

function User({ name, roles }) {
  const found = useQuery('users:get', { user: name });
  const [turn, setTurn] = useState(0);
  const keys = useQuery('users:keys', { user: name });
  const remove = async () => {
    if (!(await confirmed(t.deleteTitle(name), t.deleteText, texts.delete))) return false;
    await call('users:delete', { user: name });
    go('accounts');
    return true;
  };
  const set = (role, has) => call(has ? 'users:unassignRole' : 'users:assignRole', { user: name, role });
  return html`<${Answer} of=${found}>${(user) => html`<${Panel} title=${user.username} actions=${html`
      <${Button} run=${() => password(name)} done=${texts.saved}>${t.setPassword}<//>
      <${Button} run=${async () => (await confirmed(t.logoutTitle(name), t.logoutText, t.logout)) && call('users:logout', { user: name })} done=${t.out}>${t.logout}<//>
      <${Button} run=${async () => (user.disabled || await confirmed(t.disableTitle(name), t.disableText, t.disable)) && call(user.disabled ? 'users:enable' : 'users:disable', { user: name })} done=${texts.saved}>${user.disabled ? t.enable : t.disable}<//>
      <${Button} danger run=${remove} done=${texts.deleted}>${texts.delete}<//>`}>
    <${Facts} of=${{ [t.id]: html`<code>${user.id}</code>`, [t.created]: clock(user.createdAt), [t.state]: user.disabled ? html`<${Badge} kind="bad">${t.disabled}<//>` : html`<${Badge} kind="good">${t.active}<//>` }} />
    <h3>${t.roles}</h3>
    <ul class="names" key=${turn}>${!roles.length && html`<li>${user.roles.join(', ')}</li>`}${roles.map(({ name: role }) => {
      const has = user.roles.includes(role);
      return html`<li><label><input type="checkbox" checked=${has} onChange=${() => act(() => set(role, has), texts.saved).then(() => setTurn(turn + 1))} /> ${role}</label></li>`;
    })}</ul>
    <h3>${t.why}</h3><${Explain} user=${name} />
    <h3>${t.keys}</h3>
    <${Answer} of=${keys}>${(answer) => html`<${Table} label=${t.keys} rows=${answer.keys} empty=${t.noKeys} columns=${[
      [t.name, (key) => key.name], [t.scopes, (key) => html`<code>${key.scopes.join(' ')}</code>`], [t.expires, (key) => html`<${Time} at=${key.expiresAt} />`],
      ['', (key) => html`<${Button} danger run=${async () => (await confirmed(t.revokeTitle(key.name), t.revokeText, t.revoke)) && call('users:revokeKey', { user: name, id: key.id })} done=${texts.deleted}>${t.revoke}<//>`],
    ]} />`}<//>
    <p><a href=${to('sessions', null, { user: name })}>${t.sessions}</a> · <a href=${to('audit', null, { user: name })}>${t.audit}</a></p>
  <//>`}<//>`;
}

const role = (known) => fill({
  title: known ? known.name : t.newRole,
  action: texts.save,
  fields: [
    { name: 'name', label: t.name, value: known?.name ?? '', readonly: Boolean(known) },
    { name: 'description', label: t.description, value: known?.description ?? '', optional: true },
    { name: 'permissions', label: t.permissions, type: 'textarea', value: known?.permissions.join('\n') ?? '', help: t.permissionsHelp, optional: true },
  ],
  send: async ({ permissions = '', ...values }) => {
    const now = (await call('roles:list')).roles.find(({ name }) => name === values.name) ?? null;
    if (JSON.stringify(now) !== JSON.stringify(known)) throw new Error(known ? texts.outdated : texts.exists(values.name));
    return call('roles:set', { ...values, permissions: permissions.split(/\s+/).filter(Boolean) });
  },
});

/** All permissions that a role has, with the roles that have them. */
function Roles({ roles }) {
  const permissions = [...new Set(roles.flatMap((one) => one.permissions))].sort();
  const remove = async ({ name }) => {
    if (!(await confirmed(t.deleteRole(name), t.deleteRoleText, texts.delete))) return false;
    await call('roles:delete', { name });
    return true;
  };
  return html`<${Panel} title=${t.roles} actions=${html`<${Button} primary run=${() => role(null)} done=${texts.saved}>${t.newRole}<//>`}>
      <${Table} label=${t.roles} rows=${roles} columns=${[
        [t.role, (one) => one.name], [t.description, (one) => one.description],
        ['', (one) => html`<${Button} run=${() => role(one)} done=${texts.saved}>${texts.change}<//> <${Button} danger run=${() => remove(one)} done=${texts.deleted}>${texts.delete}<//>`],
      ]} />
    <//>
    <${Panel} title=${t.matrix}><${Table} label=${t.matrix} rows=${permissions} columns=${[
      [t.permission, (one) => html`<code>${one}</code>`],
      ...roles.map(({ name, permissions: own }) => [name, (one) => (own.includes(one) ? html`<span title=${t.granted}>✓</span>` : ''), 'centre']),
    ]} /><//>`;
}

export function Accounts({ id, query }) {
  const tab = query.tab ?? 'users';
  const users = usePages('users:list', { limit: 100, search: query.search || undefined }, 'users');
  const roles = useQuery('roles:list');
  const known = roles.data?.roles ?? [];
  return html`<${Page} title=${texts.titles.accounts} about=${t.about} actions=${html`<${Button} primary run=${() => listRoles().then(create)} done=${t.createdUser}>${t.create}<//>`}>
    <${Tabs} current=${tab} of=${[['users', t.users, to('accounts')], ['roles', t.roles, to('accounts', null, { tab: 'roles' })]]} />
    ${tab === 'roles' ? html`<${Answer} of=${roles}>${() => html`<${Roles} roles=${known} />`}<//>` : html`<div class="filters"><${Filter} label=${texts.search} value=${query.search} change=${(value) => refine({ search: value })} /></div>
    <div class=${id ? 'columns detail' : ''}>
      <${Answer} of=${{ ...users, data: users.rows }}>${(rows) => html`<${Table} label=${t.users} rows=${rows} more=${users.more} empty=${t.none} isCurrent=${(row) => row.username === id} columns=${[
        [t.name, (row) => html`<a href=${to('accounts', row.username, query)}>${row.username}</a>`],
        [t.roles, (row) => row.roles.join(', ')],
        [t.state, (row) => (row.disabled ? html`<${Badge} kind="bad">${t.disabled}<//>` : html`<${Badge} kind="good">${t.active}<//>`)],
        [t.created, (row) => html`<${Time} at=${row.createdAt} />`],
      ]} />`}<//>
      ${id && html`<${User} key=${id} name=${id} roles=${known} />`}
    </div>`}
  <//>`;
}
