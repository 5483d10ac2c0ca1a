// A fake server for application tests: it runs in the same process, behind a WebSocket class.
import { msgpack } from './codec-msgpack.js';
import { json } from './codec-json.js';
import { newId } from './message.js';
import { FakeTopics } from './testing-topics.js';

/** @typedef {{ matches: RegExp, filter: Record<string, string | string[]>, from: number, held: boolean }} FakeSubscription */

/** @typedef {(payload: any, context: { session: string, notify: (topic: string, data?: unknown) => void }) => unknown} FakeMethod */

/** Control messages of the connection, which are not numbered. */
const CONTROL_TOPICS = ['hello', 'connection:recovered', 'system:draining', 'starling:ack', 'starling:resume', 'topic:gap', 'topic:presence', 'auth:expired', 'auth:changed'];

/**
 * A fake server for tests.
 *
 * ```js
 * const server = new FakeServer();
 * server.method('chat:send', ({ text }) => ({ length: text.length }));
 * const client = new Starling('ws://fake', { WebSocket: server.WebSocket });
 * await client.connect();
 * server.notify('chat:said', { text: 'hello' });
 * server.cut();                                  // the client reconnects automatically
 * ```
 *
 * It supports both codecs, sessions and topics, and deduplicates requests like the real server. It enforces no limits or
 * permissions and keeps everything in memory.
 */
export class FakeServer {
  constructor() {
    /** @type {Map<string, FakeMethod>} */
    this.methods = new Map();
    /** @type {Map<string, FakeSession>} */
    this.sessions = new Map();
    /** @type {Set<FakeSocket>} */
    this.sockets = new Set();
    /** Notifications that clients have sent. @type {{ topic: string, data: any }[]} */
    this.received = [];
    /** While this is true, connections are refused. */
    this.down = false;
    const server = this;
    /** The class for the client's option `WebSocket`. */
    this.WebSocket = class extends FakeSocket {
      /**
       * @param {string} url
       * @param {string[]} protocols
       */
      constructor(url, protocols) {
        super(server, url, protocols);
      }
    };
    this.method('starling:state', (_, { session }) => ({ token: `token-of-${session}`, expiresIn: 3600, state: {} }));
    this.method('starling:end', (_, { session }) => ({ ended: this.sessions.delete(session) }));
    this.topics = new FakeTopics(this);
    this.method('system:ping', () => ({ timestamp: Date.now(), uptime: 1 }));
  }

  /**
   * Registers a method. A thrown `{ code, message }` is sent to the caller.
   * @param {string} name
   * @param {FakeMethod} handler
   */
  method(name, handler) {
    this.methods.set(name, handler);
  }

  /**
   * Sends a notification to every client. Disconnected clients receive it when they resume.
   * @param {string} topic
   * @param {unknown} [data]
   */
  notify(topic, data) {
    for (const session of this.sessions.values()) session.send({ type: 'notification', id: null, topic, data });
  }

  /**
   * Publishes on a topic.
   * @param {string} topic
   * @param {unknown} data
   * @param {{ tags?: Record<string, string> }} [options]
   * @returns {{ position: string, delivered: number }}
   */
  publish(topic, data, { tags } = {}) {
    return this.topics.publish(topic, data, tags);
  }

  /**
   * Calls a method of the client that connected last.
   * @param {string} method
   * @param {unknown} [payload]
   * @returns {Promise<any>}
   */
  request(method, payload) {
    const session = [...this.sessions.values()].filter(({ socket }) => socket).at(-1);
    if (!session) return Promise.reject(new Error('no client is connected'));
    const id = newId();
    return new Promise((resolve, reject) => {
      session.pending.set(id, (/** @type {any} */ { data, error }) => (error ? reject(Object.assign(new Error(error.message), error)) : resolve(data)));
      session.send({ type: 'request', id, method, payload });
    });
  }

  /** Cuts all connections, like a network failure. */
  cut() {
    for (const socket of [...this.sockets]) socket.drop(1006);
  }

  /** Forgets all sessions and cuts all connections, like a server that has lost its data: clients get new sessions. */
  forget() {
    this.sessions.clear();
    this.cut();
  }
}

/** A session of the fake server. */
class FakeSession {
  constructor() {
    this.id = newId();
    /** @type {FakeSocket | null} */
    this.socket = null;
    /** All sent messages; the first has number 1. @type {any[]} */
    this.sent = [];
    /** How many of them were sent over a connection. */
    this.delivered = 0;
    this.received = 0;
    /** Responses by request id. @type {Map<string, any>} */
    this.responses = new Map();
    /** @type {Map<string, (response: any) => void>} */
    this.pending = new Map();
    /** @type {Map<string, FakeSubscription>} */
    this.topics = new Map();
  }

  /** @param {any} message */
  send(message) {
    this.sent.push(message);
    this.socket?.deliver(message);
  }
}

/** The client's socket, connected to the fake server in memory. */
class FakeSocket {
  /**
   * @param {FakeServer} server
   * @param {string} url
   * @param {string[]} protocols
   */
  constructor(server, url, protocols) {
    /** The token of a client without the protocol extensions. */
    this.recover = new URL(url).searchParams.get('recover');
    this.server = server;
    this.codec = protocols.includes(msgpack.subprotocol) ? msgpack : json;
    this.extensions = protocols.length > 0;
    this.resumes = protocols.includes('helios-starling.resume');
    /** @type {FakeSession | null} */
    this.session = null;
    this.open = false;
    /** @type {any} */ this.onopen = null;
    /** @type {any} */ this.onmessage = null;
    /** @type {any} */ this.onclose = null;
    queueMicrotask(() => {
      if (server.down) return this.drop(1006);
      this.open = true;
      server.sockets.add(this);
      this.onopen?.({});
      if (!this.resumes) this.openSession(this.recover ? { token: this.recover } : undefined);
    });
  }

  /** @param {string | Uint8Array | ArrayBuffer} frame */
  send(frame) {
    if (!this.open) return;
    // A copy, so that later changes do not reach the other side.
    const data = typeof frame === 'string' ? frame : new Uint8Array(/** @type {any} */ (frame)).slice().buffer;
    queueMicrotask(() => this.open && this.receive(data));
  }

  /**
   * @param {number} [code]
   * @param {string} [reason]
   */
  close(code = 1000, reason = '') {
    queueMicrotask(() => this.drop(code, reason));
  }

  /**
   * @param {number} code
   * @param {string} [reason]
   */
  drop(code, reason = '') {
    this.open = false;
    this.server.sockets.delete(this);
    if (this.session?.socket === this) this.session.socket = null;
    const { onclose } = this;
    this.onclose = null;
    onclose?.({ code, reason });
  }

  /** @param {any} message */
  deliver(message) {
    const frame = this.codec.encode(message);
    const data = typeof frame === 'string' ? frame : frame.slice().buffer;
    if (this.session) this.session.delivered = this.session.sent.length;
    queueMicrotask(() => this.open && this.onmessage?.({ data }));
  }

  /** @param {any} [resume] */
  openSession(resume) {
    const existing = resume && this.server.sessions.get(String(resume.token).replace('token-of-', ''));
    /** @type {FakeSession} */
    const session = existing ?? new FakeSession();
    this.session = session;
    this.server.sessions.set(session.id, session);
    const { socket: old } = session;
    session.socket = this;
    old?.drop(4011, 'taken over');
    if (!this.extensions) {
      if (existing) {
        session.sent.slice(session.delivered).forEach((message) => this.deliver(message));
        this.notify('connection:recovered', { timestamp: Date.now(), recoveredFrom: Date.now() });
      }
      return;
    }
    const position = existing ? resume.position : 0;
    const missed = session.sent.slice(position);
    const reason = existing ? {} : { reason: 'session_ended' };
    const recovery = { recovered: Boolean(existing), replayed: missed.length, position, received: session.received, restarted: false, ...reason, ...(existing ? { topics: this.server.topics.resume(session.id, resume.topics ?? {}) } : {}) };
    this.notify('hello', { session: session.id, server: { name: 'fake' }, ...(resume ? { recovery } : {}) });
    missed.forEach((message) => this.deliver(message));
    if (existing) this.notify('connection:recovered', { timestamp: Date.now(), recoveredFrom: Date.now() });
    if (existing) this.server.topics.replay(session.id);
  }

  /**
   * @param {string} topic
   * @param {unknown} data
   */
  notify(topic, data) {
    this.deliver({ type: 'notification', id: null, topic, data });
  }

  /** @param {string | ArrayBuffer} data */
  receive(data) {
    const decoded = this.codec.decode(data);
    if (!('message' in decoded)) return;
    const { message } = decoded;
    const control = message.type === 'notification' && CONTROL_TOPICS.includes(message.topic);
    if (!this.session) return this.openSession(control && message.topic === 'starling:resume' ? message.data : undefined);
    if (control) return;
    this.session.received += 1;
    if (message.type === 'request') this.call(this.session, message);
    else if (message.type === 'response') this.session.pending.get(message.id)?.(message);
    else if (message.type === 'notification') this.server.received.push({ topic: message.topic, data: message.data });
  }

  /**
   * @param {FakeSession} session
   * @param {import('./message.js').Request} request
   */
  async call(session, { id, method, payload }) {
    const first = session.responses.get(id);
    // A repeated request gets the first response, which may still be pending.
    if (first) return void (first.type && session.send(first));
    session.responses.set(id, {});
    const handler = this.server.methods.get(method);
    const context = {
      session: session.id,
      notify: (/** @type {string} */ topic, /** @type {unknown} */ data) => session.send({ type: 'notification', id, topic, data }),
    };
    /** @type {any} */
    const response = { type: 'response', id };
    try {
      if (!handler) throw { code: 'METHOD_NOT_FOUND', message: `Method ${method} not found` };
      response.data = (await handler(payload, context)) ?? null;
    } catch (error) {
      const { code, message, details } = /** @type {any} */ (error);
      response.error = code ? { code, message, ...(details === undefined ? {} : { details }) } : { code: 'METHOD_ERROR', message: 'Method execution failed' };
    }
    session.responses.set(id, response);
    session.send(response);
    const asked = /** @type {any} */ (payload);
    if (method === 'topic:subscribe' && !response.error) this.server.topics.replay(session.id, asked.topics ?? [asked.topic]);
  }
}
