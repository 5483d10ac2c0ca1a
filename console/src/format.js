// Numbers, sizes and times as people read them.

import { signal } from '@preact/signals';

import { texts } from './texts.js';

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** 1536 → "1.5 KiB" */
export function bytes(value) {
  if (value === null || value === undefined) return texts.unknown;
  const step = value < 1 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log2(value) / 10));
  return `${number(value / 1024 ** step)} ${UNITS[step]}`;
}

/** 12345.678 → "12,346"; 1.2345 → "1.23" */
export function number(value) {
  if (value === null || value === undefined) return '–';
  const digits = Math.abs(value) >= 100 || Number.isInteger(value) ? 0 : Math.abs(value) >= 10 ? 1 : 2;
  return value.toLocaleString('en', { maximumFractionDigits: digits });
}

/** Milliseconds: 0.4 → "0.4 ms", 90000 → "1 min 30 s" */
export function duration(ms) {
  if (ms < 1000) return `${number(ms)} ms`;
  const seconds = Math.floor(ms / 1000);
  const parts = [[Math.floor(seconds / 86400), 'd'], [Math.floor(seconds / 3600) % 24, 'h'], [Math.floor(seconds / 60) % 60, 'min'], [seconds % 60, 's']];
  return parts.filter(([count]) => count).slice(0, 2).map(([count, unit]) => `${count} ${unit}`).join(' ');
}

/** How long ago: "3 min ago" */
export function ago(at, now = Date.now()) {
  const since = now - at;
  if (Math.abs(since) < 1000) return texts.now;
  const text = duration(Math.floor(Math.abs(since) / 1000) * 1000).split(' ').slice(0, 2).join(' ');
  return since > 0 ? texts.ago(text) : texts.ahead(text);
}

const ZONE = 'helios:console:zone';

/** Whose time is shown: `local` or `utc`. Kept in the browser. */
export const zone = signal(globalThis.localStorage?.getItem(ZONE) === 'utc' ? 'utc' : 'local');

export function nextZone() {
  zone.value = zone.value === 'utc' ? 'local' : 'utc';
  localStorage.setItem(ZONE, zone.value);
}

const LAST_DAY = Date.UTC(9999, 11, 31);

/** A date that can be shown. Clients choose some times, also beyond those that JavaScript has. */
export const dateOf = (at) => new Date(at > LAST_DAY ? LAST_DAY : at);

/** The time of day, and the date if it is another day. */
export function clock(at, now = new Date()) {
  const [[day, time], [today]] = [dateOf(at), now].map((of) => new Date(of - (zone.value === 'utc' ? 0 : of.getTimezoneOffset() * 60_000)).toISOString().slice(0, 19).split('T'));
  return day === today ? time : `${day} ${time}`;
}

/** An edited text with the line ends of its original: a textarea turns CRLF into LF. */
export const withLineEnds = (original, edited) => (/\r\n/.test(original) && !/(^|[^\r])\n/.test(original) ? edited.replace(/\r?\n/g, '\r\n') : edited);
