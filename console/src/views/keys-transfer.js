// Keys as files: one JSON object in each line, with key, value, encoding and time to live.
import { parseJson } from '../json.js';
import { call, query } from '../server.js';
import { texts } from '../texts.js';
import { confirmed } from '../ui/dialog.js';
import { download, pick } from '../ui/transfer.js';

const t = texts.keys;

/** The keys of one commit, and their characters: it must fit into a message. */
const TOGETHER = 100;
const LENGTH_MAX = 200_000;

/** Saves all keys below a prefix. Returns how many. */
export async function exportKeys(prefix) {
  const lines = [];
  for (let cursor; cursor !== null;) {
    const page = await query('kv:scan', { prefix, limit: 1_000, cursor });
    for (const entry of page.entries) {
      // Too long for a list.
      const { key, value, encoding, ttlMs } = entry.valueOmitted ? (await query('kv:get', { key: entry.key })) ?? entry : entry;
      lines.push(JSON.stringify({ key, value, encoding, ttlMs }));
    }
    cursor = page.cursor;
  }
  download(`helios-keys${prefix && `-${prefix.replace(/\W+/g, '-').replace(/-$/, '')}`}.ndjson`, lines.map((line) => `${line}\n`).join(''));
  return lines.length;
}

/** Reads the lines of a file: all of them, or the first that is wrong. */
export function parseKeys(text) {
  return text.split('\n').flatMap((line, at) => {
    if (!line.trim()) return [];
    let entry;
    try {
      entry = parseJson(line);
    } catch {
      throw new Error(t.badLine(at + 1));
    }
    if (typeof entry?.key !== 'string' || entry.value === undefined) throw new Error(t.badLine(at + 1));
    return [{ op: 'set', key: entry.key, value: entry.value, encoding: entry.encoding ?? undefined, ttlMs: entry.ttlMs ?? undefined }];
  });
}

/** Divides operations into commits. A long one is alone in its commit. */
function batches(operations) {
  const all = [];
  let length = Infinity;
  for (const operation of operations) {
    const own = JSON.stringify(operation).length;
    if (length + own > LENGTH_MAX || all.at(-1).length === TOGETHER) {
      all.push([]);
      length = 0;
    }
    all.at(-1).push(operation);
    length += own;
  }
  return all;
}

/** Writes the keys of a chosen file, after a question. Returns how many. */
export async function importKeys() {
  const file = await pick('.ndjson,.jsonl,.json');
  if (!file) return false;
  const operations = parseKeys(await file.text());
  if (!(await confirmed(t.importTitle(operations.length, file.name), t.importText, t.import))) return false;
  let written = 0;
  for (const batch of batches(operations)) {
    await call('kv:commit', { operations: batch }).catch((error) => {
      throw written ? new Error(t.importFailed(written, error.message)) : error;
    });
    written += batch.length;
  }
  return written;
}
