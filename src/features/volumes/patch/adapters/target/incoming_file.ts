/**
 * One file while its orders arrive. It is patched in place only if no other name leads to its inode.
 * Otherwise it gets a new inode, into which the unchanged parts of its base are copied.
 */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import type { OpenFile, Range } from "../files/open_file.ts";
import type { Facts } from "../files/status.ts";
import { partOf } from "../files/trees.ts";
import type { OrderOf } from "../messages.ts";
import { DamagedTree, type TreeEdits } from "./tree_edits.ts";

export class IncomingFile {
  readonly order: OrderOf<"begin">;
  /** The name under which it is written. */
  readonly path: BytePath;
  readonly isInPlace: boolean;
  /** How many of its bytes the orders have changed. */
  changedBytes = 0;
  readonly #edits: TreeEdits;
  readonly #file: OpenFile;
  /** Only for a new inode. */
  readonly #base: OpenFile | undefined;
  #doneUpTo = 0;
  #writtenUpTo = 0;

  private constructor(
    edits: TreeEdits,
    order: OrderOf<"begin">,
    opened: { path: BytePath; file: OpenFile; base?: OpenFile | undefined; isInPlace: boolean },
  ) {
    this.#edits = edits;
    this.order = order;
    this.path = opened.path;
    this.isInPlace = opened.isInPlace;
    this.#file = opened.file;
    this.#base = opened.base;
    if (order.base) this.#file.truncate(order.size);
  }

  /** @throws DamagedTree if the base is not as the source knows it */
  static async begin(edits: TreeEdits, order: OrderOf<"begin">): Promise<IncomingFile> {
    const { names, base } = order;
    const path = names[0]!;
    if (!base) {
      return new IncomingFile(edits, order, {
        path,
        file: edits.maybeCreateFile(path) ?? await edits.createFile(path),
        isInPlace: false,
      });
    }
    const status = edits.trees.status(base.path);
    if (status?.type !== "file" || status.size !== base.size) {
      throw new DamagedTree(edits.trees.localOf(base.path));
    }
    const ownLinks = names.filter((name) => edits.trees.status(name)?.id === status.id).length;
    const { folder, name } = edits.spotOf(base.path);
    if (names.includes(base.path) && ownLinks === status.links) {
      const file = folder.writeFile(name);
      return new IncomingFile(edits, order, { path: base.path, file, isInPlace: true });
    }
    edits.room.check(partOf(path), Math.min(order.size, status.diskBytes));
    const original = folder.readFile(name);
    const file = await edits.createFile(path);
    return new IncomingFile(edits, order, { path, file, base: original, isInPlace: false });
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
    this.#base?.[Symbol.dispose]();
  }

  /** Writes the bytes, or without them a hole. */
  async change(range: Range, bytes?: Uint8Array<ArrayBuffer>): Promise<void> {
    await this.#fillUpTo(range.start);
    if (bytes) {
      this.#edits.room.take(partOf(this.path), bytes.length);
      this.#file.write(bytes, range.start);
      this.#writtenUpTo = range.end;
    } else if (this.isInPlace) {
      this.#file.punch(range);
    }
    this.#doneUpTo = range.end;
    this.changedBytes += range.end - range.start;
  }

  async finish(facts: Facts): Promise<void> {
    const { base, size } = this.order;
    await this.#fillUpTo(size);
    // A new file has its size from its last write, unless it ends with a hole.
    if (!base && this.#writtenUpTo !== size) this.#file.truncate(size);
    this.#file.setFacts(facts);
  }

  async #fillUpTo(end: number): Promise<void> {
    if (!this.#base) return;
    const to = { file: this.#file, path: this.path };
    await this.#edits.copyData(this.#base, to, { start: this.#doneUpTo, end });
  }
}
