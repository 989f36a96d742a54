import { FleetError, messageOf } from "@/src/base/errors.ts";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import type { ControlMethod } from "@/src/core/control/methods.ts";
import { CLUSTER_DEFAULTS } from "@/src/model/cluster/cluster.ts";
import { slotName } from "@/src/model/tasks/task.ts";
import { deviations } from "../../../support/orchestration_checker.ts";
import { followAdvice, repairMachines, repairServices } from "./advice.ts";
import { DataChecker } from "./checker.ts";
import { join } from "./cluster_commands.ts";
import { STEPS } from "./options.ts";
import { createService } from "./service_commands.ts";
import { traceStore } from "./trace.ts";
import { planCopies, setRepository } from "./volume_commands.ts";
import { type DataOptions, NothingToDo, World } from "./world.ts";

/** After the storm, all services must run within this time. Back-offs last up to 5 minutes. */
const HEAL_WITHIN_MS = 15 * 60_000;
/** The person lets the cluster work for this long before each piece of advice. */
const PATIENCE_MS = 30_000;
const LOOK_EVERY_MS = 1_000;
/** The longest pause after a step is one of these, so that steps also fall into short phases. */
const PAUSES_MS = [100, 1_500, 5_000, 5_000, 15_000, 30_000];
const MAX_DRAWS = 20;

export interface DataResult {
  readonly failure: string | undefined;
  readonly virtualMs: number;
  readonly steps: number;
  readonly counts: DataChecker["counts"];
  readonly performed: ReadonlySet<ControlMethod>;
}

/** Runs one seed: a storm of commands and faults, and then the repair. `log` gets every event. */
export async function simulateData(
  options: DataOptions,
  log?: (line: string) => void,
): Promise<DataResult> {
  const world = new World(options, log);
  if (log) traceStore(world);
  const { timeout } = AbortSignal;
  // Some of the leader's time limits use the real clock, which would make a slow run differ.
  AbortSignal.timeout = (ms) => {
    const limit = new AbortController();
    world.time.after(ms, () => limit.abort(new DOMException("timed out", "TimeoutError")));
    return limit.signal;
  };
  try {
    return await new Run(world).play();
  } finally {
    AbortSignal.timeout = timeout;
  }
}

class Run {
  readonly #world: World;
  readonly #checker: DataChecker;
  #steps = 0;

  constructor(world: World) {
    this.#world = world;
    this.#checker = new DataChecker(world);
  }

  async play(): Promise<DataResult> {
    const world = this.#world;
    const { time, managers, machines } = world;
    try {
      await this.#found();
      for (; this.#steps < world.options.length && !world.failure; this.#steps++) {
        await this.#step();
      }
      if (!world.failure) await this.#heal();
    } catch (error) {
      world.fail(error instanceof Error ? error.stack! : messageOf(error));
    }
    const { failure } = world;
    const virtualMs = time.monotonic();
    world.weather.calm = true;
    await this.#do(() => Promise.all([...machines.map((m) => m.leave()), managers.stop()]));
    const { counts } = this.#checker;
    return {
      failure,
      virtualMs,
      steps: this.#steps,
      counts,
      performed: managers.performed,
    };
  }

  async #found(): Promise<void> {
    const world = this.#world;
    const { managers, machines, options, time, said } = world;
    managers.start();
    await this.#do(async () => {
      await managers.write((tx) =>
        tx.create("cluster", {
          ID: "cluster",
          Spec: initialClusterSpec(undefined),
          RootCA: { CACert: "", CAKey: "key", JoinTokens: { Worker: "", Manager: "" } },
          DefaultAddrPool: [...CLUSTER_DEFAULTS.addrPool],
          SubnetSize: CLUSTER_DEFAULTS.subnetSize,
          Levels: { kernel: 3 },
          ...(options.policy === "stay" ? { Policy: { Volumes: "stay" } } : {}),
        })
      );
      for (const machine of machines) await join(world, machine);
      await setRepository(world);
    });
    await this.#pass(500);
    const watch = () => {
      said.watch();
      time.after(LOOK_EVERY_MS, watch);
    };
    watch();
    for (let i = 0; i < options.services; i++) await this.#do(() => createService(world));
    if (options.steps.includes("up")) await this.#do(() => STEPS["up"]!.run(world), true);
    await this.#pass(7_000);
    await STEPS["back up the cluster"]!.run(world);
    if (!options.hasCopies) return;
    for (const { ID } of world.all("volume")) await this.#do(() => planCopies(world, ID));
    await this.#pass(12_000);
  }

  #pass(ms: number): Promise<void> {
    return this.#world.time.pass(Math.round(ms), () => this.#world.failure !== undefined);
  }

  /** Lets time pass until `act` is done. Returns false if it had nothing to act on. */
  #do(act: () => Promise<unknown> | void, passesTime = false): Promise<boolean> {
    const done = (async () => await act())().then(() => true, (error: unknown) => {
      if (error instanceof NothingToDo) return false;
      if (!(error instanceof FleetError)) throw error;
      this.#world.trace(`refused: ${error.message}`);
      return true;
    });
    return passesTime ? done : this.#world.passWhile(done);
  }

  async #step(): Promise<void> {
    const world = this.#world;
    const { steps } = world.options;
    const total = steps.reduce((sum, name) => sum + STEPS[name]!.weight, 0);
    for (let draw = 0; draw < MAX_DRAWS && total > 0; draw++) {
      let at = world.random.float() * total;
      const name = steps.find((each) => (at -= STEPS[each]!.weight) < 0) ?? steps[0]!;
      world.trace(`== ${name}`);
      if (await this.#do(() => STEPS[name]!.run(world), STEPS[name]!.passesTime)) break;
    }
    await this.#pass(world.random.float() * world.pick(PAUSES_MS));
  }

  async #heal(): Promise<void> {
    const world = this.#world;
    const { time } = world;
    world.trace("== the storm is over");
    world.weather.calm = true;
    // A repair is repeated if it loses a race with the leader's own changes.
    for (const repair of [repairMachines, repairServices]) {
      for (let i = 0, isDone = false; i < MAX_DRAWS && !isDone; i++) {
        await this.#do(() => repair(world).then(() => isDone = true));
      }
    }
    const endMs = time.now() + HEAL_WITHIN_MS;
    let adviceMs = time.now() + PATIENCE_MS;
    while (!world.failure) {
      await this.#pass(LOOK_EVERY_MS);
      const wrong = this.#wrong();
      if (wrong.length === 0) return;
      if (time.now() > endMs) return world.fail(`not running after the storm: ${wrong.join("; ")}`);
      if (time.now() < adviceMs) continue;
      adviceMs = time.now() + PATIENCE_MS;
      const advised = this.#waiting().filter(({ Status }) =>
        /fleet |neither can move/.test(Status.Err ?? "")
      );
      await this.#do(() => followAdvice(world, world.pick(advised), this.#checker.latest));
    }
  }

  #waiting() {
    return this.#world.all("task").filter(({ Status }) => Status.State === "pending");
  }

  #wrong(): string[] {
    const world = this.#world;
    const { truth } = world.managers;
    const waiting = this.#waiting().map((task) => `${slotName(task)} ${task.Status.Err}`);
    if (waiting.length > 0) return waiting;
    const wrong = world.all("service").flatMap((service) => deviations(truth, service));
    for (const { name, executor, node } of world.machines) {
      const wanted = [...truth.tasksOfNode(node!.id)]
        .filter(({ Status }) => Status.State === "running").map(({ ID }) => ID).sort();
      const here = executor.running();
      if (wanted.join() !== here.join()) wrong.push(`${name} runs [${here}], not [${wanted}]`);
    }
    const busy = world.all("volume").filter(({ Reserved }) =>
      Reserved?.Kind === "move" || Reserved?.Kind === "restore"
    );
    return [...wrong, ...busy.map(({ ID }) => `${ID} is still being moved or restored`)];
  }
}
