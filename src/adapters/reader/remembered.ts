import { createHash } from "node:crypto";

/** The answers to the latest questions to a pure function. Both must be JSON values. */
export class Remembered {
  readonly #maxChars: number;
  /** By the hash of the question, with the one that was used last at the end. */
  readonly #answers = new Map<string, string>();

  constructor(maxChars: number) {
    this.#maxChars = maxChars;
  }

  /** Each caller gets its own copy. A failure is not remembered. */
  async answer<T>(question: unknown, ask: () => Promise<T>): Promise<T> {
    const key = createHash("sha256").update(JSON.stringify(question)).digest("base64");
    const known = this.#answers.get(key);
    const answer: T = known === undefined ? await ask() : JSON.parse(known);
    this.#keep(key, known ?? JSON.stringify(answer));
    return answer;
  }

  #keep(key: string, text: string): void {
    if (text.length > this.#maxChars) return;
    this.#answers.delete(key);
    this.#answers.set(key, text);
    let chars = 0;
    for (const [key, { length }] of [...this.#answers].reverse()) {
      chars += length;
      if (chars > this.#maxChars) this.#answers.delete(key);
    }
  }
}
