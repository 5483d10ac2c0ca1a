export namespace json {
    let subprotocol: string;
    /**
     * @param {import('./message.js').Message} message
     * @returns {string}
     */
    function encode(message: import("./message.js").Message): string;
    /**
     * @param {string | ArrayBuffer} frame
     * @param {(name: string, value: any) => any} [reviver] as for `JSON.parse`
     * @returns {import('./message.js').Decoded}
     */
    function decode(frame: string | ArrayBuffer, reviver?: (name: string, value: any) => any): import("./message.js").Decoded;
}
