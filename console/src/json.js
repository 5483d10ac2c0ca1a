// JSON whose numbers keep their digits, as on the server. JavaScript rounds integers above 2^53 and long decimals, so saving
// one member of a value would change a 64-bit id beside it.
import { json } from '../../client-js/src/codec-json.js';

/** A number that a double cannot hold. It calculates as the nearest one, and is written as it was read. */
class ExactNumber extends Number {
  #text;

  constructor(text) {
    super(text);
    this.#text = text;
  }

  toString() {
    return this.#text;
  }

  toJSON() {
    return JSON.rawJSON(this.#text);
  }
}

const significantDigits = (text) => text.replace(/e.*|\D/gi, '').match(/[1-9](.*[1-9])?/)?.[0];

/** Whether JavaScript would write another number, or an integer with an exponent. */
const isChanged = (source, text) => source !== text && (/^-?[1-9]\d*$/.test(source) || significantDigits(source) !== significantDigits(text));

/** Older browsers pass no `source`, and round. */
function keepDigits(name, value, { source } = {}) {
  return typeof value === 'number' && source && isChanged(source, String(value)) ? new ExactNumber(source) : value;
}

/** `JSON.parse` without rounding. `JSON.stringify` writes the same numbers. */
export const parseJson = (text) => JSON.parse(text, keepDigits);

/** The characters of a value that are shown. The layout of millions would block the page. */
export const SHOWN_MAX = 200_000;

/** JSON for people. It is not indented if that makes it too long: deep values grow a hundredfold. */
export function formatJson(value) {
  const text = JSON.stringify(value, null, 2) ?? 'null';
  return text.length > SHOWN_MAX ? JSON.stringify(value) : text;
}

/** The JSON codec of the client, without rounding. */
export const exactCodec = { ...json, decode: (frame) => json.decode(frame, keepDigits) };
