/**
 * Carries out the planned changes of a restore of a path, while the app may change the same
 * folders. Each file gets its name by one rename, after its predecessor is safe among the set-aside
 * files. So the app and a crash see either the old file or the new one.
 */
import { textPath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { pacer } from "@/src/features/volumes/disks/adapters/pacer.ts";
import { copyEntry, justChanged, syncFolder } from "./file_copies.ts";
import type { Change, FolderChange } from "./plan_changes.ts";

interface Options {
  /** Opens the folder for the files that are set aside. It is called only if there are any. */
  readonly openAside: () => OpenFolder;
  /** The name of a file that is still being copied. Backups skip it. */
  readonly draftName: string;
  /** Runs before the first draft in a folder, with its path below the data, such as `/a/b`. */
  readonly onDraft: (folder: string) => void;
  readonly signal: AbortSignal;
}

/** One folder among the fetched files and in the data. `names` leads to it from the top. */
interface Pair {
  readonly fetched: OpenFolder | undefined;
  readonly present: OpenFolder;
  readonly names: readonly string[];
  readonly outer?: Pair;
}

export class ChangeWriter {
  readonly #options: Options;
  readonly #pace = pacer();
  readonly #withDrafts = new WeakSet<Pair>();

  constructor(options: Options) {
    this.#options = options;
  }

  async apply(pair: Pair, changes: readonly Change[]): Promise<void> {
    for (const change of changes) {
      await this.#pace();
      this.#options.signal.throwIfAborted();
      if (change.kind === "folder") await this.#folder(pair, change);
      else if (change.kind === "put") await this.#put(pair, change.name);
      else await this.#remove(pair, change.name);
    }
  }

  async #folder(pair: Pair, { name, role, changes }: FolderChange): Promise<void> {
    const isMissing = pair.present.factsOf(name)?.type !== "folder";
    if (isMissing && role === "surplus") return;
    if (isMissing && role === "restored") await this.#remove(pair, name);
    const facts = pair.fetched?.factsOf(name);
    using fetched = pair.fetched?.open(name);
    // `ensure` fails if a link has taken the folder's place.
    using present = pair.present.ensure(name);
    const takesFacts = facts && fetched && (isMissing || role === "restored");
    if (takesFacts) present.takeFacts(facts, fetched);
    await this.apply({ fetched, present, names: [...pair.names, name], outer: pair }, changes);
    // The new entries have changed the folder's time.
    if (takesFacts) present.mtime = facts.mtime;
    if (role === "surplus") pair.present.removeIfEmpty(name);
  }

  async #put(pair: Pair, name: string): Promise<void> {
    const { present } = pair;
    const fetched = pair.fetched!;
    const { draftName, onDraft, signal } = this.#options;
    const kept = await this.#keep(pair, name);
    checkSame(present, name, kept);
    if (fetched.tryRename(name, present, name)) return;

    // The fetched files are on another disk.
    if (!this.#withDrafts.has(pair)) {
      onDraft(pair.names.map((name) => `/${textPath(name)}`).join(""));
    }
    this.#withDrafts.add(pair);
    await copyEntry({ folder: fetched, name }, { folder: present, name: draftName }, signal);
    try {
      checkSame(present, name, kept);
      if (!present.tryRename(draftName, present, name)) throw justChanged(name);
    } finally {
      present.removeFile(draftName);
    }
  }

  async #remove(pair: Pair, name: string): Promise<void> {
    checkSame(pair.present, name, await this.#keep(pair, name));
    pair.present.removeFile(name);
  }

  /** Adds the present file to the set-aside ones, if there is one. Returns its {@link stampOf}. */
  async #keep(pair: Pair, name: string): Promise<string> {
    const { present } = pair;
    const stamp = stampOf(present, name);
    if (!present.factsOf(name)) return stamp;
    using aside = this.#asideFolder(pair);
    if (present.tryHardLink(name, aside)) return stamp;
    await copyEntry({ folder: present, name }, { folder: aside, name }, this.#options.signal);
    // On another disk, nothing else orders this write before the rename that ends the original.
    await syncFolder(aside);
    return stamp;
  }

  /** A new folder gets the owner and mode of its original, so that it can come back as it was. */
  #asideFolder({ present, names, outer }: Pair): OpenFolder {
    if (!outer) return this.#options.openAside();
    using around = this.#asideFolder(outer);
    const name = names.at(-1)!;
    const isNew = !around.factsOf(name);
    const folder = around.ensure(name);
    if (isNew) folder.takeFacts(present.factsOf(".")!, present);
    return folder;
  }
}

/** Changes when the app writes to the entry, replaces it, or creates it. */
function stampOf(folder: OpenFolder, name: string): string {
  const facts = folder.factsOf(name);
  return facts ? `${facts.inode} ${facts.size} ${facts.mtime}` : "missing";
}

/** @throws FleetError conflict if the entry has changed since it was kept */
function checkSame(folder: OpenFolder, name: string, stamp: string): void {
  if (stampOf(folder, name) !== stamp) throw justChanged(name);
}
