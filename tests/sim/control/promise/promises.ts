/** Reads what `fleet status` promises before a fault, and checks afterwards that it has happened. */
import {
  type AppStatus,
  type ClusterStatus,
  MAX_NAMED_MACHINES,
  type Outlook,
} from "@/src/features/stacks/status/app_status.model.ts";
import { outlookWords } from "@/src/features/stacks/status/words.model.ts";
import type { Machine } from "./machine.ts";
import type { AppOptions } from "./options.ts";
import { type Person, servicesOf } from "./person.ts";
import { Refusal } from "./terminal.ts";
import type { World } from "./world.ts";
import { placeOn } from "@/src/core/data/location/places.ts";

/** A person needs this long to notice a loss. It is longer than any failover of the runs. */
const NOTICED_AFTER_MS = 170_000;
/** After a command that has worked, the app must run within this time. */
const COMMAND_MS = 60_000;
const RETRY_MS = 30_000;

/** What the status has said about an app and one machine. */
export interface Promised {
  readonly app: AppOptions;
  readonly status: AppStatus;
  readonly outlook: Outlook;
  /** The line of `fleet status`. */
  readonly words: string;
}

export function promisesAbout(world: World, status: ClusterStatus, machine: Machine): Promised[] {
  return status.Apps.flatMap((appStatus) => {
    const outlook = appStatus.IfMachineDies.find(({ Machine }) => Machine === machine.name);
    if (!outlook) return [];
    const app = world.options.apps.find(({ name }) => name === appStatus.Name)!;
    const { text } = outlookWords(appStatus, outlook, Date.parse(status.At));
    const words = `${app.name}, if ${machine.name} dies: ${text}`;
    world.trace(words);
    return [{ app, status: appStatus, outlook, words }];
  });
}

/** The machines on which the app runs, apart from `lost`. Empty unless all its services run. */
export function machinesOf(world: World, app: AppOptions, lost?: Machine): string[] {
  const programs = world.programsOf(app.name).filter(({ machine }) => machine !== lost?.name);
  const runs = (name: string) => programs.some(({ service }) => service === name);
  return servicesOf(app).every(runs) ? [...new Set(programs.map(({ machine }) => machine))] : [];
}

export const isRunning = (world: World, app: AppOptions): boolean =>
  machinesOf(world, app).length > 0;

/** How much worse than a power cut another kind of loss may be. */
export interface Allowance {
  /** Set if the lost machine writes on until its lease ends. */
  readonly isCutOff?: true;
}

/** For an event after which an app may or may not fail over by itself. */
export function allowFailovers(
  world: World,
  promises: readonly Promised[],
  { isCutOff }: Allowance = {},
): void {
  for (const promised of promises) {
    const { app, outlook } = promised;
    if (outlook.Kind !== "fails-over") continue;
    world.writes.allowLoss(app.name, promisedLossMs(promised) + (isCutOff ? outlook.AfterMs : 0));
  }
}

/**
 * A machine that lives reports its lost data itself. So a failover needs no third machine, and
 * also comes for an app that would stay down with the only manager.
 */
export function allowReportedLosses(world: World, machine: Machine): void {
  for (const app of world.options.apps) {
    if (machinesOf(world, app).includes(machine.name)) allowUsualLoss(world, app);
  }
}

/** The loss of an automatic failover, for a case in which the status names none. */
export function allowUsualLoss(world: World, { name, standby }: AppOptions): void {
  if (!standby || standby.TakeOverMs === 0) return;
  world.writes.allowLoss(name, (standby.EveryMs ?? 60_000) + 30_000);
}

function promisedLossMs({ outlook }: Promised): number {
  if (!("Loss" in outlook) || !outlook.Loss) return 0;
  return outlook.Loss.IsGrowing ? Infinity : outlook.Loss.UpToMs;
}

/**
 * Call this at the moment of the loss. Apps that need no person must run in time. Returns what
 * holds instead for an app that its job has stopped meanwhile.
 */
export async function checkAutomatic(
  world: World,
  promises: readonly Promised[],
  lost: Machine,
  allowance: Allowance = {},
): Promise<Promised[]> {
  allowFailovers(world, promises, allowance);
  const fromMs = world.time.now();
  const open = new Map<Promised, number>();
  for (const promised of promises) {
    if ("AfterMs" in promised.outlook) open.set(promised, fromMs + promised.outlook.AfterMs);
  }
  const held: Promised[] = [];
  await world.passUntil(Infinity, () => {
    for (const [promised, dueMs] of open) {
      if (isOnPromisedMachine(world, promised, lost)) open.delete(promised);
      else if (world.time.now() >= dueMs) {
        world.expect(wasStoppedByJob(world, promised, lost), `it is late: ${promised.words}`);
        held.push(byCommand(promised));
        open.delete(promised);
      }
    }
    return open.size === 0;
  });
  return held;
}

function byCommand(promised: Promised): Promised {
  const Command = `fleet stack failover ${promised.app.name}`;
  const outlook = { ...promised.outlook, Kind: "needs-person", Command } as Outlook;
  return { ...promised, outlook, words: `${promised.words}, but its job has stopped it` };
}

/**
 * A job can stop the app before the leader knows of the loss. That counts as a planned stop, as
 * the limits in `docs/reference/planned-stops.md` say.
 */
function wasStoppedByJob(world: World, { app }: Promised, lost: Machine): boolean {
  return app.name === world.appWithJob && [...world.managers.truth.all("volume")]
    .filter(({ ID }) => ID.includes(app.name))
    .some((volume) => placeOn(volume, lost.id)?.Stop?.Cause === "tasks");
}

/** Apps that need a person wait for the named command, and run after it. */
export async function checkCommands(
  person: Person,
  promises: readonly Promised[],
  lost: Machine,
): Promise<void> {
  const { world } = person;
  const waiting = promises.filter(({ outlook }) => outlook.Kind === "needs-person");
  if (waiting.length > 0) await world.pass(NOTICED_AFTER_MS);
  for (const promised of waiting) {
    const { app, outlook, words } = promised;
    if (outlook.Kind !== "needs-person") continue;
    world.writes.allowLoss(app.name, promisedLossMs(promised));
    // A move from the lost machine fails only a moment after a leader has found it down.
    const typeAgain = async (error: unknown) => {
      if (!(error instanceof Refusal) || app.name !== world.appWithJob) throw error;
      await world.pass(RETRY_MS);
      await person.type(outlook.Command);
    };
    await person.type(outlook.Command).catch(typeAgain).catch((error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
      world.expect(false, `the command is refused (${error.message}): ${words}`);
    });
    const runs = await world.passUntil(
      COMMAND_MS,
      () => isOnPromisedMachine(world, promised, lost),
    );
    world.expect(runs, `the command does not help: ${words}`);
  }
}

/** False while the app does not run. It fails the run if the app runs on another machine. */
function isOnPromisedMachine(world: World, promised: Promised, lost: Machine): boolean {
  const { app, status, outlook, words } = promised;
  const machines = machinesOf(world, app, lost);
  if (!("To" in outlook) || outlook.To.length === MAX_NAMED_MACHINES) return machines.length > 0;
  const named = [...outlook.To, ...status.Machines];
  world.expect(machines.every((name) => named.includes(name)), `it runs on ${machines}: ${words}`);
  return machines.length > 0;
}
