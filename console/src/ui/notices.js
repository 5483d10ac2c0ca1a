// Short messages about what was done or has failed, and actions that report in this way.
import { signal } from '@preact/signals';
import { html } from 'htm/preact';

import { logouts } from '../server.js';
import { texts } from '../texts.js';

const SHOWN_MS = 8_000;

const notices = signal([]);
let last = 0;

logouts.subscribe(() => (notices.value = []));

const remove = (id) => (notices.value = notices.value.filter((notice) => notice.id !== id));

/** Says something. `undo` takes it back. */
export function tell(text, { bad = false, undo = null } = {}) {
  const id = (last += 1);
  notices.value = [...notices.value.slice(-3), { id, text, bad, undo }];
  if (!bad) setTimeout(() => remove(id), SHOWN_MS);
}

export const problem = ({ message, code, requestId }) => `${message}${code ? ` (${code}${requestId ? `, ${texts.request} ${requestId}` : ''})` : ''}`;

/** Runs an action. Says that it is done, or why not; returns its answer, or undefined. */
export async function act(run, done = null) {
  try {
    const answer = await run();
    if (done && answer !== false) tell(typeof done === 'function' ? done(answer) : done);
    return answer;
  } catch (error) {
    tell(problem(error), { bad: true });
    return undefined;
  }
}

export const Notices = () => html`<div class="notices" role="status" aria-live="polite">
  ${notices.value.map(({ id, text, bad, undo }) => html`<p key=${id} class=${bad ? 'bad' : ''}>
    <span>${text}</span>
    ${undo && html`<button type="button" onClick=${() => { remove(id); act(undo, texts.undone); }}>${texts.undo}</button>`}
    <button type="button" class="quiet" aria-label=${texts.close} onClick=${() => remove(id)}>×</button>
  </p>`)}
</div>`;
