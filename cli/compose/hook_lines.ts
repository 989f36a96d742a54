/** Notices what the hooks of containers have printed, which is in no log. */
import { printable, printableLine } from "@/src/base/printable.ts";
import type { Container } from "./containers.ts";
import { logName } from "./log_printer.ts";

export class HookLines {
  /** The outputs of the last look, each with its task and its moment. */
  #known = new Set<string>();
  readonly #sinceMs: number;
  readonly #hasPrefix: boolean;

  /** @param sinceMs the hooks of earlier starts and stops do not count */
  constructor(sinceMs: number, hasPrefix: boolean) {
    [this.#sinceMs, this.#hasPrefix] = [sinceMs, hasPrefix];
  }

  /** The lines that no earlier call has returned. */
  take(containers: readonly Container[]): string[] {
    const before = this.#known;
    this.#known = new Set();
    return containers.flatMap((container) => {
      const { ID, HookOutput = {}, Status } = container.task ?? {};
      const prefix = this.#hasPrefix ? `${logName(container, container.index)} ->  | ` : "";
      return Object.entries(HookOutput).flatMap(([moment, text = ""]) => {
        const key = `${ID} ${moment} ${text}`;
        this.#known.add(key);
        if (before.has(key) || Date.parse(Status?.Timestamp ?? "") < this.#sinceMs) return [];
        return text.split(/\r?\n/).map((line) => printableLine(prefix) + printable(line));
      });
    });
  }
}
