/**
 * Runs the scripts of a pack, one file with all chunks of a bundle. This file is part of the
 * product: `agent_loader.ts` uses it in every agent. `pack_scripts.ts` writes packs.
 *
 * Deno's own loader keeps a copy of each module's text beside V8's copy, and must read all chunks
 * at the start if their folder can be deleted later. A pack stays open instead, so a chunk takes no
 * memory before its first import.
 */

/** Ends each name and each script in a pack. */
export const SEPARATOR = "\0";
/** A script is the body of a function with these parameters, and returns its exports. */
export const PARAMETERS = { load: "fleetLoad", import: "fleetImport", meta: "fleetMeta" } as const;

type Exports = Record<string, unknown>;

/** The place of a script in the pack, in bytes. */
interface Range {
  readonly start: number;
  readonly end: number;
}

export class ScriptPack {
  readonly #url: URL;
  readonly #file: Deno.FsFile;
  readonly #ranges = new Map<string, Range>();
  /** At most one entry for each script of the pack. */
  readonly #loaded = new Map<string, Exports>();

  constructor(url: URL) {
    this.#url = url;
    this.#file = Deno.openSync(url);
    const bytes = this.#read({ start: 0, end: this.#file.statSync().size });
    const endFrom = (start: number) => bytes.indexOf(SEPARATOR.charCodeAt(0), start);
    for (let at = 0; at < bytes.length;) {
      const start = endFrom(at) + 1;
      const end = endFrom(start);
      if (end < 0) throw new Error(`${url.pathname} is cut off`);
      this.#ranges.set(new TextDecoder().decode(bytes.subarray(at, start - 1)), { start, end });
      at = end + 1;
    }
  }

  /** Returns the exports of `node:NAME` or `./NAME`. The first call for a script runs it. */
  load(specifier: string): Exports {
    if (specifier.startsWith("node:")) return process.getBuiltinModule(specifier) as Exports;
    const exports = this.#loaded.get(specifier) ?? this.#run(specifier);
    this.#loaded.set(specifier, exports);
    return exports;
  }

  close(): void {
    this.#file.close();
  }

  #run(specifier: string): Exports {
    const range = this.#ranges.get(specifier);
    if (!range) throw new Error(`${this.#url.pathname} has no script ${specifier}`);
    const url = new URL(specifier, this.#url).href;
    const script = process.getBuiltinModule("node:vm").compileFunction(
      new TextDecoder().decode(this.#read(range)),
      [PARAMETERS.load, PARAMETERS.import, PARAMETERS.meta],
      { filename: url },
    );
    return script(
      (other: string) => this.load(other),
      // As with `import()`, the importing script ends before the imported one begins.
      (other: string) => Promise.resolve().then(() => this.load(other)),
      { url, dirname: decodeURIComponent(new URL(".", url).pathname).slice(0, -1) },
    ) ?? {};
  }

  #read({ start, end }: Range): Uint8Array {
    const bytes = new Uint8Array(end - start);
    this.#file.seekSync(start, Deno.SeekMode.Start);
    for (let filled = 0; filled < bytes.length;) {
      const count = this.#file.readSync(bytes.subarray(filled));
      if (count === null) throw new Error(`${this.#url.pathname} is cut off`);
      filled += count;
    }
    return bytes;
  }
}
