/** Carries out the orders that change the trees `next`, and notes each change in its lag first. */
import { FleetError } from "@/src/base/errors.ts";
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import type { Range } from "../files/open_file.ts";
import type { Facts } from "../files/status.ts";
import { partOf, Trees } from "../files/trees.ts";
import { MIN_BUSY_BYTES, type Order, type OrderOf } from "../messages.ts";
import { IncomingFile } from "./incoming_file.ts";
import type { Difference, Lag } from "./lag.ts";
import { DamagedTree, type TreeEdits } from "./tree_edits.ts";

export type Change = Exclude<Order, OrderOf<"describe" | "room" | "sync" | "finish">>;

const MAX_BUSY = 10_000;
const NO_BYTES = new Uint8Array();

export class OrderApplier {
  /** The large files of which the orders have changed a part. */
  readonly busy = new Set<BytePath>();
  readonly #edits: TreeEdits;
  readonly #lags: readonly Lag[];
  /** The same trees with open folders of their own, for the other end of a hard link. */
  readonly #origins: Trees;
  #file: IncomingFile | undefined;

  /** @param lags for each part, or none if the trees have no older ones that must catch up */
  constructor(edits: TreeEdits, lags: readonly Lag[]) {
    this.#edits = edits;
    this.#lags = lags;
    this.#origins = new Trees(edits.trees.roots);
  }

  [Symbol.dispose](): void {
    // A file that was not finished is as no range says.
    if (this.#file) this.#note(this.#file.path, "entry");
    this.#file?.[Symbol.dispose]();
    this.#origins.forget();
  }

  async apply(order: Change, bytes: Uint8Array<ArrayBuffer> = NO_BYTES): Promise<void> {
    const edits = this.#edits;
    switch (order.kind) {
      case "folder":
        this.#note(order.path, "entry");
        await edits.ensureFolder(order.path);
        return edits.setFacts(order.path, order.facts);
      case "remove":
        this.#noteReplaced([order.path]);
        return await edits.remove(order.path);
      case "link":
        this.#noteReplaced([order.from, ...order.names]);
        return await this.#link(order.from, order.names);
      case "special":
        this.#noteReplaced(order.names);
        await edits.replace(order.names[0]!, (folder, name) => folder.create(name, order.facts));
        edits.setFacts(order.names[0]!, order.facts);
        return await this.#link(order.names[0]!, order.names);
      case "begin":
        return await this.#begin(order);
      case "data":
        return await this.#change({ start: order.offset, end: order.offset + bytes.length }, bytes);
      case "hole":
        return await this.#change({ start: order.start, end: order.end });
      case "end":
        return await this.#end(order.facts);
    }
  }

  async #begin(order: OrderOf<"begin">): Promise<void> {
    if (isOwnBase(order)) this.#note(order.names[0]!, []);
    else this.#noteReplaced(order.names);
    this.#file = await IncomingFile.begin(this.#edits, order);
  }

  async #change(range: Range, bytes?: Uint8Array<ArrayBuffer>): Promise<void> {
    const file = this.#openFile();
    this.#note(file.path, [range]);
    await file.change(range, bytes);
  }

  async #end(facts: Facts): Promise<void> {
    const file = this.#openFile();
    const { path, order, changedBytes } = file;
    await file.finish(facts);
    await this.#link(path, order.names);
    // The other tree keeps a file of its own only where that will spare it work.
    const isPatched = isOwnBase(order) && changedBytes <= order.size / 2 &&
      (file.isInPlace || changedBytes > 0);
    if (!isPatched) this.#note(path, "entry");
    if (isPatched && order.size >= MIN_BUSY_BYTES && this.busy.size < MAX_BUSY) this.busy.add(path);
    this.#file = undefined;
    file[Symbol.dispose]();
  }

  async #link(from: BytePath, names: readonly BytePath[]): Promise<void> {
    for (const name of names.filter((name) => name !== from)) {
      this.#origins.forget();
      const spot = this.#origins.spotOf(from);
      const type = spot?.folder.status(spot.name)?.type ?? "folder";
      if (type === "folder") throw new DamagedTree(this.#origins.localOf(from));
      await this.#edits.link(spot!, name);
    }
  }

  #openFile(): IncomingFile {
    if (this.#file) return this.#file;
    throw new FleetError("invalid", "the other node has sent a file's data before its name");
  }

  #noteReplaced(paths: readonly BytePath[]): void {
    for (const path of paths) {
      this.#note(path, this.#edits.trees.status(path)?.type === "folder" ? "tree" : "entry");
    }
  }

  #note(path: BytePath, difference: Difference): void {
    const part = partOf(path);
    this.#lags[part]?.note(path.slice(`${part}`.length), difference);
  }
}

/** Whether the file has one name, and builds on what was there. */
const isOwnBase = ({ names, base }: OrderOf<"begin">): boolean =>
  names.length === 1 && base?.path === names[0];
