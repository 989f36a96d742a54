/**
 * The target of a patch within one node. It can read the source's files itself, so it needs no
 * hashes: it clones a file, has the kernel copy it, or compares it with the copy that it has.
 */
import { basename, dirname } from "node:path";
import { type BytePath, bytePath } from "../../../disks/adapters/byte_paths.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";
import { BLOCK_BYTES } from "../files/blocks.ts";
import { type OpenFile, piecesOf, type Range } from "../files/open_file.ts";
import { partOf, type Root, Trees } from "../files/trees.ts";
import type { LocalPart } from "../jobs.ts";
import type { Order } from "../messages.ts";
import type { FoundEntry } from "../source/found_entry.ts";
import { type Change, OrderApplier } from "../target/apply_orders.ts";
import type { RoomGuard } from "../target/room.ts";
import { TreeEdits } from "../target/tree_edits.ts";
import { readBoth } from "./read_both.ts";

/** Each wait for the disk covers this much. */
const WRITE_BACK_BYTES = 16 * 1024 * 1024;
/** The caller has measured the room, and knows that a clone takes none. */
const ANY_ROOM: RoomGuard = { take: () => {}, check: () => Infinity };

export interface Roots {
  readonly source: Root;
  readonly target: Root;
}

/** Makes the top of a part's copy. The copy of a single file is an entry of the folder around it. */
export function ensureRoots({ from, to }: LocalPart, part: number): Roots {
  const parent = Deno.realPathSync(dirname(to));
  const path = `${part}`;
  if (Deno.statSync(from).isFile) {
    const source = { path: `${path}/${bytePath(basename(to))}`, local: from };
    return { source, target: { path, local: parent } };
  }
  const local = `${parent}/${basename(to)}`;
  Deno.mkdirSync(local, { recursive: true, mode: 0o700 });
  return { source: { path, local: from }, target: { path, local } };
}

export interface TargetPart extends Pick<LocalPart, "clones"> {
  readonly root: Root;
  /** Whether the kernel may copy. On ZFS and FUSE, that can miss the pages of a mapping. */
  readonly isOnPlainDisk: boolean;
}

export class LocalTarget {
  readonly trees: Trees;
  readonly #parts: readonly TargetPart[];
  readonly #edits: TreeEdits;
  readonly #applier: OrderApplier;
  readonly #orders: Change[] = [];

  constructor(parts: readonly TargetPart[], breathe: () => Promise<void>) {
    this.#parts = parts;
    this.trees = new Trees(parts.map(({ root }) => root));
    this.#edits = new TreeEdits(this.trees, ANY_ROOM, breathe);
    this.#applier = new OrderApplier(this.#edits, []);
  }

  /** Must end each pass. The folders get their times back, and no longer keep their disks busy. */
  forget(): void {
    this.#applier[Symbol.dispose]();
    this.trees.forget();
  }

  /** The order waits for the next {@link carryOut}. */
  queue(order: Order): void {
    this.#orders.push(order as Change);
  }

  async carryOut(): Promise<void> {
    for (const order of this.#orders.splice(0)) await this.#applier.apply(order);
  }

  /** Gives the entry's names one inode, with the content of `original`. */
  async copyFile(entry: FoundEntry, original: OpenFile): Promise<void> {
    const { names, status, facts, isProven } = entry;
    const path = names.length === 1 ? names[0]! : this.#copiedName(names);
    const { clones, isOnPlainDisk } = this.#parts[partOf(path)]!;
    // The next write through a mapping then changes the stamp.
    if (isProven) await this.#writeBack(original, status.size);
    const created = this.#edits.maybeCreateFile(path);
    const old = created || clones ? undefined : this.#maybeOpenOwn(path, names);
    using file = created ?? old ?? await this.#edits.createFile(path);
    const isCloned = clones && status.size > 0 && await file.cloneFrom(original);
    const copyNew = isOnPlainDisk ? copyInKernel : copyByReading;
    if (!isCloned) await this.#fill({ file, original }, status, old ? writeDifferences : copyNew);
    file.setFacts(facts);
    if (names.length > 1) await this.#applier.apply({ kind: "link", from: path, names });
  }

  async #writeBack(file: OpenFile, size: number): Promise<void> {
    for (const piece of piecesOf({ start: 0, end: size }, WRITE_BACK_BYTES)) {
      file.writeBack(piece);
      await this.#edits.breathe();
    }
  }

  /** One of the names that has a file in the copy already, if any has. */
  #copiedName(names: readonly BytePath[]): BytePath {
    return names.find((name) => this.trees.status(name)?.type === "file") ?? names[0]!;
  }

  /** The file at the path, unless it has a name that is not among `names`. */
  #maybeOpenOwn(path: BytePath, names: readonly BytePath[]): OpenFile | undefined {
    const status = this.trees.status(path);
    if (status?.type !== "file") return undefined;
    const ownLinks = names.filter((name) => this.trees.status(name)?.id === status.id).length;
    if (ownLinks !== status.links) return undefined;
    const { folder, name } = this.#edits.spotOf(path);
    return folder.writeFile(name);
  }

  async #fill(files: Files, { size, diskBytes }: Status, copyPiece: CopyPiece): Promise<void> {
    const { file, original } = files;
    const whole = { start: 0, end: size };
    const hasHoles = diskBytes < size;
    // Otherwise the writes give the new file its size.
    if (hasHoles || copyPiece === writeDifferences) file.truncate(size);
    for (const run of hasHoles ? original.runsIn(whole) : [{ ...whole, isHole: false }]) {
      if (run.isHole) clear(file, run);
      for (const piece of run.isHole ? [] : piecesOf(run)) {
        copyPiece(files, piece);
        await this.#edits.breathe();
      }
    }
  }
}

interface Files {
  readonly file: OpenFile;
  readonly original: OpenFile;
}

type CopyPiece = (files: Files, piece: Range) => void;

const copyInKernel: CopyPiece = ({ file, original }, piece) => file.copyFrom(original, piece);
const copyByReading: CopyPiece = ({ file, original }, piece) => file.readFrom(original, piece);

/** Only data is punched, because a disk that cannot punch gets zeros. */
function clear(file: OpenFile, range: Range): void {
  for (const run of file.runsIn(range)) {
    if (!run.isHole && run.start < run.end) file.punch(run);
  }
}

/** Writes each run of blocks that differ. The others then need no flush. */
function writeDifferences({ file, original }: Files, piece: Range): void {
  const [wanted, present] = readBoth(original, file, piece);
  if (wanted.equals(present)) return;
  const differsAt = (at: number) =>
    !wanted.subarray(at, at + BLOCK_BYTES).equals(present.subarray(at, at + BLOCK_BYTES));
  for (let at = 0; at < wanted.length; at += BLOCK_BYTES) {
    const start = at;
    while (at < wanted.length && differsAt(at)) at += BLOCK_BYTES;
    file.write(wanted.subarray(start, at), piece.start + start);
  }
}
