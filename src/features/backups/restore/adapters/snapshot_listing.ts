/**
 * Reads the list of a restic snapshot's files once, and keeps it in memory, because the plan of a
 * restore goes through it several times.
 */
import { deflateSync, inflateSync } from "node:zlib";
import { FleetError } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { type Part, partsOf } from "../../repository/adapters/read_tags.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import type { Entry } from "@/src/features/volumes/replace/adapters/entries.ts";
import {
  below,
  bytePath,
  foldersAbove,
  isStrictlyWithin,
  isWithin,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { pacer } from "@/src/features/volumes/disks/adapters/pacer.ts";

const CHUNK_ENTRIES = 1_000;
/** The usual block size of a disk, for an estimate of the room that a file takes. */
const BLOCK_BYTES = 4_096;
/** restic prints modes in Go's format. These map its setuid, setgid and sticky bits to Unix. */
const SPECIAL_BITS = [[1 << 23, 0o4000], [1 << 22, 0o2000], [1 << 20, 0o1000]] as const;

/** A line of `restic ls --json`. The first line describes the snapshot instead. */
export interface Line {
  readonly hostname?: string;
  readonly tags?: readonly string[];
  readonly path?: string;
  readonly type: string;
  readonly size?: number;
  readonly uid: number;
  readonly gid: number;
  readonly mode?: number;
  readonly mtime: string;
  readonly ctime: string;
  readonly inode?: number;
}

/** Compressed entries, because a small machine must hold the list of a million files. */
interface Chunk {
  /** All its entries are below this folder. */
  readonly folder: string;
  readonly packed: Uint8Array;
}

function chunkOf(entries: readonly Entry[]): Chunk {
  const commonFolder = foldersAbove(entries[0]!.path).find((folder) =>
    entries.every((entry) => isWithin(entry.path, folder))
  );
  const compressed = deflateSync(JSON.stringify(entries), { level: 3 });
  // zlib's result is a view of a larger buffer, which a copy lets the runtime free.
  return { folder: commonFolder ?? "", packed: new Uint8Array(compressed) };
}

function entriesOf(chunk: Chunk): Entry[] {
  return JSON.parse(inflateSync(chunk.packed).toString());
}

/** Collects the output of `restic ls --json`, line by line. */
class ListingParser {
  readonly #fullChunks: Chunk[] = [];
  /** The entries that are not compressed yet. */
  #pending: Entry[] = [];
  #parts: Part[] = [];
  /** The folders that contain a part, deepest first. A restore creates them with these owners. */
  readonly #outerFolders: Entry[] = [];
  #firstPath: string | undefined;

  get isEmpty(): boolean {
    return this.#firstPath === undefined;
  }

  add(text: string): void {
    const line = (maybeJson(text) ?? {}) as Line;
    const { hostname, path, tags } = line;
    if (hostname !== undefined) this.#parts = partsOf({ hostname, tags });
    if (path === undefined) return;
    this.#firstPath ??= path;
    if (line.type === "dir" && this.#containsPart(path)) this.#outerFolders.unshift(entryOf(line));
    if (this.#pending.length === CHUNK_ENTRIES) {
      this.#fullChunks.push(chunkOf(this.#pending));
      this.#pending = [];
    }
    this.#pending.push(entryOf(line));
  }

  #containsPart(folder: string): boolean {
    return this.#parts.some((part) => isStrictlyWithin(part.path ?? "", folder));
  }

  /** The parts, each with its path and the folders around it. */
  locatedParts(): Part[] {
    return this.#parts.map((part) => {
      // A part without a path begins at the first entry of the snapshot.
      const { path = this.#firstPath! } = part;
      const parents = this.#outerFolders.filter((folder) =>
        isStrictlyWithin(bytePath(path), folder.path)
      );
      const located = { ...part, path };
      return parents.length > 0 ? { ...located, parents } : located;
    });
  }

  chunks(): Chunk[] {
    return [...this.#fullChunks, chunkOf(this.#pending)];
  }
}

export class SnapshotListing {
  /** The volumes and folders in the snapshot, each with its path. */
  readonly parts: readonly Part[];
  readonly #chunks: readonly Chunk[];

  private constructor(parts: readonly Part[], chunks: readonly Chunk[]) {
    this.parts = parts;
    this.#chunks = chunks;
  }

  /** @throws FleetError not-found, unavailable */
  static async open(restic: Restic, id: string, signal: AbortSignal): Promise<SnapshotListing> {
    const parser = new ListingParser();
    const onLine = (line: string): void => parser.add(line);
    await restic.command(["ls", "--no-lock", "--json", id], { signal, onLine });
    if (parser.isEmpty) throw new FleetError("not-found", `the repository has no snapshot ${id}`);
    return new SnapshotListing(parser.locatedParts(), parser.chunks());
  }

  /** Lists the entries below `tree`, with paths relative to it. */
  async list(tree: string, take: (entry: Entry) => void, signal: AbortSignal): Promise<void> {
    const top = bytePath(tree);
    const pace = pacer();
    for (const chunk of this.#chunks) {
      const overlapsTree = isWithin(chunk.folder, top) || isWithin(top, chunk.folder);
      if (!overlapsTree) continue;
      for (const entry of entriesOf(chunk)) {
        const path = below(top, entry.path);
        if (path !== undefined) take({ ...entry, path });
      }
      await pace();
      signal.throwIfAborted();
    }
  }
}

export function entryOf(line: Line): Entry {
  const { path = "", type, size = 0, mode = 0 } = line;
  const blocks = type === "dir" ? 1 : Math.ceil(size / BLOCK_BYTES);
  const entry: Entry = {
    path: bytePath(path),
    type: typeOf(type),
    size,
    bytes: BLOCK_BYTES * blocks,
    uid: line.uid,
    gid: line.gid,
    mode: unixMode(mode),
    mtime: unixTime(line.mtime),
  };
  if (type !== "file") return entry;
  // restic lists no count of hard links, and before 0.16 no inode. So files count as links of each
  // other if all these facts are equal.
  return { ...entry, inode: `${line.inode} ${size} ${line.mtime} ${line.ctime}` };
}

/** Turns an ISO time into seconds, a dot and nine digits, as in the listings of local files. */
function unixTime(isoTime: string): string {
  const seconds = Math.floor(Date.parse(isoTime) / 1_000) || 0;
  const fraction = /\.(\d+)/.exec(isoTime)?.[1] ?? "";
  return `${seconds}.${fraction.padEnd(9, "0")}`;
}

function typeOf(resticType: string): Entry["type"] {
  if (resticType === "dir") return "folder";
  return resticType === "file" ? "file" : "other";
}

function unixMode(goMode: number): number {
  let mode = goMode & 0o777;
  for (const [goBit, unixBit] of SPECIAL_BITS) {
    if (goMode & goBit) mode |= unixBit;
  }
  return mode;
}
