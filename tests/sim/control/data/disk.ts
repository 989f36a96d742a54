import type { Clock } from "@/src/base/clock.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import type { Arrival, Dir, History, Program } from "./history.ts";
import type { Entries } from "@/src/features/volumes/guard/node/ledger.ts";

/** A machine's volumes and folders, the data that it has received, and the programs that write. */
export class Disk {
  readonly dirs = new Map<string, Dir>();
  /** Every directory that the disk has ever had, for the checker. */
  readonly allDirs: Dir[] = [];
  /** The running programs, by task id. */
  readonly programs = new Map<string, Program>();
  /** Received data that is not in use yet, by `STORE NAME`. */
  readonly received = new Map<string, History>();
  /** Complete standby copies, by name. */
  readonly copies = new Map<string, History>();
  /** The time of the last copy that has arrived, by name. */
  readonly copyTimes = new Map<string, string>();
  /** The data of which its program has deleted most, as with a cache. */
  readonly emptied = new Set<string>();
  /** The losses that the standby copies have found, by name. */
  readonly losses = new Map<string, CopyLosses[number]>();
  /** The time in the request that has put received data in place, by `STORE NAME`. */
  readonly adopted = new Map<string, string>();
  /** The last move that has sent each volume or folder to another machine. */
  readonly sent = new Map<string, string>();
  /** What the last standby copy has sent, by `NAME NODE`. */
  readonly copied = new Map<string, History>();
  /** The folders whose file system is not mounted, by path. */
  readonly unmounted = new Map<string, Dir>();

  /** What each standby copy sends. With this much, no copy comes early, and runs stay short. */
  bytesPerCopy = 8 * 1024 * 1024;
  /** Set while the running programs write nothing. */
  isIdle = false;

  ledger: Entries | undefined;
  /** When the disk was wiped, with its ledger. */
  readonly wipedMs: number[] = [];

  constructor(readonly machine: string, private readonly clock: Clock) {}

  ensureDir(name: string): Dir {
    return this.dirs.get(name) ?? this.#newDir(name, undefined);
  }

  #newDir(name: string, history: History, birth = `${this.machine}-${this.allDirs.length}`): Dir {
    const dir = { name, birth, history };
    this.allDirs.push(dir);
    this.dirs.set(name, dir);
    return dir;
  }

  /** Programs write all the time. It is enough to record a write before each look at the data. */
  write(programs: Iterable<Program> = this.programs.values()): void {
    if (this.isIdle) return;
    const [atMs, machine] = [this.clock.now(), this.machine];
    for (const writer of programs) {
      const round = ++writer.rounds;
      for (const dir of writer.dirs.values()) {
        dir.history = { before: dir.history, atMs, machine, writer, round };
      }
    }
  }

  /** Whether a running program mounts the volume or folder, even if it only reads. */
  isUsed(name: string): boolean {
    return this.programs.values().some(({ task }) =>
      task?.Spec.ContainerSpec?.Mounts?.some(({ Source }) => Source === name)
    );
  }

  /** Replaces a volume or folder with received data. */
  adopt(name: string, history: History, arrival: Arrival): void {
    this.remove(name, arrival);
    this.#newDir(name, { before: history, atMs: this.clock.now(), machine: this.machine, arrival });
  }

  remove(name: string, by: NonNullable<Dir["lost"]>["by"]): Dir | undefined {
    const dir = this.dirs.get(name);
    if (dir) dir.lost = { atMs: this.clock.now(), by };
    this.dirs.delete(name);
    return dir;
  }

  /** Deletes the files, and keeps the directory. */
  empty(name: string): void {
    const dir = this.remove(name, "emptying");
    if (dir) this.#newDir(name, undefined, dir.birth);
  }

  /** A person makes the directory anew, with a file that no task has written. */
  replace(name: string, writer: Program): void {
    this.remove(name, "fault");
    this.#newDir(name, {
      before: undefined,
      atMs: this.clock.now(),
      machine: this.machine,
      writer,
    });
  }

  /** Leaves the mount point in the folder's place. It is empty, or has the files of `writer`. */
  unmount(path: string, writer?: Program): void {
    const dir = this.unmounted.has(path) ? undefined : this.remove(path, "fault");
    if (!dir) return;
    this.unmounted.set(path, dir);
    const older = writer &&
      { before: undefined, atMs: this.clock.now(), machine: this.machine, writer };
    this.#newDir(path, older).isBeneath = true;
  }

  /** Nobody mounts a file system over a folder that was filled meanwhile. */
  mount(path: string): void {
    const dir = this.unmounted.get(path);
    this.unmounted.delete(path);
    const { history, isBeneath } = this.dirs.get(path) ?? {};
    const isUntouched = !history || isBeneath && !history.writer?.task;
    if (!dir || this.isUsed(path) || !isUntouched) return;
    this.dirs.set(path, dir);
  }

  wipe(): void {
    this.ledger = undefined;
    this.wipedMs.push(this.clock.now());
    for (const name of [...this.dirs.keys()]) this.remove(name, "fault");
    const { received, copies, adopted, sent, unmounted } = this;
    for (const each of [received, copies, adopted, sent, unmounted]) each.clear();
  }
}
