// The command palette: Ctrl K, some letters, Enter.
import { signal } from '@preact/signals';
import { html } from 'htm/preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

import { to } from './router.js';
import { query } from './server.js';
import { texts } from './texts.js';
import { GROUPS } from './views/index.js';

const SHOWN = 12;

const isOpen = signal(false);

export const openPalette = () => (isOpen.value = true);

addEventListener('keydown', (event) => {
  if ((event.ctrlKey || event.metaKey) && event.key === 'k') {
    event.preventDefault();
    isOpen.value = !isOpen.value;
  }
});

/** Whether the letters of a search stand in a text in this order. Earlier and denser is better: a lower number. */
export function distance(search, text) {
  const [letters, whole] = [search.toLowerCase(), text.toLowerCase()];
  let [at, sum] = [-1, 0];
  for (const letter of letters) {
    const next = whole.indexOf(letter, at + 1);
    if (next < 0) return Infinity;
    sum += next - at - 1;
    at = next;
  }
  return whole.includes(letters) ? whole.indexOf(letters) : sum + 10;
}

const VIEWS = GROUPS.flatMap(([, names]) => names).map((name) => ({ title: texts.titles[name], kind: texts.palette.view, href: to(name) }));

/** What stands for the text itself, whatever it is. */
const direct = (search) => (search ? [
  { title: texts.palette.key(search), kind: '', href: to('keys', null, { key: search }) },
  { title: texts.palette.user(search), kind: '', href: to('sessions', null, { user: search }) },
  { title: texts.palette.job(search), kind: '', href: to('jobs', search) },
] : []);

export function Palette() {
  const dialog = useRef(null);
  const [search, setSearch] = useState('');
  const [at, setAt] = useState(0);
  const [methods, setMethods] = useState([]);
  const opened = isOpen.value;
  // Before the next key arrives: people type on at once.
  useLayoutEffect(() => {
    if (!opened) return dialog.current?.close();
    setSearch('');
    setAt(0);
    dialog.current.showModal();
    if (methods.length) return;
    query('system:methods').then((answer) => setMethods(answer.methods.map(({ name }) => ({ title: name, kind: texts.palette.method, href: to('methods', name) }))), () => {});
  }, [opened]);
  const known = [...VIEWS, ...methods].map((entry) => [distance(search, entry.title), entry]).filter(([far]) => far < Infinity);
  const found = [...known.sort(([a], [b]) => a - b).slice(0, SHOWN - 3).map(([, entry]) => entry), ...direct(search)];
  const leave = (entry) => {
    isOpen.value = false;
    if (entry) location.hash = entry.href;
  };
  const key = (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      event.preventDefault();
      setAt((before) => (before + step + found.length) % found.length);
    } else if (event.key === 'Enter') {
      event.preventDefault();
      leave(found[at]);
    }
  };
  // The event comes late: it may have been opened again.
  const closed = () => (isOpen.value = dialog.current.open);
  return html`<dialog class="palette" ref=${dialog} aria-label=${texts.search} onClose=${closed}>
    <input type="search" role="combobox" aria-expanded="true" aria-controls="palette-found" aria-activedescendant=${`palette-${at}`} aria-label=${texts.search}
      placeholder=${texts.palette.about} value=${search} onInput=${(event) => { setSearch(event.target.value); setAt(0); }} onKeyDown=${key} />
    <ul id="palette-found" role="listbox" aria-label=${texts.palette.found}>
      ${found.map((entry, number) => html`<li id=${`palette-${number}`} role="option" aria-selected=${number === at} onClick=${() => leave(entry)}>${entry.title}<span>${entry.kind}</span></li>`)}
    </ul>
  </dialog>`;
}
