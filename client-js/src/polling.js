// For networks that block WebSockets: long polling with the same sessions.

/** A WebSocket that has not opened after this many ms is blocked. */
const OPEN_MS = 3_000;

/** ms between attempts to use a WebSocket again. */
const RETRY_MS = 60_000;

/** The most characters of a request that outlives its page: browsers allow 64 KiB. */
const KEEPALIVE_MAX = 20_000;

/** Separates the packets in a body: see Engine.IO 4. */
const SEPARATOR = '\x1e';

/** @typedef {{ code: number, reason: string }} Closed */

/**
 * Returns a class for `options.WebSocket`. It opens WebSockets, and polls where they are blocked until one opens again. No message
 * is lost or doubled by the change. It needs the codec `json`.
 *
 * @param {any} [WebSocket] the class of the environment; without one it only polls
 * @param {{ openMs?: number, retryMs?: number }} [times] after how many ms a WebSocket that does not open is blocked, and how many ms
 *   later another one is tried
 */
export function withPolling(WebSocket = /** @type {any} */ (globalThis).WebSocket, { openMs = OPEN_MS, retryMs = RETRY_MS } = {}) {
  // Known to all sockets of a client: a proxy may accept WebSockets and let nothing through.
  const network = { WebSocket, openMs, retryMs, blocked: !WebSocket };
  return class extends FallbackSocket {
    /**
     * @param {string} url
     * @param {string[]} [protocols]
     */
    constructor(url, protocols = []) {
      super(network, url, protocols);
    }
  };
}

/** The events of a socket, as in a browser. */
class Events {
  binaryType = 'arraybuffer';
  /** @type {(() => void) | null} */
  onopen = null;
  /** @type {((event: { data: any }) => void) | null} */
  onmessage = null;
  /** @type {((event: Closed) => void) | null} */
  onclose = null;
  /** @type {((error: any) => void) | null} */
  onerror = null;
}

/** A WebSocket, or a connection that polls in its place. */
class FallbackSocket extends Events {
  /**
   * @param {{ WebSocket: any, openMs: number, retryMs: number, blocked: boolean }} network
   * @param {string} url
   * @param {string[]} protocols
   */
  constructor(network, url, protocols) {
    super();
    if (protocols.some((name) => name.endsWith('.msgpack'))) throw new TypeError('long polling needs options.codec "json"');
    this.network = network;
    this.url = url;
    this.protocols = protocols;
    this.closed = false;
    /** Something has arrived. */
    this.heard = false;
    /** @type {any} */
    this.timer = null;
    /** @type {any} */
    this.socket = null;
    /** @type {any} */
    this.probe = null;
    if (network.blocked) this.poll();
    else this.open();
  }

  open() {
    const socket = new this.network.WebSocket(this.url, this.protocols);
    socket.binaryType = this.binaryType;
    const blocked = () => {
      detach(socket)?.close();
      clearTimeout(this.timer);
      if (this.closed) this.onclose?.({ code: 1006, reason: 'closed before it was open' });
      else this.poll();
    };
    this.timer = setTimeout(blocked, this.network.openMs);
    socket.onclose = blocked;
    socket.onerror = () => {};
    socket.onopen = () => {
      clearTimeout(this.timer);
      this.use(socket);
      this.onopen?.();
    };
    this.socket = socket;
  }

  poll() {
    const socket = new PollingSocket(this.url, this.protocols);
    this.use(socket);
    socket.onopen = () => {
      if (this.network.WebSocket) this.retry();
      this.onopen?.();
    };
  }

  /** @param {any} socket */
  use(socket) {
    this.socket = socket;
    socket.onmessage = (/** @type {any} */ event) => {
      this.heard = true;
      this.onmessage?.(event);
    };
    socket.onclose = (/** @type {Closed} */ event) => {
      clearTimeout(this.timer);
      // Otherwise it would try for ever, for a connection that is gone.
      detach(this.probe)?.close();
      this.onclose?.(event);
    };
  }

  /** Tries a WebSocket from time to time. The client reconnects with one once it has received something. */
  retry() {
    this.timer = setTimeout(() => {
      const probe = new this.network.WebSocket(this.url.split('?')[0], this.protocols.filter((name) => !name.endsWith('.resume')));
      const failed = () => {
        detach(probe)?.close();
        clearTimeout(this.timer);
        this.retry();
      };
      probe.onclose = failed;
      probe.onerror = () => {};
      probe.onmessage = () => {
        detach(probe).close(1000);
        clearTimeout(this.timer);
        this.network.blocked = false;
        detach(this.socket).close(4009);
        this.onclose?.({ code: 1006, reason: 'a WebSocket can be used again' });
      };
      this.timer = setTimeout(failed, this.network.openMs);
      this.probe = probe;
    }, this.network.retryMs);
    this.timer.unref?.();
  }

  /** @param {any} data */
  send(data) {
    this.socket.send(data);
  }

  /**
   * @param {number} [code]
   * @param {string} [reason]
   */
  close(code, reason) {
    this.closed = true;
    clearTimeout(this.timer);
    detach(this.probe)?.close();
    // The client has waited in vain: a WebSocket opens, but nothing comes through.
    if (!code && !this.heard && !(this.socket instanceof PollingSocket)) this.network.blocked = true;
    this.socket.close(code, reason);
  }
}

/** A connection by long polling. */
class PollingSocket extends Events {
  /**
   * @param {string} url
   * @param {string[]} protocols
   */
  constructor(url, protocols) {
    super();
    this.address = new URL(url.replace(/^ws/, 'http'));
    this.address.searchParams.set('EIO', '4');
    this.address.searchParams.set('transport', 'polling');
    this.address.searchParams.set('protocols', protocols.join());
    /** The id of the connection. It is as good as a login, and proxies log URLs. Empty if an older server needs it there. */
    this.sid = '';
    this.abort = new AbortController();
    /** Packets that wait for the next request. @type {string[]} */
    this.queue = [];
    this.posting = false;
    this.leaving = false;
    this.ended = false;
    /** How many requests of each kind were made. A network may repeat one, which the server sees by its number. */
    this.polls = 0;
    this.posts = 0;
    /** The most characters of a body, and the longest silence of the server in ms. */
    this.limits = { maxPayload: 0, silence: 0 };
    void this.run();
  }

  async run() {
    try {
      let packets = await this.poll();
      const { sid, sidInBody, pingInterval, pingTimeout, maxPayload } = JSON.parse(packets.shift()?.slice(1) ?? '');
      this.limits = { maxPayload, silence: pingInterval + pingTimeout };
      // Neither credentials nor a token are needed again.
      this.address.search = `?EIO=4&transport=polling${sidInBody ? '' : `&sid=${sid}`}`;
      if (sidInBody) this.sid = sid;
      this.onopen?.();
      while (!this.ended) {
        for (const [at, packet] of packets.entries()) {
          // Iterators of subscriptions get their turn before their queues overflow.
          if (at % 500 === 499) await new Promise((resolve) => setTimeout(resolve));
          if (!this.ended) this.receive(packet);
        }
        if (!this.ended) packets = await this.poll();
      }
    } catch (error) {
      this.finish(1006, /** @type {Error} */ (error).message);
    }
  }

  async poll() {
    const { silence } = this.limits;
    const timer = silence ? setTimeout(() => this.finish(1006, 'the server is silent'), silence) : undefined;
    try {
      const response = await this.request((this.polls += 1));
      return (await response.text()).split(SEPARATOR);
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * @param {number} number
   * @param {string} [packets] without them, it is a poll
   */
  async request(number, packets) {
    // The last request is sent even if the page is closed. Browsers allow that only for short ones.
    const keepalive = this.leaving && packets !== undefined && packets.length < KEEPALIVE_MAX;
    const body = [this.sid, packets].filter(Boolean).join(SEPARATOR) || undefined;
    const options = { method: body ? 'POST' : 'GET', body, keepalive, cache: /** @type {const} */ ('no-store'), signal: this.abort.signal };
    const send = () => fetch(`${this.address}&number=${number}`, options);
    let response = await send();
    // A proxy does not repeat a POST whose node has failed. The server knows a poll by its number.
    if (response.status === 502 && body === this.sid) response = await send();
    if (response.status === 413) this.finish(1009, 'the message is too long');
    if (!response.ok) throw new Error(`the server responded with status ${response.status}`);
    return response;
  }

  /** @param {string} packet */
  receive(packet) {
    const text = packet.slice(1);
    if (packet[0] === '2') this.push('3');
    else if (packet[0] === '4') this.onmessage?.({ data: text });
    else if (packet[0] === '1') {
      const [code, reason] = text ? JSON.parse(text) : [1006, ''];
      this.finish(code, reason);
    } else if (this.leaving) this.finish(1000, '');
  }

  /** @param {string} data */
  send(data) {
    this.push(`4${data}`);
  }

  /** @param {string} packet */
  push(packet) {
    this.queue.push(packet);
    if (!this.posting) void this.flush();
  }

  /** Sends what waits, one request after the other. */
  async flush() {
    this.posting = true;
    try {
      while (this.queue.length && !this.ended) {
        let body = this.queue.shift() ?? '';
        while (this.queue.length && (body.length + this.queue[0].length) * 3 < this.limits.maxPayload) body += SEPARATOR + this.queue.shift();
        await this.request((this.posts += 1), body);
      }
    } catch (error) {
      this.finish(1006, /** @type {Error} */ (error).message);
    }
    this.posting = false;
  }

  /**
   * @param {number} [code] with another than 1000, the server keeps the session as after a lost connection
   * @param {string} [reason]
   */
  close(code = 1000, reason = '') {
    if (code !== 1000 || !this.limits.silence) return this.finish(code, reason);
    this.leaving = true;
    this.push('1');
    // The requests must not keep a Node process alive if the server does not respond.
    /** @type {any} */ (setTimeout(() => this.finish(code, reason), 3_000)).unref?.();
  }

  /**
   * @param {number} code
   * @param {string} reason
   */
  finish(code, reason) {
    if (this.ended) return;
    this.ended = true;
    this.abort.abort();
    this.onclose?.({ code, reason });
  }
}

/**
 * Ignores the further events of a socket.
 * @param {any} socket
 */
function detach(socket) {
  if (socket) socket.onopen = socket.onmessage = socket.onclose = null;
  return socket;
}
