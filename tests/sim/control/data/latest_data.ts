/** Rule 2: a program starts with the latest data of its slot, unless a person has said otherwise. */
import {
  contains,
  type Dir,
  entriesOf,
  type Entry,
  isPath,
  originOf,
  type Program,
  titleOf,
} from "./history.ts";
import {
  fits,
  isLabelledAnywhere,
  isLost,
  isNoData,
  mayStartEmpty,
  mounts,
  type Situation,
  stateOf,
} from "./said.ts";
import type { World } from "./world.ts";
import { STACK } from "./stack_commands.ts";

/** How long a machine's answer may take to reach the store. */
const TELL_MS = 1_000;
const MAX_PASS_MS = 3_000;

/** A program that starts without the writes of an earlier program. */
interface Loss {
  readonly program: Program;
  readonly name: string;
  readonly dir: Dir;
  readonly last: Program;
  /** The earliest time at which the new program's node can have been chosen. */
  readonly sinceMs: number;
}

export class LatestData {
  readonly #world: World;
  /** The newest program of each slot, by the name of the data and by slot. */
  readonly #last = new Map<string, Map<string, Program>>();

  constructor(world: World) {
    this.#world = world;
  }

  add(program: Program): void {
    for (const name of program.dirs.keys()) {
      const slots = this.#last.get(name) ?? new Map<string, Program>();
      this.#last.set(name, slots);
      if (!isOutdated(program, slots.get(program.slot))) slots.set(program.slot, program);
    }
  }

  problem(program: Program, name: string, dir: Dir): string | undefined {
    const own = this.#last.get(name)?.get(program.slot);
    if (program.task?.Slot === undefined || isOutdated(program, own)) return undefined;
    if (own) {
      const loss = { program, name, dir, last: own, sinceMs: own.createdMs };
      if (hasAll(loss) || this.#isExcused(loss)) return undefined;
      return `rule 2: ${titleOf(program)} starts without the data that ${
        titleOf(own)
      } wrote to ${name}`;
    }
    return this.#missedData(program, name, dir);
  }

  /** A service with one replica begins with the data that others have under the same name. */
  #missedData(program: Program, name: string, dir: Dir): string | undefined {
    const { said, managers } = this.#world;
    const { service, task } = program;
    // Each replica has data of its own, so another service can only meet one of them.
    const isReplicated = (name: string) =>
      said.ever(0, (at) => (at.services.get(name)?.Mode?.Replicated?.Replicas ?? 0) > 1);
    const others = [...this.#last.get(name)?.values() ?? []];
    if ([program, ...others].some(({ service }) => isReplicated(service))) return undefined;
    const created = managers.truth.get("service", task!.ServiceID!)?.CreatedAt;
    const losses = others.map((last) => {
      const sinceMs = Math.min(last.createdMs, created ? Date.parse(created) : 0);
      return { program, name, dir, last, sinceMs };
    });
    const isApart = ({ last, sinceMs }: Loss) =>
      said.ever(sinceMs, (at) => {
        const machine = stateOf(at, last.machine);
        // The leader cannot ask a machine that is away for a volume that a person has made there.
        if (!last.task && isLost(machine)) return true;
        // The other service has gone on without the data that both had on this machine.
        const hasLeft = mayStartEmpty(at, last.service, last.dirs.keys());
        if (hasLeft && isLost(stateOf(at, program.machine))) return true;
        // Services on different nodes can each have a folder with the same path.
        return isPath(name) && (isNoData(at, last.service, name) ||
          !fits(at.services.get(service), machine) ||
          !fits(at.services.get(last.service), stateOf(at, program.machine)));
      });
    if (losses.every((loss) => !hasAll(loss) && !isApart(loss) && !this.#isExcused(loss))) {
      const { last } = losses[0] ?? {};
      return last &&
        `rule 2: ${titleOf(program)} does not find the data that ${titleOf(last)} wrote to ${name}`;
    }
    return undefined;
  }

  #isExcused(loss: Loss): boolean {
    const { said, machines } = this.#world;
    const { program: { service }, name, dir, last, sinceMs } = loss;
    // A directory that was emptied keeps its birth, and so what had arrived in it.
    const arrivals = machines.flatMap(({ disk }) => disk.allDirs)
      .filter(({ birth }) => birth === dir.birth)
      .flatMap(({ history }) => [...entriesOf(history)]).filter(({ atMs }) => atMs >= sinceMs);
    if (arrivals.some(({ arrival }) => arrival === "restore")) return true;
    if (arrivals.some((entry) => entry.arrival === "take-over" && this.#wasDue(entry))) return true;
    if (said.ever(sinceMs, (at) => isNoData(at, service, name))) return true;
    if (this.#wasMovedOnto(last, name, sinceMs) || this.#wasReplaced(loss)) return true;
    const holders = this.#holders(loss);
    return this.#wasGivenUp(loss, holders) || this.#mayLeave(loss, holders) ||
      this.#wasDestroyed(loss) || this.#wasForgotten(loss, holders);
  }

  /** A task starts on the files that a person has put in its data's place, but not beneath a mount. */
  #wasReplaced({ dir, last }: Loss): boolean {
    const origin = originOf(dir.history);
    const [first] = this.#world.machines.flatMap(({ disk }) => disk.allDirs)
      .filter(({ history }) => origin && originOf(history) === origin);
    return origin?.writer?.slot === "a stranger" && origin.atMs >= last.createdMs &&
      !first!.isBeneath;
  }

  /** The machines that have had the last program's writes: its own, and the targets of moves. */
  #holders({ last, name }: Loss): string[] {
    return [...new Set([last.machine, ...this.#dirsWith(last, name).map((each) => each.machine)])];
  }

  #dirsWith(last: Program, name: string): { machine: string; dir: Dir }[] {
    const write = lastWrite(last, name);
    return this.#world.machines.flatMap(({ name: machine, disk }) =>
      disk.allDirs.filter((dir) => contains(dir.history, write)).map((dir) => ({ machine, dir }))
    );
  }

  /** A copy takes over only if a person says so, or if the original was away or damaged. */
  #wasDue({ before, atMs }: Entry): boolean {
    const { said, machines } = this.#world;
    if (!before || said.words("use-copy", before.atMs).length > 0) return true;
    return machines.some(({ name, disk }) =>
      disk.allDirs.some(({ history, lost }) =>
        contains(history, before) && history?.machine === name &&
        ((lost && lost.by !== "move") ||
          said.ever(before.atMs, (at) => isLost(stateOf(at, name)), atMs))
      )
    );
  }

  /** `volume reset` gives up data that no program uses or that is out of reach; `rm` any data. */
  #wasGivenUp({ name, last, sinceMs }: Loss, holders: readonly string[]): boolean {
    const { said } = this.#world;
    const isOutOfUse = (atMs: number) =>
      atMs < last.startedMs || atMs >= (last.endedMs ?? Infinity) ||
      said.ever(last.createdMs, (at) => isLost(stateOf(at, last.machine)), atMs);
    return said.words("reset", sinceMs).some((word) =>
      word.name === name && isOutOfUse(word.atMs)
    ) ||
      said.words("rm", sinceMs).some((word) =>
        word.name === name && holders.includes(word.machine!)
      );
  }

  /** Under `anywhere`, a task leaves data on a node that is lost, drained or excluded. */
  #mayLeave({ program, name, sinceMs }: Loss, holders: readonly string[]): boolean {
    const { service, dirs, slot } = program;
    // No node can give a task data that is on two machines.
    const isApart = [...dirs.keys()].some((other) =>
      other !== name &&
      [...this.#last.get(other)?.values() ?? []].some((each) =>
        (each.slot === slot || each.service !== service) &&
        contains(dirs.get(other)!.history, lastWrite(each, other))
      )
    );
    return this.#world.said.ever(
      sinceMs,
      (at) =>
        at.services.has(service) && mayStartEmpty(at, service, dirs.keys()) &&
        (isApart || holders.map((holder) => stateOf(at, holder)).some((machine) =>
          isLost(machine) || machine.spec!.Availability === "drain" ||
          !fits(at.services.get(service), machine) ||
          (machine.spec!.Availability === "pause" && isLabelledAnywhere(at, service))
        )),
    );
  }

  /** Whether a fault has destroyed the data, and fleet could not know or need not care. */
  #wasDestroyed({ program, name, dir, last }: Loss): boolean {
    const { said, machines } = this.#world;
    const { service } = last;
    // A restore can have replaced the last program's writes before the fault.
    const restored = machines.flatMap(({ name: machine, disk }) =>
      disk.allDirs.filter(({ name: each, history }) =>
        each === name && history?.arrival && history.atMs >= last.createdMs
      ).map((dir) => ({ machine, dir }))
    );
    return [...this.#dirsWith(last, name), ...restored].some(({ machine, dir: old }) => {
      const { lost, toldMs = Infinity, seenMs = Infinity } = old;
      if (lost?.by !== "fault" && lost?.by !== "emptying") return false;
      // A task that has made the data anew has done so for the other tasks, too.
      const first = originOf(dir.history)?.writer;
      // A fault during a move's last pass is as late as one during a start.
      const moved = entriesOf(dir.history).find(({ arrival }) => arrival === "move");
      if (moved && lost.atMs > moved.atMs - MAX_PASS_MS && lost.atMs <= moved.atMs) return true;
      if (lost.atMs >= Math.min(program.orderedMs!, first?.orderedMs ?? Infinity)) return true;
      const { wipedMs } = machines.find(({ name }) => name === machine)!.disk;
      const hasLedger = !wipedMs.some((atMs) => atMs >= lost.atMs);
      if (lost.atMs < seenMs || (!hasLedger && lost.atMs < toldMs + TELL_MS)) return true;
      const isLax = (at: Situation) => mayStartEmpty(at, service, program.dirs.keys());
      if (service.startsWith(`${STACK}_`)) return said.ever(lost.atMs, isLax);
      return last.task?.ServiceID !== program.task?.ServiceID ||
        said.ever(last.createdMs, (at) => !at.services.has(service)) ||
        said.ever(lost.atMs, (at) => isLax(at) || !mounts(at, service, name));
    });
  }

  /** Whether a restored cluster has no way to learn of the data, or a person has ended its wait. */
  #wasForgotten({ last, name }: Loss, holders: readonly string[]): boolean {
    const { said, machines, restores } = this.#world;
    const toldMs = Math.min(...this.#dirsWith(last, name).map(({ dir }) => dir.toldMs ?? Infinity));
    return restores.some(({ atMs, backupMs, strangers }) =>
      atMs >= last.createdMs && backupMs < toldMs + TELL_MS &&
      machines.some(({ name, disk }) =>
        holders.includes(name) &&
        (strangers.includes(name) || disk.wipedMs.some((wipedMs) => wipedMs >= backupMs) ||
          said.words("node rm", atMs).some(({ machine }) => machine === name))
      )
    );
  }

  /** Whether the slot has gone on with other data, and so left the data in `dir` behind. */
  hasLeft(slot: string, name: string, dir: Dir): boolean {
    const last = this.#last.get(name)?.get(slot);
    return last !== undefined && !contains(dir.history, lastWrite(last, name));
  }

  /** Whether a person has moved other data onto the data of the program's slot. */
  wasMovedOnto({ slot }: Program, name: string): boolean {
    const last = this.#last.get(name)?.get(slot);
    return last !== undefined && this.#wasMovedOnto(last, name, last.createdMs);
  }

  #wasMovedOnto(last: Program, name: string, sinceMs: number): boolean {
    const targets = this.#world.said.words("move onto", 0).map(({ machine }) => machine);
    return this.#dirsWith(last, name).some(({ machine, dir: { lost } }) =>
      lost?.by === "move" && lost.atMs >= sinceMs && targets.includes(machine)
    );
  }

  /** Whether the service has had all these names as its data ever since `sinceMs`. */
  wereTogether({ service }: Program, names: readonly string[], sinceMs: number): boolean {
    return !this.#world.said.ever(
      sinceMs,
      (at) => names.some((name) => !mounts(at, service, name) || isNoData(at, service, name)),
    );
  }

  /** A machine that has the slot's latest data under this name, and where no person removed it. */
  machineWith(slot: string, name: string): string | undefined {
    const last = this.#last.get(name)?.get(slot);
    if (!last) return undefined;
    const removed = this.#world.said.words("rm", last.createdMs)
      .filter((word) => word.name === name).map(({ machine }) => machine);
    return this.#world.machines.find(({ name: machine, disk }) =>
      !removed.includes(machine) && contains(disk.dirs.get(name)?.history, lastWrite(last, name))
    )?.name;
  }
}

/** A machine that was away can start a task after its slot has got a newer one elsewhere. */
const isOutdated = (program: Program, newest: Program | undefined) =>
  newest !== undefined && program.createdMs < newest.createdMs;

const lastWrite = (program: Program, name: string): Entry =>
  entriesOf(program.dirs.get(name)!.history).find(({ writer }) => writer === program)!;

const hasAll = ({ dir, last, name }: Loss) => contains(dir.history, lastWrite(last, name));
