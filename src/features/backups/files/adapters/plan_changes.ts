/**
 * Compares fetched files with the present ones, and decides what a restore of a path changes. It
 * changes nothing itself, so every refusal comes before the first write. Names and paths have one
 * character for each byte.
 */
import { FleetError } from "@/src/base/errors.ts";
import { textPath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { isDataEntry } from "@/src/features/volumes/disks/adapters/folders.ts";
import type { EntryFacts, OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { pacer } from "@/src/features/volumes/disks/adapters/pacer.ts";
import { SQLITE_ENDINGS } from "../backup_files.model.ts";
import {
  isDatabaseFile,
  isDatabaseFolder,
  isSettingsFile,
  type OpenForWriting,
  withoutLogEnding,
} from "./databases.ts";
import { haveSameBytes } from "./file_copies.ts";

/** Each open folder holds three descriptors. */
const MAX_DEPTH = 128;
/** The kernel's limit for the name of a file. */
const MAX_NAME_BYTES = 255;

/** What happens to one name in a folder. */
export type Change =
  /** The fetched file or link takes the name. A present one is set aside. */
  | { readonly kind: "put"; readonly name: string }
  /** The present file is set aside, because it would damage a restored database. */
  | { readonly kind: "remove"; readonly name: string }
  | FolderChange;

export interface FolderChange {
  readonly kind: "folder";
  readonly name: string;
  /**
   * A `restored` folder gets the backup's owner, mode and time. A folder `above` the path gets them
   * only if it is missing. A `surplus` folder of a database goes once it is empty.
   */
  readonly role: "restored" | "above" | "surplus";
  readonly changes: readonly Change[];
}

interface Options {
  readonly stack: string;
  /** Whether a running container can write to the data. */
  readonly isInUse: boolean;
  /** False if the source has no times of its own. The present folders then stay as they are. */
  readonly hasTimes: boolean;
  /** Whether the fetched folders lack files that belong to them. */
  readonly isPartial: boolean;
  readonly openFiles: OpenForWriting;
  /** The paths in the data, such as `a/b.txt`, that running containers mount for writing. */
  readonly mounted: readonly string[];
  /** The paths in the data, such as `/wiki`, that stay as they are. */
  readonly spared: readonly string[];
  readonly signal: AbortSignal;
}

/** One folder on both sides. A side is undefined if it lacks the folder. */
interface Pair {
  readonly fetched: OpenFolder | undefined;
  readonly present: OpenFolder | undefined;
  /** The names from the top of the data to this folder. */
  readonly names: readonly string[];
  /** Whether the folder is a database's, and whether the restore covers all of that database. */
  readonly database: "none" | "part" | "whole";
}

const shown = ({ names }: Pair, name: string): string => textPath([...names, name].join("/"));

export class ChangePlanner {
  readonly counts = { Added: 0, Replaced: 0, Unchanged: 0, Removed: 0, Skipped: 0 };
  /** The sizes of the files that go in, and of those that are set aside. */
  readonly bytes = { fetched: 0, present: 0 };
  readonly #options: Options;
  readonly #pace = pacer();

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * The changes in the top folder of the data.
   * @param path the names from there to the file or folder to restore; empty for all of it
   * @throws FleetError conflict, invalid
   */
  plan(fetched: OpenFolder, present: OpenFolder, path: readonly string[]): Promise<Change[]> {
    return this.#descend({ fetched, present, names: [], database: "none" }, path);
  }

  /** Follows `path` down to the entry to restore. */
  async #descend(pair: Pair, [name, ...rest]: readonly string[]): Promise<Change[]> {
    if (name === undefined) return await this.#wholeFolder(pair);
    await this.#refusePartOfDatabase(pair, name, rest);
    const here: Pair = isDatabaseFolder(pair.present) ? { ...pair, database: "part" } : pair;
    if (rest.length === 0) {
      if (!pair.fetched?.factsOf(name)) {
        throw new FleetError("not-found", `the backup has no ${shown(pair, name)}`);
      }
      return await this.#entries(here, [name]);
    }
    const type = pair.present?.factsOf(name)?.type ?? "folder";
    if (type !== "folder") {
      const what = type === "link" ? "a link now, which a restore never follows" : "no folder now";
      throw new FleetError("conflict", `${shown(pair, name)} is ${what}: add --to FOLDER`);
    }
    const changes = await this.#inside(here, name, (inner) => this.#descend(inner, rest));
    return [{ kind: "folder", name, role: "above", changes }];
  }

  /** Old files among a database's newer ones damage it, also while it is stopped. */
  async #refusePartOfDatabase(pair: Pair, name: string, rest: readonly string[]): Promise<void> {
    const refusal = (whole: string) => {
      const path = shown(pair, [name, ...rest].join("/"));
      return new FleetError(
        "conflict",
        `${path} belongs to a database, which only comes back whole: add --to FOLDER, or run fleet compose -p ${this.#options.stack} stop and restore ${whole}`,
      );
    };
    if (isDatabaseFolder(pair.present) && !isSettingsFile(rest.at(-1) ?? name)) {
      const folder = textPath(pair.names.join("/"));
      throw refusal(folder === "" ? "the whole volume or folder" : `the folder ${folder}`);
    }
    const main = withoutLogEnding(name);
    if (main !== name && await isDatabaseFile(pair.present, main)) throw refusal(shown(pair, main));
  }

  async #inside(
    pair: Pair,
    name: string,
    plan: (inner: Pair) => Promise<Change[]>,
  ): Promise<Change[]> {
    if (pair.names.length === MAX_DEPTH) {
      const text = `the path has folders more than ${MAX_DEPTH} deep: add --to FOLDER`;
      throw new FleetError("invalid", text);
    }
    using fetched = pair.fetched?.open(name);
    using present = pair.present?.open(name);
    return await plan({ ...pair, fetched, present, names: [...pair.names, name] });
  }

  async #wholeFolder(outer: Pair): Promise<Change[]> {
    const { fetched, present } = outer;
    // PostgreSQL marks its inner folders too, but they are only a part of the database.
    const isOutside = outer.database === "none";
    const isTop = isOutside && !this.#options.isPartial && isDatabaseFolder(fetched);
    const isPart = isOutside && !isTop && [present, fetched].some(isDatabaseFolder);
    const pair: Pair = isTop || isPart ? { ...outer, database: isTop ? "whole" : "part" } : outer;
    const surplus = pair.database === "whole" ? present?.names() ?? [] : [];
    return await this.#entries(pair, [...fetched?.names() ?? [], ...surplus].filter(isDataEntry));
  }

  /** Plans these entries of a folder, and SQLite's files beside each database among them. */
  async #entries(pair: Pair, names: readonly string[]): Promise<Change[]> {
    const changes: Change[] = [];
    const pending = new Set(names);
    // The loop also visits the names that it adds.
    for (const name of pending) {
      await this.#pace();
      this.#options.signal.throwIfAborted();
      const logs = SQLITE_ENDINGS.map((ending) => name + ending)
        .filter((log) => log.length <= MAX_NAME_BYTES)
        .filter((log) => pair.present?.factsOf(log) || pair.fetched?.factsOf(log));
      if (logs.length > 0 && await isDatabaseFile(pair.fetched, name)) {
        for (const log of logs) pending.add(log);
      }
      const change = await this.#entry(pair, name);
      if (change) changes.push(change);
    }
    return changes;
  }

  async #entry(pair: Pair, name: string): Promise<Change | undefined> {
    if (this.#options.spared.includes(`/${shown(pair, name)}`)) return undefined;
    const fetched = pair.fetched?.factsOf(name);
    const present = pair.present?.factsOf(name);
    if (!fetched) return present && await this.#surplus(pair, name, present);
    if (fetched.type === "other") {
      this.counts.Skipped++;
      return undefined;
    }
    if (present?.type === "other" || (present?.type === "folder" && fetched.type !== "folder")) {
      const what = present.type === "folder" ? "a folder" : "a device, socket or pipe";
      const text = `${shown(pair, name)} is ${what} now: move it away, or add --to FOLDER`;
      throw new FleetError("conflict", text);
    }
    if (fetched.type === "folder") {
      if (present && present.type !== "folder") await this.#count(pair, name, "Replaced", present);
      const changes = await this.#inside(pair, name, (inner) => this.#wholeFolder(inner));
      const keepsFacts = present?.type === "folder" && !this.#options.hasTimes;
      return { kind: "folder", name, role: keepsFacts ? "above" : "restored", changes };
    }
    if (present && await this.#isUnchanged(pair, name, fetched, present)) {
      this.counts.Unchanged++;
      return undefined;
    }
    await this.#count(pair, name, present ? "Replaced" : "Added", present);
    this.bytes.fetched += roomOf(pair.fetched, name, fetched);
    return { kind: "put", name };
  }

  /** Plans an entry of a database that the backup lacks. */
  async #surplus(pair: Pair, name: string, present: EntryFacts): Promise<Change | undefined> {
    if (present.type === "other") return undefined;
    if (present.type === "folder") {
      const changes = await this.#inside(pair, name, (inner) => this.#wholeFolder(inner));
      return { kind: "folder", name, role: "surplus", changes };
    }
    await this.#count(pair, name, "Removed", present);
    return { kind: "remove", name };
  }

  async #isUnchanged(pair: Pair, name: string, a: EntryFacts, b: EntryFacts): Promise<boolean> {
    if (a.type !== b.type || a.size !== b.size || a.uid !== b.uid || a.gid !== b.gid) return false;
    if (a.type === "link") return pair.fetched!.readLink(name) === pair.present!.readLink(name);
    if (a.mode !== b.mode || (this.#options.hasTimes && a.mtime !== b.mtime)) return false;
    const fetched = { folder: pair.fetched!, name };
    const present = { folder: pair.present!, name };
    return await haveSameBytes(fetched, present, a.size, this.#options.signal);
  }

  /** Counts a change, unless it would damage the work of a running program. */
  async #count(
    pair: Pair,
    name: string,
    outcome: "Added" | "Replaced" | "Removed",
    present: EntryFacts | undefined,
  ): Promise<void> {
    const { stack, isInUse, isPartial, openFiles, mounted } = this.#options;
    if (isPartial && await isPieceOfDatabase(pair, name)) {
      const text = `${shown(pair, name)} is only a part of a database: add --to FOLDER`;
      throw new FleetError("conflict", text);
    }
    // A mount stays with the old file, so the container's later writes would be lost.
    if (present?.type === "file" && mounted.includes(shown(pair, name))) {
      throw inUse(`a running container mounts the file ${shown(pair, name)}`, stack);
    }
    if (isInUse && await this.#isOfDatabase(pair, name)) {
      throw inUse(`${shown(pair, name)} belongs to a database, and the app is running`, stack);
    }
    if (pair.present && await openFiles.has(pair.present, name)) {
      throw inUse(`a program has ${shown(pair, name)} open for writing`, stack);
    }
    this.counts[outcome]++;
    this.bytes.present += present ? roomOf(pair.present, name, present) : 0;
  }

  async #isOfDatabase({ database, fetched, present }: Pair, name: string): Promise<boolean> {
    return database !== "none" || await isDatabaseFile(fetched, name) ||
      await isDatabaseFile(present, name);
  }
}

/** Whether the file lies in a database's folder, or is a log whose database was not fetched. */
async function isPieceOfDatabase(pair: Pair, name: string): Promise<boolean> {
  if (pair.database !== "none") return !isSettingsFile(name);
  const main = withoutLogEnding(name);
  return !pair.fetched?.factsOf(main) && await isDatabaseFile(pair.present, main);
}

const inUse = (reason: string, stack: string): FleetError =>
  new FleetError(
    "conflict",
    `${reason}: add --to FOLDER, run fleet compose -p ${stack} stop first, or take the whole app back with fleet stack restore ${stack}`,
  );

/** A copy keeps the holes of a file. */
function roomOf(folder: OpenFolder | undefined, name: string, facts: EntryFacts): number {
  if (!folder || facts.type !== "file") return facts.size;
  using file = folder.openFile(name);
  return Math.min(facts.size, 512 * Deno.statSync(file.handle).blocks!);
}
