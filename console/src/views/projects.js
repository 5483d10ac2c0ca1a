// Projects of the research workspace: members, hypotheses and comments.
import { html } from 'htm/preact';
import { useEffect, useRef, useState } from 'preact/hooks';

import { draftOf, keepDraft } from '../drafts.js';
import { to } from '../router.js';
import { call, client, following, me, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { act } from '../ui/notices.js';
import { Answer, Badge, Button, Panel, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.projects;

const create = () => fill({
  title: t.create,
  action: t.create,
  fields: [
    { name: 'name', label: t.name }, { name: 'description', label: t.description, type: 'textarea', optional: true, rows: 3 },
    { name: 'visibility', label: t.visibility, type: 'select', value: 'private', options: Object.entries(t.visibilities) },
  ],
  send: (values) => call('research:createProject', values),
});

const edit = ({ id, name, description, visibility, internalNotes }) => fill({
  title: name,
  action: texts.save,
  fields: [
    { name: 'name', label: t.name, value: name }, { name: 'description', label: t.description, type: 'textarea', optional: true, rows: 3, value: description },
    { name: 'visibility', label: t.visibility, type: 'select', value: visibility, options: Object.entries(t.visibilities) },
    { name: 'internalNotes', label: t.notes, type: 'textarea', optional: true, rows: 3, value: internalNotes ?? '' },
  ],
  // Editors may not change who sees it.
  send: (values) => call('research:updateProject', { id, ...values, description: values.description ?? '', internalNotes: values.internalNotes ?? '', visibility: values.visibility === visibility ? undefined : values.visibility }),
});

const share = (id) => fill({
  title: t.share,
  text: t.shareText,
  action: t.share,
  fields: [{ name: 'resultId', label: t.result }],
  send: (values) => call('research:share', { id, ...values }),
});

/** The account decides. */
const invite = (id) => fill({
  title: t.invite,
  action: t.invite,
  fields: [{ name: 'userId', label: t.user }, { name: 'role', label: t.role, type: 'select', value: 'editor', options: ['viewer', 'editor', 'admin'].map((role) => [role, role]) }],
  send: (values) => call('research:invite', { id, ...values }),
});

/** Orders comments as threads: each below the one that it answers. */
export function threads(comments) {
  const known = new Set(comments.map((one) => one.id));
  const answers = Map.groupBy([...comments].reverse(), ({ parentId }) => (known.has(parentId) ? parentId : null));
  const below = (id, depth) => (answers.get(id) ?? []).flatMap((one) => [{ ...one, depth }, ...below(one.id, depth + 1)]);
  return below(null, 0);
}

function Comments({ id }) {
  const list = usePages('research:comments', { id, limit: 100 }, 'comments', following('comments'));
  const [parent, setParent] = useState(null);
  const field = useRef(null);
  const [here, setHere] = useState([]);
  const draft = `comment ${id}`;
  const [begun] = useState(draftOf(draft) ?? '');
  // The topic of a project has its id without the underscore.
  useEffect(() => {
    const subscription = client.subscribe(`research:${id.replace('_', '')}`, () => void list.refresh(), { presence: true });
    subscription.on('presence', () => subscription.members({ by: 'user' }).then(({ members }) => setHere(members), () => {}));
    subscription.ready.catch(() => {});
    return () => void subscription.unsubscribe().catch(() => {});
  }, [id]);
  const send = async (event) => {
    event.preventDefault();
    const { content } = event.target.elements;
    if (!(await act(() => call('research:comment', { id, content: content.value, parentId: parent?.id })))) return;
    content.value = '';
    keepDraft(draft, null);
    setParent(null);
  };
  const react = (one) => {
    const remove = (one.reactions['👍'] ?? []).includes(me.value?.userId);
    return call('research:react', { id: one.id, emoji: '👍', remove });
  };
  const remove = async ({ id: comment }) => {
    if (!(await confirmed(t.deleteComment, t.deleteCommentText, texts.delete))) return false;
    await call('research:deleteComment', { id: comment });
    return true;
  };
  return html`${here.length > 0 && html`<p class="about">${t.here(here.map(({ user }) => user).join(', '))}</p>`}<h3>${t.comments}</h3>
    <${Answer} of=${{ ...list, data: list.rows }}>${(comments) => html`${list.more && html`<button type="button" class="more" onClick=${() => act(list.more)}>${texts.more}</button>`}<ol class="comments">${threads(comments).map((one) => html`<li key=${one.id} class=${`depth-${Math.min(one.depth, 9)}`}><b>${one.name}</b> <${Time} at=${one.createdAt} /><p>${one.deleted ? t.deletedComment : one.content}</p>
      ${!one.deleted && html`<${Button} class="quiet" run=${() => react(one)} aria-label=${t.likes(one.reactions['👍']?.length ?? 0)} aria-pressed=${(one.reactions['👍'] ?? []).includes(me.value?.userId)}>👍 ${one.reactions['👍']?.length ?? ''}<//><button type="button" class="quiet" onClick=${() => { setParent(one); field.current?.focus(); }}>${t.reply}</button>${one.userId === me.value?.userId && html`<${Button} class="quiet" run=${() => remove(one)}>${texts.delete}<//>`}`}</li>`)}</ol>`}<//>
    <form onSubmit=${send}><label class="field">${parent ? t.replyTo(parent.name) : t.comment}<textarea ref=${field} name="content" rows="2" required onInput=${({ target }) => keepDraft(draft, target.value)}>${begun}</textarea></label><div class="actions">${parent && html`<button type="button" onClick=${() => setParent(null)}>${texts.cancel}</button>`}<button type="submit" class="primary">${t.send}</button></div></form>`;
}

function Hypotheses({ id }) {
  const list = usePages('research:hypotheses', { project: id, limit: 20 }, 'hypotheses', following('hypotheses'));
  return html`<h3>${t.claims}</h3><${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${t.claims} rows=${rows} more=${list.more} empty=${t.noClaims} columns=${[
    [t.claim, (one) => html`<a href=${to('research', one.id)}>${one.text}</a>`], [t.changed, (one) => html`<${Time} at=${one.createdAt} />`],
  ]} />`}<//>`;
}

function Activity({ id }) {
  const list = useQuery('research:activity', { id, limit: 20 }, { every: 10_000 });
  return html`<h3>${t.activity}</h3><${Answer} of=${list}>${({ activity }) => html`<${Table} label=${t.activity} rows=${activity} empty=${t.quiet} columns=${[
    [t.name, (one) => one.by ?? '–'], [t.action, (one) => html`<code>${one.action}</code>`], [t.changed, (one) => html`<${Time} at=${one.at} />`],
  ]} />`}<//>`;
}

function Project({ id }) {
  const found = useQuery('research:project', { id });
  const remove = async ({ name }) => {
    if (!(await confirmed(t.deleteTitle(name), t.deleteText, texts.delete))) return false;
    await call('research:deleteProject', { id });
    location.hash = to('research', null, { tab: 'projects' });
    return true;
  };
  const leave = async ({ userId, name }) => {
    if (!(await confirmed(t.removeMember(name), t.removeMemberText, t.removeMember(name)))) return false;
    await call('research:removeMember', { id, userId });
    return true;
  };
  return html`<${Answer} of=${found}>${(project) => html`<${Panel} title=${project.name} actions=${html`
      <${Button} run=${() => edit(project)} done=${texts.saved}>${texts.change}<//>
      <${Button} run=${() => share(id)} done=${t.shared}>${t.share}<//>
      <${Button} run=${() => invite(id)} done=${t.invited}>${t.invite}<//><${Button} danger run=${() => remove(project)} done=${texts.deleted}>${texts.delete}<//>`}>
    <p>${project.description}</p>
    <ul class="names">${project.collaborators.map((one) => html`<li>${one.name} <${Badge}>${one.role}<//> ${one.role !== 'owner' && html`<${Button} class="quiet" aria-label=${t.removeMember(one.name)} run=${() => leave(one)}>×<//>`}</li>`)}${project.invitations.map((one) => html`<li>${one.name} <${Badge}>${t.isInvited(one.role)}<//> <${Button} class="quiet" aria-label=${t.removeMember(one.name)} run=${() => leave(one)}>×<//></li>`)}</ul>
    <${Hypotheses} id=${id} />
    ${project.results?.length > 0 && html`<h3>${t.results}</h3><ul class="names">${project.results.map((one) => html`<li><code>${one.resultId}</code> ${one.sharedBy}</li>`)}</ul>`}
    <${Comments} id=${id} /><${Activity} id=${id} />
  <//>`}<//>`;
}

export function Projects({ id }) {
  const list = usePages('research:projects', { limit: 100 }, 'projects', following('projects'));
  return html`<div class=${id ? 'columns' : ''}>
    <${Panel} title=${t.title} actions=${html`<${Button} primary run=${create} done=${texts.saved}>${t.create}<//>`}>
      <${Answer} of=${{ ...list, data: list.rows }}>${(projects) => html`<${Table} label=${t.title} rows=${projects} more=${list.more} empty=${t.none} isCurrent=${(row) => row.id === id} columns=${[
        [t.name, (one) => html`<a href=${to('research', one.id, { tab: 'projects' })}>${one.name}</a>`], [t.visibility, (one) => t.visibilities[one.visibility]], [t.changed, (one) => html`<${Time} at=${one.updatedAt} />`],
      ]} />`}<//><//>
    ${id && html`<${Project} key=${id} id=${id} />`}
  </div>`;
}

