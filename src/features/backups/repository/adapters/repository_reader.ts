/**
 * Runs restic's reading commands on a backup repository that may be damaged. It takes no lock, and
 * collects the bad files that restic names in its errors. It ends a run that retries a bad file,
 * because restic before 0.17 spends most of a minute on each one.
 */
import { createHash } from "node:crypto";
import { FleetError, kindOf } from "@/src/base/errors.ts";
import type { Restic } from "./restic.ts";
import {
  announcesRetry,
  type FailedLoad,
  failedLoadsIn,
  showsDamage,
  skipsFile,
  withoutFileNames,
} from "./restic_words.ts";
import { type Listed, listSnapshots } from "./snapshot_list.ts";
import { isFullId, shortResticId } from "../model/restic_ids.ts";
import type { BadFile } from "../../records/model/repository_check.ts";

/** The argument of `restic list` for each kind of file. */
const LISTS = { pack: "packs", index: "index", snapshot: "snapshots", key: "keys", lock: "locks" };

interface CommandOptions {
  readonly onLine?: (line: string) => void;
  readonly onBytes?: (bytes: Uint8Array) => void;
  readonly onError?: (line: string) => void;
  readonly output?: WritableStream<Uint8Array>;
  /** Ends restic at such a line of its output, with success. */
  readonly until?: RegExp;
  /** Ends restic at the first file that damage keeps it from restoring. */
  readonly isStrict?: boolean;
}

/** The options that a run of restic needs so that the reader can follow it and end it. */
interface Watch {
  readonly signal: AbortSignal;
  readonly onError: (line: string) => void;
}

interface WatchOptions {
  readonly onError?: CommandOptions["onError"] | undefined;
  readonly isStrict?: boolean | undefined;
  /** Aborts when the caller has seen all the output that it needs. */
  readonly done?: AbortSignal;
}

export class RepositoryReader {
  /** The bad files that restic has named, by their short ids. Their `ID` can be short too. */
  readonly bad: Map<string, BadFile>;
  /** The folder of restic's cache. */
  readonly cache: string;
  readonly signal: AbortSignal;
  /** The ids of the files that have looked corrupt at least once. */
  readonly #failedOnce = new Set<string>();
  readonly #restic: Restic;
  readonly #flags: readonly string[];

  /** `cache` replaces the node's cache, whose copies would hide damaged files. */
  constructor(
    restic: Restic,
    signal: AbortSignal,
    cache?: string,
    bad: Map<string, BadFile> = new Map(),
  ) {
    this.#restic = restic;
    this.signal = signal;
    this.cache = cache ?? restic.cache;
    this.bad = bad;
    this.#flags = cache === undefined ? ["--no-lock"] : ["--no-lock", "--cache-dir", cache];
  }

  /** A reader with another cache. Both know the same bad files. */
  withCache(cache: string): RepositoryReader {
    return new RepositoryReader(this.#restic, this.signal, cache, this.bad);
  }

  /** Remembers a bad file. The first flaw that was noted for a file stays. */
  note(file: BadFile): void {
    if (!this.bad.has(shortResticId(file.ID))) this.bad.set(shortResticId(file.ID), file);
  }

  hasBadIndex(): boolean {
    return this.bad.values().some((file) => file.Kind === "index");
  }

  /**
   * Runs a restic command.
   * @throws FleetError corrupt if restic has failed at damage; those of `Restic.command`
   */
  async command(args: readonly string[], options: CommandOptions = {}): Promise<void> {
    const { until, isStrict, ...receivers } = options;
    const done = new AbortController();
    const onLine = (line: string): void => {
      receivers.onLine?.(line);
      if (until?.test(line)) done.abort();
    };
    const start = (watch: Watch) =>
      this.#restic.command([...args, ...this.#flags], { ...receivers, ...watch, onLine });
    try {
      await this.#watched(start, { onError: receivers.onError, isStrict, done: done.signal });
    } catch (error) {
      this.signal.throwIfAborted();
      // A run that was ended at the line `until` fails too, but that is the wanted end.
      if (!done.signal.aborted) throw error;
    }
  }

  /** Like {@link command}, for a caller that expects damage. Every other failure is still thrown. */
  async attempt(
    args: readonly string[],
    options: CommandOptions = {},
  ): Promise<"done" | "damaged"> {
    try {
      await this.command(args, options);
      return "done";
    } catch (error) {
      if (kindOf(error) !== "corrupt") throw error;
      return "damaged";
    }
  }

  /** Runs a command that prints JSON. @throws FleetError as {@link command} */
  json<T>(...args: string[]): Promise<T> {
    return this.#watched((watch) => this.#restic.json<T>([...args, ...this.#flags], watch));
  }

  /** Whether a lock that cannot be read stops restic. This takes a shared lock for a moment. */
  async isStoppedByLock(): Promise<boolean> {
    try {
      await this.#watched((watch) => this.#restic.command(["cat", "config"], watch));
      return false;
    } catch (error) {
      this.signal.throwIfAborted();
      return kindOf(error) === "corrupt";
    }
  }

  /** The full ids of all files of this kind. */
  async list(kind: BadFile["Kind"]): Promise<string[]> {
    const ids: string[] = [];
    const onLine = (line: string): void => {
      if (isFullId(line)) ids.push(line);
    };
    await this.command(["list", LISTS[kind]], { onLine });
    return ids;
  }

  /** The snapshots that can be read. With `ids`, only those. */
  snapshots(ids: readonly string[] = []): Promise<Listed[]> {
    return listSnapshots(this.#restic, { args: [...this.#flags, ...ids], signal: this.signal });
  }

  /** Reads these files, and notes the bad ones. */
  async verify(kind: BadFile["Kind"], ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      const file = { Kind: kind, ID: id };
      if (!await this.isSound(file)) this.note({ ...file, Flaw: "changed" });
    }
  }

  /** Reads one file from the storage, and tells whether it is intact. */
  async isSound(file: Pick<BadFile, "Kind" | "ID">): Promise<boolean> {
    const hash = createHash("sha256");
    const output = new WritableStream<Uint8Array>({
      write(bytes) {
        hash.update(bytes);
      },
    });
    const args = ["cat", file.Kind, file.ID, "--quiet", "--no-cache"];
    if (await this.attempt(args, { output }) === "damaged") return false;
    // A pack's id is the checksum of its bytes. restic checks the other kinds of files itself.
    return file.Kind !== "pack" || hash.digest("hex") === file.ID;
  }

  /** Notes the bad files that a run of restic names, and ends the run before it retries in vain. */
  async #watched<T>(start: (watch: Watch) => Promise<T>, options: WatchOptions = {}): Promise<T> {
    const stop = new AbortController();
    // Set once any line shows damage. A failure of the run is then reported as `corrupt`.
    let isDamaged = false;
    const onError = (rawLine: string): void => {
      options.onError?.(rawLine);
      // The name of a person's file could look like one of the messages below.
      const line = withoutFileNames(rawLine);
      const loads = failedLoadsIn(line);
      for (const load of loads) this.#noteFailedLoad(load);
      const isAboutBadFile = loads.some(({ file }) => this.bad.has(shortResticId(file.ID)));
      if (isAboutBadFile || showsDamage(line)) isDamaged = true;
      if (isAboutBadFile && announcesRetry(line)) stop.abort();
      if (options.isStrict && isDamaged && skipsFile(line)) stop.abort();
    };
    const signals = [this.signal, stop.signal];
    if (options.done) signals.push(options.done);
    try {
      return await start({ signal: AbortSignal.any(signals), onError });
    } catch (error) {
      this.signal.throwIfAborted();
      throw isDamaged ? new FleetError("corrupt", "the backup repository is damaged") : error;
    }
  }

  /** Notes the file as bad if the failure proves that. */
  #noteFailedLoad({ file, cause }: FailedLoad): void {
    if (cause === "missing") this.note({ ...file, Flaw: "missing" });
    if (cause !== "corrupt") return;
    // The first failure can come from a damaged copy in the cache, which the second try bypasses.
    if (this.#failedOnce.has(file.ID)) this.note({ ...file, Flaw: "changed" });
    this.#failedOnce.add(file.ID);
  }
}
