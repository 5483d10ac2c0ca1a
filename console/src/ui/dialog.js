// Questions before something is destroyed, and forms. The browser keeps the focus inside and returns it.
import { signal } from '@preact/signals';
import { html } from 'htm/preact';
import { useEffect, useRef, useState } from 'preact/hooks';

import { draftOf, keepDraft } from '../drafts.js';
import { parseJson } from '../json.js';
import { route } from '../router.js';
import { logouts } from '../server.js';
import { texts } from '../texts.js';
import { problem, tell } from './notices.js';

/** The open dialog: `{ title, text, fields, action, danger, send, resolve }`. */
const open = signal(null);

const show = (dialog) => new Promise((resolve) => (open.value = { fields: [], ...dialog, resolve }));

/** Asks before something is done. `title` names what goes, and how much. Resolves to whether to go on. */
export const confirmed = (title, text, action) => show({ title, text, action, danger: true, send: async () => true });

/**
 * Shows a form. `fields`: `{ name, label, type, value, options, help, optional }`, with the types of inputs, `select`,
 * `textarea` and `json`. `send` gets the values; its error is shown in the form. Resolves to its answer, or false if it is cancelled.
 */
export const fill = (dialog) => show(dialog);

/** What was typed into a dialog that was left by accident, without passwords. */
const typed = ({ fields }, form) => Object.fromEntries(fields.filter(({ name, type }) => !['password', 'checkbox'].includes(type) && form.elements[name]).map(({ name }) => [name, form.elements[name].value]));

/** The name of the draft of a dialog: of this place, and only while it would begin with the same values. */
const nameOf = ({ title, fields }) => `dialog ${location.hash} ${title} ${JSON.stringify(fields.map(({ value }) => value))}`;

/** The value of a field, as its type wants it. */
function read({ name, label, type, optional }, form) {
  const input = form.elements[name];
  if (type === 'checkbox') return input.checked;
  if (input.value === '' && optional) return undefined;
  if (type === 'number') return Number(input.value);
  if (type !== 'json') return input.value;
  try {
    return parseJson(input.value);
  } catch (error) {
    throw new Error(`${label}: ${error.message}`);
  }
}

export function Field({ name, label, type = 'text', value = '', options, help, optional, rows = 6, ...rest }) {
  const id = `field-${name}`;
  const about = help ? `${id}-help` : null;
  const shared = { id, name, required: !optional && type !== 'checkbox', 'aria-describedby': about, ...rest };
  const text = type === 'json' && typeof value !== 'string' ? JSON.stringify(value, null, 2) : value;
  const control = {
    select: () => html`<select ...${shared}>${options.map(([key, title]) => html`<option value=${key} selected=${key === value}>${title}</option>`)}</select>`,
    textarea: () => html`<textarea ...${shared} rows=${rows} spellcheck="false">${text}</textarea>`,
    json: () => html`<textarea ...${shared} rows=${rows} spellcheck="false" class="code">${text}</textarea>`,
    checkbox: () => html`<input ...${shared} type="checkbox" defaultChecked=${value} />`,
  }[type] ?? (() => html`<input ...${shared} type=${type} defaultValue=${text} autocomplete=${rest.autocomplete ?? 'off'} spellcheck="false" />`);
  return html`<div class=${`field ${type}`}><label for=${id}>${label}</label>${control()}${help && html`<p id=${about} class="about">${help}</p>`}</div>`;
}

export function Dialog() {
  const element = useRef(null);
  const sending = useRef(null);
  const begun = useRef(null);
  const [error, setError] = useState(null);
  const dialog = open.value;
  // The escape key is easily hit, and so are Back and Reload: what was typed is there again next time.
  const keep = () => {
    const { values, draft } = begun.current ?? {};
    const now = values && typed(open.value, element.current.querySelector('form'));
    if (JSON.stringify(now) !== JSON.stringify(values)) keepDraft(draft, now);
  };
  useEffect(() => {
    setError(null);
    if (!dialog) return void (begun.current = null);
    if (!element.current.open) element.current.showModal();
    begun.current = { values: typed(dialog, element.current.querySelector('form')), draft: nameOf(dialog) };
    addEventListener('pagehide', keep);
    return () => removeEventListener('pagehide', keep);
  }, [dialog]);
  useEffect(() => {
    // The view that has asked is gone.
    if (!open.value) return;
    keep();
    open.value.resolve(false);
    open.value = null;
  }, [route.value.view, route.value.id, logouts.value]);
  if (!dialog) return null;
  const draft = begun.current?.draft ?? nameOf(dialog);
  const kept = dialog.fields.length ? draftOf(draft) : null;
  const end = (answer) => {
    // A slow call may answer after somebody has given up waiting.
    if (open.value !== dialog) return;
    element.current?.close();
    open.value = null;
    dialog.resolve(answer);
  };
  const leave = () => {
    keep();
    end(false);
  };
  const submit = async (event) => {
    event.preventDefault();
    if (sending.current === dialog) return;
    sending.current = dialog;
    try {
      const values = Object.fromEntries(dialog.fields.map((field) => [field.name, read(field, event.target)]));
      const answer = await dialog.send(values);
      keepDraft(draft, null);
      if (open.value !== dialog) tell(texts.doneLate(dialog.title));
      end(answer);
    } catch (failure) {
      if (open.value === dialog) setError(failure);
      else tell(problem(failure), { bad: true });
    } finally {
      sending.current = null;
    }
  };
  return html`<dialog ref=${element} aria-labelledby="dialog-title" onCancel=${(event) => { event.preventDefault(); leave(); }}>
    <form onSubmit=${submit}>
      <h2 id="dialog-title">${dialog.title}</h2>
      ${dialog.text && html`<p>${dialog.text}</p>`}
      ${dialog.fields.map((field) => html`<${Field} key=${field.name} ...${field} value=${kept?.[field.name] ?? field.value} />`)}
      ${error && html`<p class="problem" role="alert">${problem(error)}</p>`}
      <div class="actions">
        <button type="button" onClick=${() => { keepDraft(draft, null); end(false); }}>${texts.cancel}</button>
        <button type="submit" class=${dialog.danger ? 'danger' : 'primary'}>${dialog.action}</button>
      </div>
    </form>
  </dialog>`;
}
