/**
 * Reads the list of a restic snapshot's files once, and keeps it in memory, because the plan of a
 * restore goes through it several times.
 */
import { deflateSync, inflateSync } from "node:zlib";
import { FleetError } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { type ExactBytes, exactBytesOf } from "../../repository/adapters/exact_bytes.ts";
import { exactPaths, hasLostBytes } from "../../repository/adapters/exact_paths.ts";
import { entryOf, type Line } from "./listed_entry.ts";
import { findSparseFiles, type SparseFiles } from "./sparse_files.ts";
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

/** An entry as the chunks hold it. */
interface HeldEntry extends Entry {
  /** Set if JSON has lost bytes of the path: its index in the list of such paths. */
  readonly unclear?: number;
}

/** What restic's list does not tell. */
interface Additions {
  /** The bytes of the unclear paths. */
  readonly exactPaths: readonly string[];
  readonly exactBytes: ExactBytes;
  readonly sparseFiles: SparseFiles;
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

function entriesOf(chunk: Chunk): HeldEntry[] {
  return JSON.parse(inflateSync(chunk.packed).toString());
}

/** Collects the output of `restic ls --json`, line by line. */
class ListingParser {
  readonly unclearPaths: string[] = [];
  largestBytes = 0;
  tags: Line["tags"];
  readonly #fullChunks: Chunk[] = [];
  /** The entries that are not compressed yet. */
  #pending: HeldEntry[] = [];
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
    if (hostname !== undefined) {
      this.#parts = partsOf({ hostname, tags });
      this.tags = tags;
    }
    if (path === undefined) return;
    this.#firstPath ??= path;
    if (line.type === "dir" && this.#containsPart(path)) this.#outerFolders.unshift(entryOf(line));
    if (this.#pending.length === CHUNK_ENTRIES) {
      this.#fullChunks.push(chunkOf(this.#pending));
      this.#pending = [];
    }
    const entry = entryOf(line);
    this.largestBytes = Math.max(this.largestBytes, entry.size);
    if (hasLostBytes(path)) {
      this.#pending.push({ ...entry, unclear: this.unclearPaths.length });
      this.unclearPaths.push(path);
    } else {
      this.#pending.push(entry);
    }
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
  readonly sparseFiles: SparseFiles;
  readonly exactBytes: ExactBytes;
  readonly #chunks: readonly Chunk[];
  readonly #exactPaths: readonly string[];

  private constructor(parser: ListingParser, { exactPaths, exactBytes, sparseFiles }: Additions) {
    this.parts = parser.locatedParts();
    this.sparseFiles = sparseFiles;
    this.exactBytes = exactBytes;
    this.#chunks = parser.chunks();
    this.#exactPaths = exactPaths;
  }

  /** @throws FleetError not-found, unavailable */
  static async open(restic: Restic, id: string, signal: AbortSignal): Promise<SnapshotListing> {
    const parser = new ListingParser();
    const onLine = (line: string): void => parser.add(line);
    const args = ["ls", "--no-lock", id];
    await restic.command([...args, "--json"], { signal, onLine });
    if (parser.isEmpty) throw new FleetError("not-found", `the repository has no snapshot ${id}`);
    return new SnapshotListing(parser, {
      exactPaths: await exactPaths(restic, args, parser.unclearPaths, signal),
      exactBytes: await exactBytesOf(parser.tags),
      sparseFiles: await findSparseFiles(restic, {
        snapshot: id,
        largestBytes: parser.largestBytes,
      }, signal),
    });
  }

  /** Lists the entries below `tree`, with paths relative to it. */
  async list(tree: string, take: (entry: Entry) => void, signal: AbortSignal): Promise<void> {
    const top = bytePath(tree);
    const pace = pacer();
    for (const chunk of this.#chunks) {
      const overlapsTree = isWithin(chunk.folder, top) || isWithin(top, chunk.folder);
      if (!overlapsTree) continue;
      for (const entry of entriesOf(chunk)) {
        const { unclear } = entry;
        const exact = unclear === undefined ? entry.path : this.#exactPaths[unclear]!;
        const path = below(top, exact);
        const bytes = entry.bytes - (this.sparseFiles.get(exact)?.holeBytes ?? 0);
        if (path !== undefined) take({ ...entry, path, bytes });
      }
      await pace();
      signal.throwIfAborted();
    }
  }
}
