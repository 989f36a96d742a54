/** Reads the list of a snapshot's files. */
import { FleetError } from "../../../../base/errors.ts";
import { maybeJson } from "../../../../base/parse_json.ts";
import type { Restic } from "../restic.ts";
import { partsOf } from "../snapshot_tags.ts";
import type { Part } from "../snapshot_tags.ts";
import type { Entry } from "./entries.ts";
import { below, bytePath } from "../reading/byte_paths.ts";

/** A longer list is read from the repository each time. */
const MAX_CACHED_ENTRIES = 20_000;
const BLOCK_BYTES = 4_096;
/** Go's bits for setuid, setgid and sticky, with those of Unix. */
const SPECIAL_BITS = [[1 << 23, 0o4000], [1 << 22, 0o2000], [1 << 20, 0o1000]] as const;

/** A line of `restic ls --json`. The first line describes the snapshot instead. */
interface Line {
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

export class SnapshotListing {
  /** The volumes and folders in the snapshot, each with its path. */
  parts: readonly Part[] = [];
  readonly #restic: Restic;
  readonly #id: string;
  #cached: Entry[] | undefined = [];

  private constructor(restic: Restic, id: string) {
    [this.#restic, this.#id] = [restic, id];
  }

  /** @throws FleetError not-found, unavailable */
  static async open(restic: Restic, id: string, signal: AbortSignal): Promise<SnapshotListing> {
    const listing = new SnapshotListing(restic, id);
    const folders: Entry[] = [];
    let [parts, first]: [Part[], string?] = [[]];
    await listing.#read([], signal, (line) => {
      const { hostname, path, tags } = line;
      if (hostname !== undefined) parts = partsOf({ hostname, tags });
      if (path === undefined) return;
      first ??= path;
      if (parts.some((part) => below(path, part.path ?? ""))) folders.unshift(entryOf(line));
      if ((listing.#cached?.push(entryOf(line)) ?? 0) > MAX_CACHED_ENTRIES) {
        listing.#cached = undefined;
      }
    });
    if (first === undefined) {
      throw new FleetError("not-found", `the repository has no snapshot ${id}`);
    }
    listing.parts = parts.map((part) => {
      const { path = first! } = part;
      const parents = folders.filter((folder) => below(folder.path, bytePath(path)));
      return { ...part, path, ...(parents.length > 0 && { parents }) };
    });
    return listing;
  }

  async list(folder: string, take: (entry: Entry) => void, signal: AbortSignal): Promise<void> {
    const raw = bytePath(folder);
    const each = (entry: Entry) => {
      const path = below(raw, entry.path);
      if (path !== undefined) take({ ...entry, path });
    };
    if (this.#cached) return this.#cached.forEach(each);
    await this.#read([folder], signal, (line) => line.path !== undefined && each(entryOf(line)));
  }

  async #read(
    folders: readonly string[],
    signal: AbortSignal,
    take: (line: Line) => void,
  ): Promise<void> {
    const args = ["ls", "--no-lock", "--json", "--recursive", this.#id, ...folders];
    await this.#restic.command(args, {
      signal,
      onLine: (text) => take((maybeJson(text) ?? {}) as Line),
    });
  }
}

function entryOf(
  { path = "", type, size = 0, uid, gid, mode = 0, mtime, ctime, inode }: Line,
): Entry {
  const fraction = /\.(\d+)/.exec(mtime)?.[1] ?? "";
  return {
    path: bytePath(path),
    type: type === "dir" ? "folder" : type === "file" ? type : "other",
    size,
    bytes: BLOCK_BYTES * (type === "dir" ? 1 : Math.ceil(size / BLOCK_BYTES)),
    uid,
    gid,
    mode: SPECIAL_BITS.reduce((all, [go, unix]) => mode & go ? all | unix : all, mode & 0o777),
    mtime: `${Math.floor(Date.parse(mtime) / 1_000) || 0}.${fraction.padEnd(9, "0")}`,
    // restic lists no count of links, and before 0.16 no inode.
    ...(type === "file" && { inode: `${inode} ${size} ${mtime} ${ctime}` }),
  };
}
