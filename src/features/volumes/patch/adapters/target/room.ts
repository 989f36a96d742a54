/** Keeps a patch from taking the last room of the target's disks. */
import { statfsSync } from "node:fs";
import { FleetError } from "@/src/base/errors.ts";
import { diskOf, roomAt } from "../../../disks/adapters/path_facts.ts";
import type { ReceivedPart } from "../jobs.ts";
import { roomText } from "../../../disks/room_text.model.ts";

/** Other programs write too, so the free room is measured again after this much. */
const STEP_BYTES = 4 * 1024 * 1024;
/**
 * A patch this small may use half of a disk's reserve. Otherwise the patch that removes much could
 * not write the one file that has changed beside it.
 */
const SMALL_BYTES = 8 * 1024 * 1024;
/** What an entry takes without its content, at most. */
export const ENTRY_BYTES = 4_096;
/** The inodes that stay free: this fraction of a disk's, up to this number. */
const INODE_RESERVE = { fraction: 0.05, most: 10_000 };

/** What must agree before a tree grows. */
export type RoomGuard = Pick<Room, "take" | "check">;

export class Room {
  readonly #parts: readonly ReceivedPart[];
  /** For each part, what may be written before the next measurement. */
  readonly #granted: number[];
  #taken = 0;

  constructor(parts: readonly ReceivedPart[]) {
    this.#parts = parts;
    this.#granted = parts.map(() => 0);
  }

  /**
   * Must come before each write.
   * @throws FleetError unavailable
   */
  take(part: number, bytes: number): void {
    this.#taken += bytes;
    if (this.#granted[part]! < bytes) {
      this.#granted[part] = Math.min(this.check(part, bytes), Math.max(bytes, STEP_BYTES));
    }
    this.#granted[part]! -= bytes;
  }

  /** Checks the needs of all parts, of which several can share a disk. */
  checkAll(needs: readonly number[]): void {
    const byDisk = new Map<string, number>();
    for (const [part, { directory }] of this.#parts.entries()) {
      const disk = diskOf(directory);
      byDisk.set(disk, (byDisk.get(disk) ?? 0) + (needs[part] ?? 0));
      if (needs[part]) this.check(part, byDisk.get(disk)!);
    }
  }

  /**
   * Returns the room that the patch may still take on the part's disk.
   * @throws FleetError unavailable if that is less than `bytes`
   */
  check(part: number, bytes: number): number {
    const { title, directory } = this.#parts[part]!;
    const { free, reserve } = roomAt(directory);
    const isSmall = this.#taken + bytes <= SMALL_BYTES;
    if (!isSmall && lacksInodes(directory)) {
      const message = `${title} has more files than this node's disk has inodes: make room on it`;
      throw new FleetError("unavailable", message, { facts: { lacksRoom: true } });
    }
    const left = isSmall ? reserve / 2 : reserve;
    if (bytes + left <= free) return free - left;
    const shortage = roomText({ needed: bytes + reserve, free });
    throw new FleetError("unavailable", `${title} ${shortage} on this node: make room on it`, {
      facts: { lacksRoom: true },
    });
  }
}

/** A disk without a fixed number of inodes, such as Btrfs, reports none at all. */
function lacksInodes(directory: string): boolean {
  const { files, ffree } = statfsSync(directory);
  return ffree < Math.min(INODE_RESERVE.fraction * files, INODE_RESERVE.most);
}
