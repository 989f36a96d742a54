/** Collects the output of the image builds of a deployment, so that it can be kept and shown. */
import { withoutMiddle } from "../../../base/without_middle.ts";

export const MAX_OUTPUT_CHARS = 500_000;
/** Shorter texts are not hidden, because they also occur by chance. */
const MIN_HIDDEN = 4;
const MAX_HIDDEN = 10_000;
/** Docker's client gives a build the addresses of its proxies, with their passwords. */
const LOGIN_IN_URL = /:\/\/(?:[^\s/:@]{0,256}:[^\s/]{1,256}|[^\s/:@]{16,256})@/g;

/** The output of a deployment's builds, without the values of their secrets and arguments. */
export class BuildLog {
  #text = "";
  readonly #hidden = new Set<string>();

  /** Keeps the lines of a secret or an argument out of the text. */
  hide(text: string): void {
    for (const line of text.split("\n", MAX_HIDDEN - this.#hidden.size)) {
      if (line.trim().length >= MIN_HIDDEN) this.#hidden.add(line.trim());
    }
  }

  add(piece: string): void {
    this.#text += piece;
    if (this.#text.length > 2 * MAX_OUTPUT_CHARS) this.#text = this.text();
  }

  text(): string {
    // Hide first: a cut through a secret would leave a half that nothing matches.
    return withoutMiddle(this.#withoutValues(this.#text), MAX_OUTPUT_CHARS);
  }

  /** Removes the whole lines from the text, and returns them. A value can span two pieces. */
  takeLines(): string {
    const end = this.#text.lastIndexOf("\n") + 1;
    const lines = this.#text.slice(0, end);
    this.#text = this.#text.slice(end);
    return this.#withoutValues(lines);
  }

  #withoutValues(output: string): string {
    return [...this.#hidden].sort((a, b) => b.length - a.length)
      .reduce((text, secret) => text.replaceAll(secret, "…"), output)
      .replace(LOGIN_IN_URL, "://…@");
  }
}
