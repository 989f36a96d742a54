/** Sends the blocks in which one file differs from its base: a file that the target has. */
import { isWithin } from "../../../disks/adapters/byte_paths.ts";
import { BLOCK_BYTES, blocksIn, blocksOf } from "../files/blocks.ts";
import type { OpenFile, Range } from "../files/open_file.ts";
import { keyOfFacts } from "../files/status.ts";
import { partOf } from "../files/trees.ts";
import type { Row } from "./copy_index.ts";
import { type FoundEntry, recordEntry } from "./found_entry.ts";
import type { Source } from "./source.ts";

const BLOCKS_PER_BREATH = 32;

/** What the target has under one of the entry's names, or under its name before a rename. */
export function baseOf({ index }: Source, { names, status }: FoundEntry): Row | undefined {
  const firstOf = (paths: readonly string[]) =>
    paths.values().map((path) => index.get(path)).find((row) => row?.type === status.type);
  // A folder in the place of a name is removed first, with all that is in it.
  const canServe = (path: string) =>
    partOf(path) === partOf(names[0]!) && !names.some((name) => isWithin(path, name));
  return firstOf(names) ?? firstOf(index.pathsOfInode(status.inode).filter(canServe));
}

/**
 * Gives an equal base the entry's names. Returns false if the base is also another entry of the
 * data, so that this one needs an inode of its own.
 */
export function sendNames({ index, trees, send }: Source, entry: FoundEntry, base: Row): boolean {
  const names = new Set(entry.names);
  const namesOfBase = new Set(index.namesOfCopy(base.copy));
  if (namesOfBase.difference(names).values().some((name) => trees.status(name))) return false;
  if (!names.isSubsetOf(namesOfBase)) send({ kind: "link", from: base.path, names: entry.names });
  return true;
}

interface Content {
  /** The file, or a clone of it. */
  readonly file: OpenFile;
  readonly base: Row | undefined;
  /** Whether to write changed pages back before they are read, which the proof of a stamp needs. */
  readonly writesBack: boolean;
}

export async function sendFile(source: Source, entry: FoundEntry, content: Content): Promise<void> {
  const { file, base, writesBack } = content;
  const { size } = entry.status;
  const known = base ? source.index.hashesOf(base.path) : [];
  const hashes = new BigUint64Array(blocksIn(size));
  const orders = new FileOrders(source, entry, base);
  const beforeRead = writesBack ? (piece: Range) => file.writeBack(piece) : undefined;
  for (
    const { index, hash, bytes, isHole } of blocksOf(file, { start: 0, end: size }, beforeRead)
  ) {
    hashes[index] = hash;
    if (hash !== known[index]) orders.change(index * BLOCK_BYTES, bytes, isHole);
    if (index % BLOCKS_PER_BREATH === 0) await source.breathe();
  }
  const isEqual = !orders.hasBegun && base?.size === size && base.facts === keyOfFacts(entry.facts);
  if (isEqual && sendNames(source, entry, base)) {
    return recordEntry(source, entry, { copy: base.copy, hashes });
  }
  orders.end();
  recordEntry(source, entry, { hashes });
}

/** The orders for one file. They begin with its first difference, and join adjacent holes. */
class FileOrders {
  hasBegun = false;
  readonly #source: Source;
  readonly #entry: FoundEntry;
  readonly #base: Row | undefined;
  #hole: Range | undefined;

  constructor(source: Source, entry: FoundEntry, base: Row | undefined) {
    this.#source = source;
    this.#entry = entry;
    this.#base = base;
  }

  change(offset: number, bytes: Uint8Array, isHole: boolean): void {
    this.#begin();
    if (!isHole || this.#hole?.end !== offset) this.#endHole();
    if (isHole) this.#hole = { start: this.#hole?.start ?? offset, end: offset + bytes.length };
    else this.#source.send({ kind: "data", offset }, bytes);
  }

  end(): void {
    this.#begin();
    this.#endHole();
    this.#source.send({ kind: "end", facts: this.#entry.facts });
  }

  #begin(): void {
    if (this.hasBegun) return;
    this.hasBegun = true;
    const { names, status: { size } } = this.#entry;
    const base = this.#base && { path: this.#base.path, size: this.#base.size };
    this.#source.send({ kind: "begin", names, size, ...(base && { base }) });
  }

  #endHole(): void {
    if (this.#hole) this.#source.send({ kind: "hole", ...this.#hole });
    this.#hole = undefined;
  }
}
