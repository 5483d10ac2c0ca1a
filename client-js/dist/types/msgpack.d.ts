/**
 * @param {unknown} value
 * @returns {Uint8Array}
 */
export function encode(value: unknown): Uint8Array;
/**
 * @param {Uint8Array} bytes exactly one value
 * @returns {any}
 */
export function decode(bytes: Uint8Array): any;
/** Encodes values into a growing buffer. */
export class Writer {
    bytes: Uint8Array<ArrayBuffer>;
    view: DataView<ArrayBuffer>;
    at: number;
    /** @returns {Uint8Array} the encoded bytes */
    done(): Uint8Array;
    /** @param {number} count @internal */
    reserve(count: number): void;
    /** @param {number} byte */
    byte(byte: number): void;
    /**
     * Writes a marker, followed by a number of 1, 2 or 4 bytes.
     * @param {number} marker
     * @param {number} width
     * @param {number} number
     * @internal
     */
    sized(marker: number, width: number, number: number): void;
    /** @param {Uint8Array} bytes */
    raw(bytes: Uint8Array): void;
    /**
     * Writes the header of a value with a length: the short form, or a marker for 1, 2 or 4 bytes.
     * @param {number} length
     * @param {number} short base of the short form
     * @param {number} shortMax first length without a short form
     * @param {number[]} markers for 1, 2 and 4 bytes; 0 where there is none
     */
    head(length: number, short: number, shortMax: number, [one, two, four]: number[]): void;
    /** @param {number} length */
    array(length: number): void;
    /** @param {number} value */
    number(value: number): void;
    /**
     * Writes a JSON value or binary data. Like JSON, it omits undefined values and functions.
     * @param {any} value
     * @param {number} [depth]
     */
    value(value: any, depth?: number): void;
}
