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

const significantDigits = (text) => text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

/** Older browsers pass no `source`, and round. */
function keepDigits(name, value, { source } = {}) {
  const isRounded = typeof value === 'number' && source && significantDigits(source) !== significantDigits(String(value));
  return isRounded ? new ExactNumber(source) : value;
}

/** `JSON.parse` without rounding. `JSON.stringify` writes the same numbers. */
export const parseJson = (text) => JSON.parse(text, keepDigits);

/** The JSON codec of the client, without rounding. */
export const exactCodec = { ...json, decode: (frame) => json.decode(frame, keepDigits) };
