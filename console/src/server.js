// The connection to the server, who is logged in, and hooks for components that show an answer.
import { signal } from '@preact/signals';
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';

import { Starling } from '../../client-js/src/index.js';
import { exactCodec } from './json.js';
import { texts } from './texts.js';

class ExactStarling extends Starling {
  static codecs = { json: exactCodec };
}

/** The page may stand behind a path prefix of a proxy. */
export const client = new ExactStarling(new URL('ws', location.href), { storage: sessionStorage });

/** `disconnected`, `connecting` or `connected`. */
export const connection = signal('connecting');

/** Who is logged in: `{ username, userId, roles, permissions }`, or null. */
export const me = signal(null);

/** Changes with the identity: what was refused before may be allowed now. */
export const identity = signal(0);

/** Counts the logins that have ended: nothing of their views may stay. */
export const logouts = signal(0);

async function identify() {
  me.value = await client.account.me().catch(() => null);
  identity.value += 1;
}

client.events.on('state', (state) => (connection.value = state));
client.events.on('connected', identify);
client.events.on('account', ({ user }) => {
  identify();
  if (user) return;
  me.value = null;
  logouts.value += 1;
});
// A revoked login ends the session for good. The next login needs a new one.
client.events.on('disconnected', ({ code }) => {
  if (code !== 4013) return;
  client.session.forget();
  client.connect().catch(() => {});
});
// An administrator has changed its roles.
client.on('auth:changed', identify);

/** What an idle page may read, and how long it waits at most for that. */
const BYTES_PER_MS = 4;
const LONGEST_MS = 15_000;

/** A change does not wait for a connection: by then, its user may have given up. */
export function checkConnection() {
  if (client.state !== 'connected') throw new Error(texts.notSent);
}

/** What refetches the queries on the screen. */
const revalidators = new Set();
let revalidation;

/** Calls a method that changes something. Then all queries on the screen are revalidated, once for a series of calls. */
export async function call(method, params, options) {
  checkConnection();
  clearTimeout(revalidation);
  const answer = client.request(method, params ?? null, options);
  // Also after a failure: earlier calls of its series may have changed something.
  const cause = await answer.then(() => 'change', () => 'failure');
  revalidation = setTimeout(() => revalidators.forEach(({ current }) => current(cause)));
  return answer;
}

/** Runs `revalidate` after each `call`, with the cause `change` or `failure`. */
function useRevalidation(revalidate) {
  const latest = useRef();
  latest.current = revalidate;
  useLayoutEffect(() => {
    revalidators.add(latest);
    return () => revalidators.delete(latest);
  }, []);
}

/** Calls a method that only reads: it is sent again if the connection was lost. */
export const query = (method, params) => client.request(method, params ?? null, { idempotent: true });

/**
 * Calls a method that only reads, and again when its parameters or the identity change. Unless it is `paused`, also after a `call`,
 * and `every` so many ms while the page is visible. While new parameters are loading, the old answer stays; after a refusal it does not.
 * @returns {{ data: any, error: any, reload: () => void }}
 */
export function useQuery(method, params, { every = 0, paused = false } = {}) {
  const [state, setState] = useState({ data: undefined, error: null, method });
  const load = useRef(() => {});
  const waits = useRef(paused);
  waits.current = paused;
  const key = JSON.stringify(params);
  const generation = identity.value;
  useEffect(() => {
    let live = true;
    let timer;
    let [sent, answered] = [0, 0];
    load.current = async (cause = 'demand') => {
      clearTimeout(timer);
      let length;
      const isHeld = () => cause !== 'demand' && waits.current;
      if (!isHeld() && !(cause === 'poll' && document.hidden)) {
        const number = (sent += 1);
        // After a failed change, its editor stays: it has the only copy of what was typed.
        const answer = await query(method, params).then((data) => ({ data, error: null }), (error) => (error.retryable || cause === 'failure' ? { error } : { data: undefined, error }));
        if (!live || number < answered) return;
        answered = number;
        length = JSON.stringify(answer.data)?.length;
        // It may have been paused meanwhile.
        if (!isHeld()) setState((before) => ({ data: before.method === method ? before.data : undefined, ...answer, method }));
      }
      // A long answer comes less often: an idle page reads a few KB a second.
      if (every) timer = setTimeout(() => load.current('poll'), Math.max(every, Math.min((length ?? 0) / BYTES_PER_MS, LONGEST_MS)));
    };
    load.current();
    return () => {
      live = false;
      clearTimeout(timer);
    };
  }, [method, key, generation, every]);
  useRevalidation((cause) => load.current(cause));
  const current = state.method === method ? state : { data: undefined, error: null };
  return { data: current.data, error: current.error, reload: useCallback(() => load.current(), []) };
}

/** The next page of a list with a `total`: what comes after all that is known. */
export const following = (member) => ({ total }, answers) => {
  const offset = answers.reduce((sum, answer) => sum + answer[member].length, 0);
  return offset < total ? { offset } : null;
};

/**
 * Calls a method that returns a list in pages. `next` makes the parameters of the next page from the last answer and all, or null. The list
 * is not called anew by a timer once somebody has asked for more; after a `call` or `refresh`, all of its pages are.
 * @returns {{ rows: any[] | undefined, answer: any, more: (() => void) | null, held: boolean, error: any, reload: () => void, refresh: () => void }}
 */
export function usePages(method, params, member, next = ({ cursor }) => cursor && { cursor }, { every = 0 } = {}) {
  // All pages, once somebody has asked for more than the first.
  const [pages, setPages] = useState(null);
  const [busy, setBusy] = useState(false);
  const first = useQuery(method, params, { every, paused: busy || pages !== null });
  const generation = useRef(0);
  // Whether the pages on the screen are from before a change: nothing may be appended to them.
  const stale = useRef(false);
  useLayoutEffect(() => {
    generation.current += 1;
    stale.current = false;
    setPages(null);
  }, [first.data]);
  const answers = first.data ? pages ?? [first.data] : [];
  const after = (known) => (known.length ? next(known.at(-1), known) : {});
  const loadPages = async (count) => {
    const own = (generation.current += 1);
    const all = stale.current ? [] : [...answers];
    while (all.length < count && after(all)) all.push(await query(method, { ...params, ...after(all) }));
    // It does not replace what was asked for meanwhile.
    if (own !== generation.current) return;
    stale.current = false;
    setPages(all);
  };
  // Loads all pages again, if there are several. If that fails, the first page shows why.
  const reloadPages = useRef();
  reloadPages.current = () => {
    stale.current = true;
    return (busy || pages) && loadPages(answers.length + Number(busy)).catch(first.reload);
  };
  useRevalidation(() => reloadPages.current());
  const refresh = () => reloadPages.current() || first.reload();
  const more = !first.data || !after(answers) ? null : async () => {
    if (busy) return;
    setBusy(true);
    await loadPages(answers.length + 1).finally(() => setBusy(false));
  };
  const held = every > 0 && pages !== null;
  return { rows: first.data && answers.flatMap((answer) => answer[member]), answer: answers[0], more, held, error: first.error, reload: first.reload, refresh };
}
