import { type StateFiles, stateFiles } from "./data_directory.ts";

const FILES = {
  terms: "lease",
  renewal: "lease-renewal",
  duties: "witness",
  shutdown: "shutdown",
  boot: "boot",
} as const;
type LeaseRecord = keyof typeof FILES;

/**
 * A node's lease, its duties as a witness and its last shutdown, in the data directory. Each file begins with the
 * node's id, so a machine that joins again ignores its old files.
 */
export class LeaseFiles {
  readonly #folder: string;
  readonly #files: StateFiles;
  readonly #head: string;

  constructor(folder: string, nodeId: string) {
    this.#head = `${nodeId}\n`;
    this.#folder = folder;
    this.#files = stateFiles(folder);
  }

  read(record: LeaseRecord): string | undefined {
    const text = this.#files.read(FILES[record]);
    if (text?.startsWith(this.#head)) return text.slice(this.#head.length);
    // A damaged file must not look like no lease, so its reader gets the text and fails on it.
    return record === "renewal" || /^[\w-]+\n/.test(text ?? "") ? undefined : text;
  }

  write(record: LeaseRecord, text: string | undefined): void {
    if (text === undefined) return this.#files.remove(FILES[record]);
    if (record !== "renewal") return this.#files.write(FILES[record], this.#head + text);
    // A sync would stall the agent on a busy disk, and a reboot ends the lease anyway.
    const path = `${this.#folder}/${FILES[record]}`;
    Deno.writeTextFileSync(`${path}.new`, this.#head + text, { mode: 0o600 });
    Deno.renameSync(`${path}.new`, path);
  }

  removeAll(): void {
    for (const name of Object.values(FILES)) this.#files.remove(name);
  }
}
