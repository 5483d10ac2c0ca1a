// An overlay for development: what the client sends, receives and waits for.

/** Interval in ms at which the open panel is refreshed. */
const REFRESH_MS = 250;

/** Characters of a payload that are shown. */
const PREVIEW = 300;

const STYLE = `
  :host { all: initial; position: fixed; right: 1rem; bottom: 1rem; z-index: 2147483647; font: 12px/1.5 ui-monospace, monospace; color-scheme: dark }
  * { box-sizing: border-box }
  button { font: inherit; color: #eee; background: #333; border: 1px solid #666; border-radius: 4px; padding: .2rem .6rem; float: right }
  section { width: min(46rem, calc(100vw - 2rem)); height: min(30rem, 70vh); margin-bottom: .5rem; padding: .6rem; overflow: auto; color: #ddd; background: #1b1b1bf2; border: 1px solid #666; border-radius: 6px }
  h2 { font: inherit; color: #8bf; margin: .5rem 0 0 }
  ol { margin: 0; padding: 0; list-style: none; overflow-wrap: anywhere }
  .out { color: #fc8 }
`;

/**
 * Shows a button in the corner of the page. It opens a panel with the session, pending requests, subscriptions and frames of a
 * client.
 */
export class HeliosDevtools {
  /**
   * @param {import('./index.js').Starling} client
   * @param {{ open?: boolean, framesMax?: number }} [options] whether the panel is open, and how many frames it keeps
   */
  constructor(client, { open = false, framesMax = 200 } = {}) {
    this.client = client;
    this.framesMax = framesMax;
    /** Lost connections since the panel was created. */
    this.disconnects = 0;
    this.element = document.createElement('helios-devtools');
    const root = this.element.attachShadow({ mode: 'open' });
    this.panel = element('section');
    this.panel.hidden = !open;
    this.session = element('div');
    this.pending = element('ol');
    this.subscriptions = element('ol');
    this.frames = element('ol');
    this.panel.append(this.session, element('h2', 'Pending requests'), this.pending, element('h2', 'Subscriptions'), this.subscriptions, element('h2', 'Frames'), this.frames);
    this.button = element('button', 'Helios');
    this.button.addEventListener('click', () => {
      this.panel.hidden = !this.panel.hidden;
      this.refresh();
    });
    root.append(element('style', STYLE), this.panel, this.button);
    document.body.append(this.element);
    this.off = [
      client.events.on('frame', ({ direction, data }) => this.addFrame(direction, data)),
      client.events.on('disconnected', () => (this.disconnects += 1)),
    ];
    /** @type {ReturnType<typeof setInterval>} */
    this.timer = setInterval(() => this.refresh(), REFRESH_MS);
    this.refresh();
  }

  /** Removes the overlay. */
  remove() {
    clearInterval(this.timer);
    for (const off of this.off) off();
    this.element.remove();
  }

  refresh() {
    const { client } = this;
    this.button.textContent = `Helios: ${client.state}`;
    if (this.panel.hidden) return;
    const user = client.account?.user?.username ?? 'nobody';
    this.session.textContent = `session ${client.session?.id ?? 'none'}, logged in: ${user}, lost connections: ${this.disconnects}, queued: ${client.queue.length}`;
    const requests = [...client.requests.pending.values()].map(({ message, sent }) => `${message?.method ?? '…'} ${sent ? '' : '(queued)'}`);
    this.pending.replaceChildren(...requests.map((text) => element('li', text)));
    const subscriptions = [...(client.subscriptions?.topics.values() ?? [])].map(({ topic, state, position }) => `${topic}: ${state}, position ${position ?? 'unknown'}`);
    this.subscriptions.replaceChildren(...subscriptions.map((text) => element('li', text)));
  }

  /**
   * @param {'in' | 'out'} direction
   * @param {string | ArrayBuffer | Uint8Array} data
   */
  addFrame(direction, data) {
    const line = element('li', `${new Date().toISOString().slice(11, 23)} ${direction === 'out' ? '→' : '←'} ${describe(this.client, data)}`);
    line.className = direction;
    this.frames.prepend(line);
    while (this.frames.childElementCount > this.framesMax) this.frames.lastElementChild?.remove();
  }
}

/**
 * @param {string} name
 * @param {string} [text]
 */
function element(name, text = '') {
  const created = document.createElement(name);
  created.textContent = text;
  return created;
}

/**
 * Describes a frame in one line.
 * @param {import('./index.js').Starling} client
 * @param {string | ArrayBuffer | Uint8Array} data
 */
function describe(client, data) {
  const frame = data instanceof Uint8Array ? new Uint8Array(data).buffer : data;
  const { message, foreign, violation } = /** @type {any} */ (client.codec.decode(frame));
  if (!message) return `${foreign ?? violation}`;
  const { type, method, topic, payload, data: content, error } = message;
  // The panel may end up in a screenshot.
  const hideSecrets = (/** @type {string} */ name, /** @type {unknown} */ value) => (/token|password/i.test(name) || /^h(k|rt)_/.test(String(value)) ? '(hidden)' : value);
  const shown = JSON.stringify(error ?? payload ?? content, hideSecrets) ?? '';
  return `${type} ${method ?? topic ?? ''} ${shown.length > PREVIEW ? `${shown.slice(0, PREVIEW)}…` : shown}`;
}
