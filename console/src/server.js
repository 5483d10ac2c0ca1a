// The connection to the server, who is logged in, and hooks for components that show an answer.
import { signal } from '@preact/signals';
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';

import { Starling } from '../../client-js/src/index.js';
import { texts } from './texts.js';

/** The page may stand behind a path prefix of a proxy. */
export const client = new Starling(new URL('ws', location.href), { storage: sessionStorage });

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

/** Calls a method that changes something. */
export async function call(method, params, options) {
  checkConnection();
  return client.request(method, params ?? null, options);
}

/** Calls a method that only reads: it is sent again if the connection was lost. */
export const query = (method, params) => client.request(method, params ?? null, { idempotent: true });

/**
 * Calls a method that only reads, again when its parameters or the identity change, and `every` so many ms while the page is
 * visible and not `paused`. While new parameters are loading, the old answer stays; after a refusal it does not.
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
    load.current = async (byTimer = false) => {
      clearTimeout(timer);
      let length;
      if (!byTimer || !(document.hidden || waits.current)) {
        const answer = await query(method, params).then((data) => ({ data, error: null }), (error) => (error.retryable ? { error } : { data: undefined, error }));
        if (!live) return;
        length = JSON.stringify(answer.data)?.length;
        // It may have been paused meanwhile.
        if (!(byTimer && waits.current)) setState((before) => ({ data: before.method === method ? before.data : undefined, ...answer, method }));
      }
      // A long answer comes less often: an idle page reads a few KB a second.
      if (every) timer = setTimeout(() => load.current(true), Math.max(every, Math.min((length ?? 0) / BYTES_PER_MS, LONGEST_MS)));
    };
    load.current();
    return () => {
      live = false;
      clearTimeout(timer);
    };
  }, [method, key, generation, every]);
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
 * is not called anew by a timer once somebody has asked for more.
 * @returns {{ rows: any[] | undefined, answer: any, more: (() => void) | null, held: boolean, error: any, reload: () => void }}
 */
export function usePages(method, params, member, next = ({ cursor }) => cursor && { cursor }, { every = 0 } = {}) {
  const [added, setAdded] = useState([]);
  const [busy, setBusy] = useState(false);
  const first = useQuery(method, params, { every, paused: busy || added.length > 0 });
  const shown = useRef();
  useLayoutEffect(() => {
    shown.current = first.data;
    setAdded([]);
  }, [first.data]);
  const answers = first.data ? [first.data, ...added] : [];
  const coming = answers.length ? next(answers.at(-1), answers) : null;
  const more = coming && (async () => {
    if (busy) return;
    setBusy(true);
    try {
      const answer = await query(method, { ...params, ...coming });
      // It does not continue a first page that was loaded meanwhile.
      if (shown.current === first.data) setAdded((before) => [...before, answer]);
    } finally {
      setBusy(false);
    }
  });
  const held = every > 0 && added.length > 0;
  return { rows: first.data && answers.flatMap((answer) => answer[member]), answer: first.data, more, held, error: first.error, reload: first.reload };
}
