/** Runs one seed: founds the cluster, and then takes turns between an event and its repair. */
import type { ControlMethod } from "@/src/core/control/methods.ts";
import { traceStore } from "../data/trace.ts";
import { EVENTS } from "./events.ts";
import { JOBS } from "./jobs.ts";
import type { PromiseOptions } from "./options.ts";
import { Person } from "./person.ts";
import { found, repairMachines, untilWell } from "./repair.ts";
import { Refusal } from "./terminal.ts";
import { RunFailed, World } from "./world.ts";

/** The longest time from the start of a job to the event is one of these. */
const JOB_PAUSES_MS = [1_000, 5_000, 15_000, 60_000];
const CLOCK_STEPS_MS = [20_000, 120_000, 30 * 60_000, 3 * 24 * 3_600_000];
/** A clock steps about once in this time. */
const STEP_EVERY_MS = 60_000;

export interface PromiseResult {
  readonly failure: string | undefined;
  /** The job and the event that the run has ended in. */
  readonly episode: string;
  readonly virtualMs: number;
  readonly performed: ReadonlySet<ControlMethod>;
}

/**
 * @param log gets everything that happens
 * @param onFounded is called once all apps run
 */
export async function simulatePromises(
  options: PromiseOptions,
  log?: (line: string) => void,
  onFounded?: (person: Person) => void,
): Promise<PromiseResult> {
  const world = new World(options, log);
  const person = new Person(world);
  if (log) traceStore(world);
  const restoreClocks = person.terminal.takeOverClocks();
  let episode = "the founding";
  try {
    await found(person);
    if (options.hasSmallApps) { for (const { disk } of world.machines) disk.bytesPerCopy = 50_000; }
    await untilWell(person);
    onFounded?.(person);
    if (options.hasWrongClocks) stepClocks(world);
    for (let i = 0; i < options.length; i++) {
      const names = drawEpisode(world);
      episode = [names.job, names.event].filter(Boolean).join(", ");
      world.trace(`== ${episode}`);
      await playEpisode(person, names);
    }
  } catch (error) {
    if (!(error instanceof RunFailed)) {
      world.fail(error instanceof Error ? error.stack! : `${error}`);
    }
  }
  const { failure, managers: { performed } } = world;
  const virtualMs = world.time.monotonic();
  await world.passWhile(Promise.all(world.machines.map((machine) => machine.losePower())))
    .finally(restoreClocks);
  return { failure, episode, virtualMs, performed };
}

interface Episode {
  readonly job: string | undefined;
  readonly event: string;
}

function drawEpisode(world: World): Episode {
  const { events = Object.keys(EVENTS), jobs = Object.keys(JOBS) } = world.options;
  const weighted = events.flatMap((name) => Array<string>(EVENTS[name]!.weight).fill(name));
  const event = world.pick(weighted.length > 0 ? weighted : events);
  const hasJob = EVENTS[event]!.meetsJobs && jobs.length > 0 &&
    (jobs.length === 1 || world.chance(0.5));
  return { event, job: hasJob ? world.pick(jobs) : undefined };
}

async function playEpisode(person: Person, { job, event }: Episode): Promise<void> {
  const { world } = person;
  for (const { name } of world.options.apps) world.writes.allowNoLoss(name);
  await world.pass(world.random.float() * 90_000);
  world.appWithJob = undefined;
  if (job !== undefined) {
    const app = world.pick(world.options.apps);
    world.appWithJob = app.name;
    await JOBS[job]!.start(person, app).catch((error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
    });
    await world.pass(world.random.float() * (JOBS[job]!.pauseMs ?? world.pick(JOB_PAUSES_MS)));
  }
  await EVENTS[event]!.happen(person);
  world.trace("== the repair");
  await repairMachines(person);
  await untilWell(person);
}

/** From now on, the wall clock of any machine can step at any time. */
function stepClocks(world: World): void {
  world.time.after(world.random.float() * 2 * STEP_EVERY_MS, () => {
    const machine = world.pick(world.machines);
    const stepMs = world.pick([-1, 1]) * world.pick(CLOCK_STEPS_MS);
    machine.aheadMs = machine.aheadMs === 0 ? stepMs : 0;
    world.trace(`the clock of ${machine.name} is ${machine.aheadMs / 1000} s ahead`);
    stepClocks(world);
  });
}
