/**
 * Shows a button in the corner of the page. It opens a panel with the session, pending requests, subscriptions and frames of a
 * client.
 */
export class HeliosDevtools {
    /**
     * @param {import('./index.js').Starling} client
     * @param {{ open?: boolean, framesMax?: number }} [options] whether the panel is open, and how many frames it keeps
     */
    constructor(client: import("./index.js").Starling, { open, framesMax }?: {
        open?: boolean;
        framesMax?: number;
    });
    client: import("./index.js").Starling<any, any>;
    framesMax: number;
    /** Lost connections since the panel was created. */
    disconnects: number;
    element: HTMLElement;
    panel: HTMLElement;
    session: HTMLElement;
    pending: HTMLElement;
    subscriptions: HTMLElement;
    frames: HTMLElement;
    button: HTMLElement;
    off: (() => void)[];
    /** @type {ReturnType<typeof setInterval>} */
    timer: ReturnType<typeof setInterval>;
    /** Removes the overlay. */
    remove(): void;
    refresh(): void;
    /**
     * @param {'in' | 'out'} direction
     * @param {string | ArrayBuffer | Uint8Array} data
     */
    addFrame(direction: "in" | "out", data: string | ArrayBuffer | Uint8Array): void;
}
