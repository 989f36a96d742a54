/**
 * `zfs rollback` changes files without a notice. It undoes all changes after some moment, so an
 * entry that still has its stamp shows that no older entry was touched. A recorder therefore keeps
 * the newest stamps of its start. The changes after its start have their notices.
 */
import type { BytePath } from "../../disks/adapters/byte_paths.ts";
import { type Entry, walk } from "../../disks/adapters/walk.ts";
import type { Notice } from "./inotify.ts";

/** If none of this many entries of a file system rules a rollback out, the recording ends. */
const MAX_NEWEST = 2_000;
/** So many entries are compared at a time. The first few nearly always suffice. */
const BATCH = 200;

/** The methods of `ChangeRecorder` that the comparison needs. */
interface Recorder {
  note(notice: Notice, path: BytePath): void;
  isKnownChanged(path: BytePath): boolean;
  presenceAtStart(folders: readonly BytePath[]): (entry: Entry) => boolean;
  beganMs(): number;
  close(): void;
}

const deviceOf = ({ id }: Entry): string => id.slice(0, id.indexOf(":"));
const newestFirst = (a: Entry, b: Entry): number => Number(b.ctime) - Number(a.ctime);

export class NewestStamps {
  /** Each dataset is rolled back by itself. `count` includes the entries that were dropped. */
  readonly #byDevice = new Map<string, { entries: Entry[]; count: number }>();

  add(entry: Entry): void {
    const device = this.#byDevice.get(deviceOf(entry)) ?? { entries: [], count: 0 };
    this.#byDevice.set(deviceOf(entry), device);
    device.count++;
    device.entries.push(entry);
    if (device.entries.length === 2 * MAX_NEWEST) device.entries = newestOf(device.entries);
  }

  /** Notes what a rollback has changed, or closes the recorder if that is unknown. */
  async noteRolledBack(recorder: Recorder, signal: AbortSignal): Promise<void> {
    for (const { entries, count } of this.#byDevice.values()) {
      const hasProof = await noteUntilProof(recorder, newestOf(entries), signal);
      if (!hasProof && count > MAX_NEWEST) recorder.close();
    }
  }
}

const newestOf = (entries: Entry[]): Entry[] => entries.sort(newestFirst).slice(0, MAX_NEWEST);

/** Returns whether one of the entries proves that no older one has changed. */
async function noteUntilProof(
  recorder: Recorder,
  newest: readonly Entry[],
  signal: AbortSignal,
): Promise<boolean> {
  const unreported = newest.filter(({ path }) => !recorder.isKnownChanged(path));
  // A time in the future comes from a clock that was wrong, and says nothing of the order.
  const beganSeconds = recorder.beganMs() / 1_000;
  const folders: BytePath[] = [];
  let proofSeconds: number | undefined;
  for (let start = 0; start < unreported.length && proofSeconds === undefined; start += BATCH) {
    const batch = unreported.slice(start, start + BATCH);
    const present = await entriesAt(recorder, batch.map(({ path }) => path), 0, signal);
    for (const { path, type, id, ctime } of batch) {
      // Timestamps are coarse, so the entries that are as old as the proof are compared too.
      if (Number(ctime) < (proofSeconds ?? 0)) break;
      const now = present.get(path);
      if (now?.id !== id || (now.ctime !== ctime && type !== "d")) recorder.note("changed", path);
      else if (now.ctime !== ctime) folders.push(path);
      else if (Number(ctime) < beganSeconds) proofSeconds ??= Number(ctime);
    }
  }
  await noteReturned(recorder, folders, newest, signal);
  return proofSeconds !== undefined;
}

/** Searches folders with another stamp for entries whose removal or rename was undone. */
async function noteReturned(
  recorder: Recorder,
  folders: readonly BytePath[],
  newest: readonly Entry[],
  signal: AbortSignal,
): Promise<void> {
  for (const folder of folders) recorder.note("touched", folder);
  const pathsAtStart = new Map(newest.map(({ id, path }) => [id, path]));
  const entries = await entriesAt(recorder, folders, 1, signal);
  const wasThere = recorder.presenceAtStart(folders);
  for (const entry of entries.values()) {
    const isRenamed = (pathsAtStart.get(entry.id) ?? entry.path) !== entry.path;
    if (isRenamed || !wasThere(entry)) recorder.note("changed", entry.path);
  }
}

async function entriesAt(
  recorder: Recorder,
  paths: readonly BytePath[],
  maxDepth: number,
  signal: AbortSignal,
): Promise<Map<BytePath, Entry>> {
  const entries = new Map<BytePath, Entry>();
  const isWhole = await walk(
    paths,
    { maxDepth, signal },
    (entry) => entries.set(entry.path, entry),
  );
  if (!isWhole) recorder.close();
  return entries;
}
