/**
 * Receives the kernel's notifications of changes to files, through libc; see inotify(7). An
 * instance closes itself as soon as a notification may have been lost.
 */
import { Buffer } from "node:buffer";
import { type BytePath, packed } from "../../disks/adapters/byte_paths.ts";

// The bits of an event's mask, from <sys/inotify.h>.
const MODIFY = 0x2;
const ATTRIB = 0x4;
const CLOSE_WRITE = 0x8;
const MOVE_CREATE_DELETE = 0x40 | 0x80 | 0x100 | 0x200;
const UNMOUNT = 0x2000;
const OVERFLOW = 0x4000;
const IGNORED = 0x8000;
const DONT_FOLLOW = 0x0200_0000;
const IS_FOLDER = 0x4000_0000;

const EVENTS = MODIFY | ATTRIB | CLOSE_WRITE | MOVE_CREATE_DELETE;
const NONBLOCK_CLOEXEC = 0o4000 | 0o2000000;

/** An event has four numbers of four bytes (watch, mask, cookie, name's length), then a name. */
const HEADER_BYTES = 16;
const MAX_EVENT_BYTES = HEADER_BYTES + 256;
const READ_BYTES = 64 * 1024;
/** A busy database fills the usual queue of 16,384 events while the agent stalls for a second. */
const QUEUED_EVENTS = 500_000;
/** Enough reads to empty a full queue of the largest events. */
const MAX_READS = Math.ceil(QUEUED_EVENTS * MAX_EVENT_BYTES / READ_BYTES);
/**
 * A watch keeps its inode, about 1,500 bytes, in the kernel's memory. It counts eight times, so
 * that all watches together take at most an eighth of the machine's memory.
 */
const MEMORY_PER_WATCH = 8 * 1_500;
/** Containers share root's limit of watches, so it must be this many times what fleet uses. */
const LIMIT_FACTOR = 4;
/** The memory and the kernel's limit are checked ahead, for this many new watches at a time. */
const WATCHES_PER_CHECK = 1_000;
/** A renamed entry keeps its old paths. A file has at most this many names on ext4. */
const MAX_PATHS = 65_000;
/** Containers share root's limit of queues, of which a node needs one for each watched app. */
const LEAST_QUEUES = 1_024;

/**
 * - `changed`: the entry was written, created, deleted or renamed.
 * - `touched`: a folder has other metadata.
 * - `closed`: a file was open or mapped for writing.
 */
export type Notice = "changed" | "touched" | "closed";

const CALLS = {
  inotify_init1: { parameters: ["i32"], result: "i32" },
  inotify_add_watch: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  read: { parameters: ["i32", "buffer", "usize"], result: "isize" },
  close: { parameters: ["i32"], result: "i32", nonblocking: true },
} as const;

export class Inotify {
  /** The number of watches of all instances. */
  static #allWatches = 0;
  readonly #libc = Deno.dlopen("libc.so.6", CALLS);
  readonly #buffer = Buffer.alloc(READ_BYTES);
  /** The paths of each watch. An inode has several if it has hard links, or is mounted twice. */
  readonly #paths = new Map<number, Set<BytePath>>();
  readonly #descriptor: number;
  #isOpen = true;

  constructor() {
    if (setting("max_user_instances") < LEAST_QUEUES) maybeSet("max_user_instances", LEAST_QUEUES);
    // The kernel reads this setting only when it creates a queue. So it is raised for this one
    // queue, and set back at once.
    const usual = setting("max_queued_events");
    const isRaised = usual < QUEUED_EVENTS && maybeSet("max_queued_events", QUEUED_EVENTS);
    this.#descriptor = this.#libc.symbols.inotify_init1(NONBLOCK_CLOEXEC);
    if (isRaised) maybeSet("max_queued_events", usual);
    if (this.#descriptor < 0) this.close();
  }

  /** False once a notice may have been lost. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Watches a file, or a folder with its direct entries. Returns whether that has worked. */
  add(path: BytePath): boolean {
    return this.watch(path) !== "failed";
  }

  /** Like {@link add}, and also tells whether that entry was watched under this path before. */
  watch(path: BytePath): "new" | "known" | "failed" {
    const count = Inotify.#allWatches;
    const isCheckDue = count % WATCHES_PER_CHECK === 0;
    if (isCheckDue && !ensureRoom(count + WATCHES_PER_CHECK)) this.close();
    if (!this.#isOpen) return "failed";
    const { inotify_add_watch } = this.#libc.symbols;
    const watch = inotify_add_watch(this.#descriptor, packed([path]), EVENTS | DONT_FOLLOW);
    if (watch < 0) return "failed";
    if (!this.#paths.has(watch)) Inotify.#allWatches++;
    const paths = this.#paths.get(watch) ?? new Set();
    if (paths.has(path)) return "known";
    this.#paths.set(watch, paths.add(path));
    if (paths.size > MAX_PATHS) this.close();
    return "new";
  }

  /** Passes on all notices from before the call. */
  drain(take: (notice: Notice, path: BytePath) => void): void {
    for (let reads = 0; this.#isOpen && reads < MAX_READS; reads++) {
      const count = Number(
        this.#libc.symbols.read(this.#descriptor, this.#buffer, BigInt(READ_BYTES)),
      );
      if (!this.#passOnEvents(count, take)) return this.close();
      // The kernel fills the buffer while it has events, so room for one more means that it has
      // none. A read of an empty queue gives -1.
      const isQueueEmpty = count < READ_BYTES - MAX_EVENT_BYTES;
      if (isQueueEmpty) return;
    }
    // Events arrive faster than they are read.
    this.close();
  }

  /** Decodes the first `count` bytes of the buffer. Returns false if events have been lost. */
  #passOnEvents(count: number, take: (notice: Notice, path: BytePath) => void): boolean {
    const bytes = this.#buffer;
    let at = 0;
    while (at < count) {
      const watch = bytes.readInt32LE(at);
      const mask = bytes.readUInt32LE(at + 4);
      const nameBytes = bytes.readUInt32LE(at + 12);
      const nameStart = at + HEADER_BYTES;
      at = nameStart + nameBytes;
      if (mask & (UNMOUNT | OVERFLOW)) return false;
      if (mask & IGNORED && this.#paths.delete(watch)) Inotify.#allWatches--;
      if (!(mask & EVENTS)) continue;
      // An event about the watched path itself has no name. A name is padded with zero bytes.
      const suffix = nameBytes > 0
        ? `/${bytes.toString("latin1", nameStart, bytes.indexOf(0, nameStart))}`
        : "";
      for (const path of this.#paths.get(watch) ?? []) take(noticeOf(mask), path + suffix);
    }
    return true;
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    Inotify.#allWatches -= this.#paths.size;
    this.#paths.clear();
    void this.#libc.symbols.close(this.#descriptor).then(() => this.#libc.close());
  }
}

function noticeOf(mask: number): Notice {
  if (mask & CLOSE_WRITE) return "closed";
  if (mask & MOVE_CREATE_DELETE) return "changed";
  return mask & IS_FOLDER ? "touched" : "changed";
}

/** Whether the memory suffices for so many watches. Raises the kernel's limit if necessary. */
function ensureRoom(watches: number): boolean {
  if (watches * MEMORY_PER_WATCH > Deno.systemMemoryInfo().total) return false;
  const needed = watches * LIMIT_FACTOR;
  return setting("max_user_watches") >= needed || maybeSet("max_user_watches", needed);
}

const setting = (name: string): number =>
  Number(Deno.readTextFileSync(`/proc/sys/fs/inotify/${name}`));

/** Changes a setting of inotify. Returns false if that is not allowed. */
function maybeSet(name: string, value: number): boolean {
  try {
    Deno.writeTextFileSync(`/proc/sys/fs/inotify/${name}`, `${value}`);
    return true;
  } catch {
    // The settings are read-only in a container.
    return false;
  }
}
