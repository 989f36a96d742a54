/**
 * Keeps the files of a running program usable after an installer has replaced or deleted them. The
 * kernel keeps an open file, so the process holds the bundle's archive open, as it does its runtime.
 */
import { Buffer } from "node:buffer";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, sep } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { FleetError, messageOf, withCause } from "../../base/errors.ts";

/** A bundle has all its other files once more in this one. */
const ARCHIVE = "files.json.gz";

/** The files by their paths in the bundle, with one character for each byte. */
type Files = Record<string, string>;

/** Adds the archive to a finished bundle. */
export function writeArchive(folder: string): void {
  const files: Files = {};
  for (const path of readdirSync(folder, { recursive: true, encoding: "utf8" }).sort()) {
    if (!statSync(`${folder}/${path}`).isFile()) continue;
    files[path.replaceAll(sep, "/")] = readFileSync(`${folder}/${path}`, "latin1");
  }
  writeFileSync(`${folder}/${ARCHIVE}`, gzipSync(JSON.stringify(files)));
}

function identityOf(path: string): string | undefined {
  const facts = statSync(path, { bigint: true, throwIfNoEntry: false });
  return facts && `${facts.dev} ${facts.ino}`;
}

export class HeldRuntime {
  readonly #path = Deno.execPath();
  readonly #identity = identityOf(this.#path);

  /** A path that starts the executable of this process. */
  path(): string {
    if (identityOf(this.#path) === this.#identity) return this.#path;
    return `/proc/${Deno.readLinkSync("/proc/self")}/exe`;
  }
}

export class HeldBundle {
  readonly #installed: string;
  readonly #spare: string;
  readonly #archive: Deno.FsFile;
  readonly #identity: string | undefined;
  #isUnpacked = false;

  /** @param spare gets the files when `installed` has lost them; an earlier content is removed */
  constructor(installed: string, spare: string) {
    this.#installed = installed;
    this.#spare = spare;
    this.#archive = Deno.openSync(`${installed}/${ARCHIVE}`);
    this.#identity = identityOf(`${installed}/${ARCHIVE}`);
    rmSync(spare, { recursive: true, force: true });
  }

  /**
   * A folder with the files that `installed` had at the start.
   * @throws FleetError unavailable
   */
  folder(): string {
    if (this.#isUnpacked) return this.#spare;
    if (identityOf(`${this.#installed}/${ARCHIVE}`) === this.#identity) return this.#installed;
    try {
      this.#unpack();
    } catch (error) {
      const cause = `its program was replaced, and it cannot keep a copy (${messageOf(error)})`;
      throw new FleetError("unavailable", withCause("restart this node's agent", cause));
    }
    this.#isUnpacked = true;
    return this.#spare;
  }

  #unpack(): void {
    const packed = Buffer.alloc(this.#archive.statSync().size);
    this.#archive.seekSync(0, Deno.SeekMode.Start);
    for (let filled = 0; filled < packed.length;) {
      filled += this.#archive.readSync(packed.subarray(filled)) ?? packed.length;
    }
    const files: Files = JSON.parse(gunzipSync(packed).toString());
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(`${this.#spare}/${path}`), { recursive: true, mode: 0o700 });
      writeFileSync(`${this.#spare}/${path}`, content, { encoding: "latin1", mode: 0o600 });
    }
  }

  [Symbol.dispose](): void {
    this.#archive.close();
  }
}
