import type { Socket } from "node:net";

/** Beyond this many connections of other users, a new one replaces the oldest. */
const MAX_STRANGERS = 16;
/** Enough to send a request and read its refusal. */
const STAY_MS = 2_000;

/** Bounds the number and the duration of connections that can only get a refusal. */
export class Strangers {
  readonly #open = new Set<Socket>();

  add(socket: Socket): void {
    const timer = setTimeout(() => socket.destroy(), STAY_MS);
    socket.once("close", () => {
      clearTimeout(timer);
      this.#open.delete(socket);
    });
    this.#open.add(socket);
    if (this.#open.size <= MAX_STRANGERS) return;
    const [oldest] = this.#open;
    this.#open.delete(oldest!);
    oldest!.destroy();
  }
}
