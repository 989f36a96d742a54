/**
 * Proves that files have not changed since an earlier pass of a transfer.
 *
 * Size and mtime prove nothing: a program can set the mtime back, and a write to a mapped page that
 * is already dirty changes no timestamp. So a pass lists each file's path, inode and ctime, then
 * flushes the file system, and only then reads. The flush makes all mapped pages read-only, and the
 * next write to one of them changes the ctime. A file with the same entry in a later listing
 * therefore still has the content that the pass has read. Every other file is in doubt.
 */
import { Buffer } from "node:buffer";
import { hash as digest } from "node:crypto";
import { basename } from "node:path";
import { MAX_FRAME_BYTES } from "./channel.ts";
import { flush } from "./folders.ts";
import { mountOf, mountsInside, readMounts } from "./mounts.ts";
import { isWorkName } from "./work_names.ts";

/** File systems on which the proof holds. On tmpfs, for example, a mapped write changes no time. */
const PROVING = /^(ext[234]|xfs|btrfs|f2fs)$/;
/** A newer ctime proves nothing: timestamps are coarse, and a write sets them before its data. */
const MARGIN_MS = 2_000;
/** Bounds of the listings in memory. A file takes 8 bytes. Without its listing, a pass reads all. */
const [MAX_LISTINGS, MAX_FILES, MAX_PER_FOLDER] = [1_000, 4_000_000, 16];

export interface Look {
  /** The paths in doubt, each ended by a zero byte. Undefined if all files are in doubt. */
  readonly doubts: Uint8Array | undefined;
  /** Names this listing for a later look. Empty if it proves nothing. */
  readonly listing: string;
  /** Absent if not all files could be listed. */
  readonly totals?: { readonly files: number; readonly bytes: number; readonly diskBytes: number };
  readonly holes: boolean;
}

export class Listings {
  /** Sorted hashes of entries by the listing's name, least recently used first. */
  readonly #kept = new Map<string, { readonly path: string; readonly hashes: Float64Array }>();

  /**
   * Finds the files at `path` that may differ from the listing `base`. A look that `isLive`, while
   * programs write, makes a new listing. The last look of a transfer needs none, and does not flush.
   */
  async look(path: string, base: string, isLive: boolean, signal: AbortSignal): Promise<Look> {
    const known = this.#use(base, path);
    const settledMs = Date.now() - MARGIN_MS;
    const hashes: number[] = [];
    const doubts: string[] = [];
    const totals = { files: 0, bytes: 0, diskBytes: 0 };
    let [holes, doubtBytes] = [false, 0];
    const single = new TextEncoder().encode(basename(path));
    const isWhole = await eachFile(path, signal, (line) => {
      const [ctime, size, blocks, type] = line.split(" ", 4);
      const name = line.slice(line.indexOf("/") + 1) || String.fromCharCode(...single);
      if (name.split("/").some(isWorkName)) return;
      totals.files++;
      totals.bytes += Number(size);
      totals.diskBytes += 512 * Number(blocks);
      holes ||= type === "f" && 512 * Number(blocks) < Number(size);
      // The number of blocks changes when the file system writes the file out.
      const hash = hashOf(`${ctime} ${size} ${line.slice(line.indexOf(":"))}`);
      if (isLive && 1_000 * Number(ctime) < settledMs) hashes.push(hash);
      if (known && has(known, hash)) return;
      doubtBytes += name.length + 3;
      // Without the leading `./`, rsync would take a name with `#` or `;` for a comment.
      if (known && doubtBytes <= MAX_FRAME_BYTES) doubts.push(`./${name}\0`);
    });
    const isListed = known && doubtBytes <= MAX_FRAME_BYTES && (isWhole || isLive);
    const makesProof = isLive && proves(path);
    if (makesProof && doubtBytes > 0) await flush(path);
    return {
      doubts: isListed ? Buffer.from(doubts.join(""), "latin1") : undefined,
      listing: makesProof ? this.#keep(path, Float64Array.from(hashes).sort()) : "",
      ...(isWhole ? { totals } : {}),
      holes: holes || !isWhole,
    };
  }

  #use(listing: string, path: string): Float64Array | undefined {
    const found = this.#kept.get(listing);
    if (found?.path !== path || !proves(path)) return undefined;
    this.#kept.delete(listing);
    this.#kept.set(listing, found);
    return found.hashes;
  }

  #keep(path: string, hashes: Float64Array): string {
    const same = [...this.#kept].filter(([, kept]) => kept.path === path);
    if (same.length >= MAX_PER_FOLDER) this.#kept.delete(same[0]![0]);
    let files = [...this.#kept.values()].reduce((sum, kept) => sum + kept.hashes.length, 0);
    for (const [listing, kept] of this.#kept) {
      if (files <= MAX_FILES && this.#kept.size < MAX_LISTINGS) break;
      // The newest listing of another folder may be needed for a freeze that is about to begin.
      if (kept.path !== path && this.#kept.size <= MAX_PER_FOLDER) continue;
      files -= kept.hashes.length;
      this.#kept.delete(listing);
    }
    const listing = crypto.randomUUID();
    this.#kept.set(listing, { path, hashes });
    return listing;
  }
}

function proves(path: string): boolean {
  const mounts = readMounts();
  return PROVING.test(mountOf(mounts, path).type) && mountsInside(mounts, path).length === 0;
}

/**
 * Calls `take` with `CTIME SIZE BLOCKS TYPE :DEVICE:INODE/PATH` for all but folders. Each character
 * is one byte, because names need not be UTF-8. Returns false if files were left out.
 */
async function eachFile(
  path: string,
  signal: AbortSignal,
  take: (line: string) => void,
): Promise<boolean> {
  const format = "%C@ %s %b %y :%D:%i/%P\\0";
  const find = new Deno.Command("find", {
    args: [path, "-ignore_readdir_race", "!", "-type", "d", "-printf", format],
    env: { LC_ALL: "C" },
    stdout: "piped",
    stderr: "null",
    signal,
  }).spawn();
  let rest = "";
  for await (const bytes of find.stdout) {
    const lines = (rest + Buffer.from(bytes).toString("latin1")).split("\0");
    rest = lines.pop()!;
    lines.forEach(take);
  }
  const { success } = await find.status;
  signal.throwIfAborted();
  return success;
}

/** 48 bits of SHA-1. A changed file among a million looks unchanged once in 280 million times. */
const hashOf = (text: string): number => digest("sha1", text, "buffer").readUIntBE(0, 6);

function has(sorted: Float64Array, value: number): boolean {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === value;
}
