// Unsaved texts. They survive other views and a reload, and end with the tab, a logout or another login.
import { client } from './server.js';

const PREFIX = 'helios-draft ';
const OWNER = 'helios-drafts-owner';

/** What must not stay in the browser. */
const SECRET = /password|secret|token|api_?key|hk_|hrt_/i;

const known = new Map();

/** The draft of this name, or null. */
export const draftOf = (name) => known.get(name) ?? JSON.parse(sessionStorage.getItem(PREFIX + name) ?? 'null');

/** Keeps a draft; null forgets it. */
export function keepDraft(name, draft) {
  known.delete(name);
  sessionStorage.removeItem(PREFIX + name);
  if (draft === null) return;
  known.set(name, draft);
  const text = JSON.stringify(draft);
  if (SECRET.test(text)) return;
  try {
    sessionStorage.setItem(PREFIX + name, text);
  } catch {
    // Longer than the browser keeps: it survives other views alone.
  }
}

// The next user of this tab has nothing to do with them. Whose login has expired finds them again.
client.events.on('account', ({ user, reason }) => {
  const last = sessionStorage.getItem(OWNER);
  if (reason === 'logout' || (user && last && user.userId !== last)) {
    known.clear();
    Object.keys(sessionStorage).filter((name) => name.startsWith(PREFIX)).forEach((name) => sessionStorage.removeItem(name));
  }
  if (user) sessionStorage.setItem(OWNER, user.userId);
});
