/**
 * The changes that the target makes to its trees. None of them writes into an inode that another
 * tree has too. A folder has its old time again once the trees have closed it.
 */
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, textPath } from "../../../disks/adapters/byte_paths.ts";
import type { Folder } from "../files/folder.ts";
import { type OpenFile, piecesOf, type Range } from "../files/open_file.ts";
import type { Facts } from "../files/status.ts";
import { partOf, type Spot, type Trees } from "../files/trees.ts";
import { ENTRY_BYTES, type RoomGuard } from "./room.ts";

/** An entry that an order counts on is not there. So the source's index is wrong about the tree. */
export class DamagedTree extends FleetError {
  constructor(local: BytePath) {
    super("unavailable", `another program has changed ${textPath(local)}; the next copy mends it`);
  }
}

export class TreeEdits {
  readonly trees: Trees;
  readonly room: RoomGuard;
  readonly breathe: () => Promise<void>;

  constructor(trees: Trees, room: RoomGuard, breathe: () => Promise<void>) {
    this.trees = trees;
    this.room = room;
    this.breathe = breathe;
  }

  spotOf(path: BytePath): Spot {
    const spot = this.trees.spotOf(path);
    if (!spot) throw new DamagedTree(this.trees.localOf(path));
    return spot;
  }

  /** Removes an entry, if there is one, with all below it. */
  async remove(path: BytePath): Promise<void> {
    if (this.trees.isRoot(path)) throw new FleetError("invalid", "a tree's top must be a folder");
    const status = this.trees.status(path);
    if (!status) return;
    for (const name of status.type === "folder" ? this.trees.namesIn(path) : []) {
      await this.remove(`${path}/${name}`);
    }
    const { folder, name } = this.spotOf(path);
    folder.keepTime();
    folder.remove(name, status);
    await this.breathe();
  }

  /** Puts a new entry in the place of whatever is there. */
  async replace<T>(path: BytePath, create: (folder: Folder, name: BytePath) => T): Promise<T> {
    await this.remove(path);
    return this.#create(path, create);
  }

  #create<T>(path: BytePath, create: (folder: Folder, name: BytePath) => T): T {
    this.room.take(partOf(path), ENTRY_BYTES);
    const { folder, name } = this.spotOf(path);
    folder.keepTime();
    return create(folder, name);
  }

  /** Makes the entry a folder, and keeps what is in one. */
  async ensureFolder(path: BytePath): Promise<void> {
    if (this.trees.status(path)?.type === "folder") return;
    await this.replace(path, (folder, name) => folder.createFolder(name));
  }

  /** Puts an empty file in the place of whatever is there. */
  async createFile(path: BytePath): Promise<OpenFile> {
    await this.remove(path);
    const file = this.maybeCreateFile(path);
    if (!file) throw new DamagedTree(this.trees.localOf(path));
    return file;
  }

  /** Undefined if the name is taken. That spares a new file the search for an old one. */
  maybeCreateFile(path: BytePath): OpenFile | undefined {
    if (this.trees.isRoot(path)) return undefined;
    return this.#create(path, (folder, name) => folder.maybeCreateFile(name));
  }

  setFacts(path: BytePath, facts: Facts): void {
    const { folder, name } = this.spotOf(path);
    folder.setFacts(name, facts);
  }

  /**
   * Makes `path` another name of an entry that is no folder, or else a copy of it. Returns whether
   * it is the same inode.
   * @param from must not belong to these trees' own open folders
   */
  async link(from: Spot, path: BytePath): Promise<boolean> {
    if (from.folder.status(from.name)?.id === this.trees.status(path)?.id) return true;
    if (await this.replace(path, (to, name) => from.folder.link(from.name, to, name))) return true;
    await this.copy(from, path);
    return false;
  }

  /** Makes `path` a copy of an entry that is no folder, with an inode of its own. */
  async copy({ folder, name }: Spot, path: BytePath): Promise<void> {
    const status = folder.status(name)!;
    const facts = folder.facts(name, status);
    using original = folder.readFile(name);
    if (original) {
      this.room.check(partOf(path), Math.min(status.size, status.diskBytes));
      using file = await this.createFile(path);
      file.truncate(status.size);
      await this.copyData(original, { file, path }, { start: 0, end: status.size });
    } else {
      await this.replace(path, (to, name) => to.create(name, facts));
    }
    this.setFacts(path, facts);
  }

  /** Copies the data in a range, and leaves the file as it is where the original has holes. */
  async copyData(
    original: OpenFile,
    { file, path }: { readonly file: OpenFile; readonly path: BytePath },
    range: Range,
    onHole?: (hole: Range) => void,
  ): Promise<void> {
    for (const run of original.runsIn(range)) {
      if (run.isHole) onHole?.(run);
      for (const piece of run.isHole ? [] : piecesOf(run)) {
        this.room.take(partOf(path), piece.end - piece.start);
        file.copyFrom(original, piece);
        await this.breathe();
      }
    }
  }
}

/** The helper of an agent that has died can still be at work for a moment. */
export function lockDirectory(directory: string): Disposable {
  const folder = Deno.openSync(directory);
  if (folder.tryLockSync(true)) return folder;
  folder.close();
  throw new FleetError("unavailable", `an earlier copy still writes to ${directory}: try again`);
}
