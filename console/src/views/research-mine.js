// What the workspace has for oneself: notifications, invitations and projects.
import { html } from 'htm/preact';

import { to } from '../router.js';
import { call, following, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { fill } from '../ui/dialog.js';
import { Answer, Button, Facts, Panel, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.mine;
const { domains } = texts.research;

/** The parts of the workspace that show records, by the beginnings of their ids. */
const TABS = { proj: 'projects', res: 'studies', hyp: 'hypotheses' };

/** What has happened, with a way there. An invitation stands above, and its project may be private until it is accepted. */
function News({ of: { kind, text, about, project } }) {
  const id = TABS[about.split('_')[0]] ? about : project;
  return id && kind !== 'invitation' ? html`<a href=${to('research', id, { tab: TABS[id.split('_')[0]] })}>${text}</a>` : text;
}

const edit = (profile) => fill({
  title: t.profile,
  action: texts.save,
  fields: [
    { name: 'name', label: t.name, value: profile.name }, { name: 'bio', label: t.bio, type: 'textarea', rows: 3, value: profile.bio ?? '', optional: true },
    ...Object.entries(domains).map(([name, label]) => ({ name, label, type: 'checkbox', value: profile.domains.includes(name) })),
  ],
  send: ({ name, bio = '', ...chosen }) => call('research:updateProfile', { name, bio, domains: Object.keys(domains).filter((one) => chosen[one]) }),
});

function Invitations() {
  const list = useQuery('research:invitations', undefined, { every: 30_000 });
  const answer = ({ project, role }, accept) => call('research:answerInvitation', { project, accept, role }).then(() => accept);
  return list.data?.invitations.length ? html`<${Panel} title=${t.invitations}><${Table} label=${t.invitations} rows=${list.data.invitations} columns=${[
    [t.project, (one) => one.name], [t.role, (one) => one.role], [t.by, (one) => one.invitedBy], [t.when, (one) => html`<${Time} at=${one.at} />`],
    ['', (one) => html`<${Button} primary run=${() => answer(one, true)} done=${t.accepted}>${t.accept}<//> <${Button} run=${() => answer(one, false)}>${t.decline}<//>`],
  ]} /><//>` : null;
}

export function Mine() {
  const news = usePages('research:notifications', { limit: 100 }, 'notifications', following('notifications'), { every: 10_000 });
  const profile = useQuery('research:profile');
  const dismiss = (id) => call('research:dismiss', { id });
  return html`<${Invitations} />
    <${Answer} of=${{ ...news, data: news.rows }}>${(notifications) => html`<${Panel} title=${t.news} actions=${notifications.length > 0 && html`<${Button} run=${() => dismiss(notifications[0].id)} done=${t.read}>${t.dismiss}<//>`}>
      <${Table} label=${t.news} rows=${notifications} more=${news.more} empty=${t.quiet} columns=${[[t.what, (one) => html`<${News} of=${one} />`], [t.when, (one) => html`<${Time} at=${one.at} />`]]} /><//>`}<//>
    <${Answer} of=${profile}>${(one) => html`<${Panel} title=${t.profile} actions=${html`<${Button} run=${() => edit(one)} done=${texts.saved}>${texts.change}<//>`}>
      <${Facts} of=${{ [t.name]: one.name, [t.organization]: one.organization || '–', [t.domains]: one.domains.map((name) => domains[name]).join(', ') || '–' }} />${one.bio && html`<p>${one.bio}</p>`}<//>`}<//>`;
}
