/** What happens to the machines, and what must follow from it. All is well before each event. */
import { sleep } from "@/src/base/clock.ts";
import type { Machine } from "./machine.ts";
import type { Person } from "./person.ts";
import {
  allowFailovers,
  allowReportedLosses,
  allowUsualLoss,
  checkAutomatic,
  checkCommands,
  isRunning,
  machinesOf,
  type Promised,
  promisesAbout,
} from "./promises.ts";
import { reboot, rebootAndPowerCut, rebootAndWrite, rebootThreeTimes } from "./reboots.ts";
import { followAdvice, replaceMachine } from "./repair.ts";
import type { World } from "./world.ts";
import { updateJobOf } from "@/src/features/updates/job/model/update.ts";

export interface Event {
  /** How often it is drawn. An event with 0 occurs only in runs that name it. */
  readonly weight: number;
  /** Whether a job can be under way when it begins. */
  readonly meetsJobs?: true;
  readonly happen: (person: Person) => Promise<void>;
}

/** Longer than every failover and every interval between copies. */
const A_WHILE_MS = 240_000;
/** After a power cut of the house, the managers wait this long for a slow boot. */
const SLOW_BOOT_MS = 5 * 60_000;
/** A node needs this long to be sure that its disk is dead. */
const DISK_NOTICE_MS = 30_000;
/** Within this time, the leader lets old set-aside data expire. */
const EXPIRY_ROUND_MS = 65 * 60_000;

export const EVENTS: Readonly<Record<string, Event>> = {
  "nothing": { weight: 1, happen: nothingHappens },
  "power cut": { weight: 8, meetsJobs: true, happen: powerCut },
  "power cut of the first machine": {
    weight: 1,
    happen: (person) => powerCut(person, person.world.machines[0]),
  },
  "power cut and a step of all clocks": { weight: 0, meetsJobs: true, happen: powerCutWithStep },
  "short power cut": { weight: 2, meetsJobs: true, happen: shortPowerCut },
  "machine dies for good": { weight: 2, meetsJobs: true, happen: deathForGood },
  "cable is pulled": { weight: 3, meetsJobs: true, happen: cableIsPulled },
  "partial split": { weight: 2, meetsJobs: true, happen: partialSplit },
  "agent crashes": { weight: 1, meetsJobs: true, happen: agentCrashes },
  "data disk dies": { weight: 3, happen: dataDiskDies },
  "boot without Docker's disk": { weight: 2, happen: bootWithoutDisk },
  "boot without a volume": { weight: 0, happen: bootWithoutVolume },
  "shutdown": { weight: 3, meetsJobs: true, happen: shutdown },
  "reboot": { weight: 0, happen: reboot },
  "three reboots": { weight: 0, happen: rebootThreeTimes },
  "reboot, and a write at home": { weight: 0, happen: rebootAndWrite },
  "reboot, and a power cut of the standby": { weight: 0, happen: rebootAndPowerCut },
  "drain": { weight: 2, meetsJobs: true, happen: drain },
  "stop, then a power cut": { weight: 1, happen: stopThenPowerCut },
  "the others shut down": { weight: 2, happen: othersShutDown },
  "the leader shuts down, and then the others": { weight: 0, happen: leaderShutsDownFirst },
  "the others lose their power": { weight: 1, happen: othersLosePower },
  "all shut down": { weight: 2, happen: allShutDown },
  "shutdown after a power cut of two managers": { weight: 0, happen: shutdownAfterPowerCut },
  "shutdown after a power cut of the only manager": { weight: 0, happen: shutdownAfterManager },
  "power cut of the house": { weight: 3, happen: housePowerCut },
  "power cut after a cleared cache": { weight: 0, happen: powerCutAfterClearedCache },
  "death after a move": { weight: 0, happen: deathAfterMove },
  "death right after a rollback": { weight: 0, happen: deathAfterRollback },
  "dead disk right after a rollback": { weight: 0, happen: deadDiskAfterRollback },
  "power cut of the house, and the agents start twice": {
    weight: 0,
    happen: (person) => housePowerCut(person, (others) => bootAll(others, bootWithTwoStarts)),
  },
  "the power of the house flickers": {
    weight: 0,
    happen: (person) => housePowerCut(person, flicker),
  },
  "the power fails again before the workers are back": {
    weight: 0,
    happen: (person) => housePowerCut(person, cutBeforeWorkers),
  },
  "one machine outlasts the second power cut": {
    weight: 0,
    happen: (person) => housePowerCut(person, cutAllButOne),
  },
  "shutdown without a leader, and then a power cut of the house": {
    weight: 0,
    happen: shutdownBeforeHouseCut,
  },
  "shutdown without a leader, and then a power cut of the witness": {
    weight: 0,
    happen: shutdownBeforeWitnessCut,
  },
};

/** Mostly a machine with an app. */
function victim(world: World): Machine {
  const busy = world.machines.filter(({ disk }) => disk.programs.size > 0);
  return world.pick(busy.length > 0 && world.chance(0.85) ? busy : world.machines);
}

const othersOf = (world: World, machine: Machine): Machine[] =>
  world.machines.filter((other) => other !== machine);

async function readPromises(person: Person, machine: Machine): Promise<Promised[]> {
  const { world } = person;
  const status = await person.status();
  // An app that its job has just stopped runs on no machine, so the status has no line for it.
  const busy = world.options.apps.find(({ name }) => name === world.appWithJob);
  const outlooks = status.Apps.find(({ Name }) => Name === busy?.name)?.IfMachineDies ?? [];
  if (busy && outlooks.length === 0) allowUsualLoss(world, busy);
  return promisesAbout(world, status, machine);
}

/** Returns a check that the programs of these machines have run ever since. */
function watchPrograms(world: World, machines: readonly Machine[]): () => void {
  const programs = machines.flatMap(({ disk }) => [...disk.programs.values()]);
  return () => {
    const ended = programs.find(({ endedMs }) => endedMs !== undefined);
    world.expect(!ended, `${ended?.slot} on ${ended?.machine} was stopped without a need`);
  };
}

/** Only the clocks step. No program stops, and no promise changes. */
async function nothingHappens(person: Person): Promise<void> {
  const { world } = person;
  const checkUndisturbed = watchPrograms(world, world.machines);
  const readLines = async () => {
    const status = await person.status();
    return world.machines.flatMap((machine) => promisesAbout(world, status, machine))
      // A backup grows older by itself.
      .map(({ words }) => words.replace(/; last backup .*/, "")).join("; ");
  };
  const before = await readLines();
  for (let passedMs = 0; passedMs < A_WHILE_MS; passedMs += 20_000) {
    await world.pass(20_000);
    const lines = await readLines();
    world.expect(lines === before, `the promise has changed from "${before}" to "${lines}"`);
  }
  checkUndisturbed();
}

async function powerCut(person: Person, machine = victim(person.world)): Promise<void> {
  await cutPower(person, machine, await readPromises(person, machine));
}

async function cutPower(
  person: Person,
  machine: Machine,
  promises: readonly Promised[],
): Promise<void> {
  const { world } = person;
  await world.passWhile(machine.losePower());
  const held = await checkAutomatic(world, promises, machine);
  await checkCommands(person, [...promises, ...held], machine);
}

/** The app starts with the data that it had, and the last good copy is named before and after. */
async function powerCutAfterClearedCache(person: Person): Promise<void> {
  const { world } = person;
  const machine = world.machines[world.options.apps[0]!.home]!;
  const lossProblem = async () =>
    (await person.problems()).find(({ Kind }) => Kind === "copy-loss")?.WayOut;
  for (const name of machine.disk.dirs.keys()) machine.disk.emptied.add(name);
  await world.pass(A_WHILE_MS);
  machine.disk.emptied.clear();
  const wayOut = await lossProblem();
  const promises = await readPromises(person, machine);
  const failsOver = promises.every(({ outlook }) => outlook.Kind === "fails-over");
  world.expect(wayOut !== undefined && failsOver, "a cleared cache has ended the failover");
  await cutPower(person, machine, promises);
  await world.pass(A_WHILE_MS);
  world.expect(await lossProblem() === wayOut, "no problem names the last good copy");
}

function powerCutWithStep(person: Person): Promise<void> {
  for (const machine of person.world.machines) machine.aheadMs += 3_600_000;
  return powerCut(person, person.world.machines[0]);
}

/** The machine is back at any point of the failover. */
async function shortPowerCut(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  allowFailovers(world, await readPromises(person, machine));
  await world.passWhile(machine.losePower());
  await world.pass(world.random.float() * 80_000);
}

/** Leaves the standby with the data of the newer version. Returns the app's machine. */
async function rollBackAfterCopies(person: Person): Promise<Machine> {
  const { world } = person;
  const app = world.options.apps[0]!;
  const updateMs = world.time.now();
  await person.deploy(app, { isSafe: true });
  await world.pass(A_WHILE_MS);
  world.writes.allowReturn(app.name, updateMs);
  await person.stack(app.name, "update/undo");
  await world.passUntil(A_WHILE_MS, () => !updateJobOf(world.managers.truth, app.name));
  return world.machines[app.home]!;
}

async function deathAfterRollback(person: Person): Promise<void> {
  const machine = await rollBackAfterCopies(person);
  await person.world.passWhile(machine.losePower());
  await person.world.pass(A_WHILE_MS);
  await replaceMachine(person, machine, []);
}

async function deadDiskAfterRollback(person: Person): Promise<void> {
  const { world } = person;
  (await rollBackAfterCopies(person)).loseDataDisk();
  for (let advices = 0; advices < 2; advices++) {
    await world.pass(A_WHILE_MS);
    await followAdvice(person, (await person.status()).Apps[0]!);
  }
  await world.pass(A_WHILE_MS);
  world.expect(isRunning(world, world.options.apps[0]!), "the advice has not brought the app back");
}

async function deathForGood(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  const promises = await readPromises(person, machine);
  await cutPower(person, machine, promises);
  await world.pass(A_WHILE_MS);
  const hasLeader = othersOf(world, machine).some((other) => world.quorum.hasLeader(other));
  const unprotected = world.options.apps.filter((app) =>
    !app.standby || promises.some((each) => each.app === app && each.outlook.Kind === "stays-down")
  );
  // An update without a copy waits for its machine, and giving it up removes the app.
  const hasUpdate = unprotected.some(({ name }) => updateJobOf(world.managers.truth, name));
  if (hasLeader && !hasUpdate) await replaceMachine(person, machine, unprotected);
}

async function cableIsPulled(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  const promises = await readPromises(person, machine);
  world.cut(machine, othersOf(world, machine));
  await checkAutomatic(world, promises, machine, { isCutOff: true });
}

/** Two machines cannot hear each other. An app may fail over, and runs in any case. */
async function partialSplit(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  const other = world.pick(othersOf(world, machine));
  for (const each of [machine, other]) {
    allowFailovers(world, await readPromises(person, each), { isCutOff: true });
  }
  world.cut(machine, [other]);
  await world.pass(A_WHILE_MS);
  const down = world.options.apps
    .find((app) => app.name !== world.appWithJob && !isRunning(world, app));
  world.expect(!down, `${down?.name} does not run`);
}

/** Its containers run on, so no copy may take over. */
async function agentCrashes({ world }: Person): Promise<void> {
  const machine = victim(world);
  // Without a forwarded port, nothing shows that the machine is there. The manual names this limit.
  if (world.isBehindNat(machine) && !world.isForwardedTo(machine)) return;
  world.trace(`the agent of ${machine.name} crashes`);
  await world.passWhile(machine.stopAgent());
  await world.pass(world.random.float() * A_WHILE_MS);
}

async function dataDiskDies(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  const promises = (await readPromises(person, machine))
    .filter(({ outlook }) => "Loss" in outlook && outlook.Loss);
  allowReportedLosses(world, machine);
  machine.loseDataDisk();
  await world.pass(DISK_NOTICE_MS);
  await checkAutomatic(world, promises, machine);
  await checkCommands(person, promises, machine);
}

/** The data is still on its disk, so only an automatic failover may give writes up. */
async function bootWithoutDisk(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  allowReportedLosses(world, machine);
  await world.passWhile(machine.losePower());
  machine.unmountDockerDisk();
  machine.boot();
  await world.pass(A_WHILE_MS);
  await world.passWhile(machine.shutDown());
  machine.mountDockerDisk();
}

/** The copy replaces all data of the app at once. */
async function bootWithoutVolume({ world }: Person): Promise<void> {
  const app = world.options.apps[0]!;
  const machine = world.machines[app.home]!;
  allowUsualLoss(world, app);
  await world.passWhile(machine.losePower());
  await world.pass(20_000);
  machine.disk.dirs.delete(`${app.name}_data`);
  machine.boot();
  await world.pass(20_000);
  const runs = machinesOf(world, app, machine).length > 0 && machine.disk.programs.size === 0;
  world.expect(runs, `${app.name} runs on [${machinesOf(world, app)}]`);
}

/** The old data is the last copy, so it expires only after the new machine is back. */
async function deathAfterMove(person: Person): Promise<void> {
  const { world } = person;
  const { name, home } = world.options.apps[0]!;
  const from = world.machines[home]!;
  const to = world.pick(othersOf(world, from));
  await person.stack(name, "move", { Node: to.name });
  await world.pass(A_WHILE_MS);
  await world.passWhile(to.losePower());
  await world.pass(EXPIRY_ROUND_MS);
  world.expect(from.setAside.size > 0, `the last data of ${name} has expired`);
  to.boot();
  await world.pass(EXPIRY_ROUND_MS);
  world.expect(from.setAside.size === 0, `the old data of ${name} does not expire`);
}

async function shutdown({ world }: Person): Promise<void> {
  await world.passWhile(victim(world).shutDown());
  await world.pass(world.random.float() * A_WHILE_MS);
}

async function drain(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  await person.changeNode(machine, { Availability: "drain" });
  await world.pass(world.random.float() * A_WHILE_MS);
  await person.changeNode(machine, { Availability: "active" });
}

async function stopThenPowerCut(person: Person): Promise<void> {
  const { world } = person;
  const app = world.pick(world.options.apps);
  const machine = world.machine(world.programsOf(app.name)[0]!.machine);
  const others = (await readPromises(person, machine)).filter((promised) => promised.app !== app);
  await person.operate(app.name, "stop");
  await world.passUntil(A_WHILE_MS, () => world.programsOf(app.name).length === 0);
  await world.pass(world.random.float() * 10_000);
  allowFailovers(world, others);
  await world.passWhile(machine.losePower());
  await world.pass(A_WHILE_MS);
  machine.boot();
  await world.pass(60_000);
  await person.operate(app.name, "start");
}

/** The machine that stays on keeps its apps running. */
async function othersShutDown({ world }: Person): Promise<void> {
  const machine = victim(world);
  const checkUndisturbed = watchPrograms(world, [machine]);
  await shutDownInAnyOrder(world, othersOf(world, machine));
  await world.pass(A_WHILE_MS);
  checkUndisturbed();
}

/** The other managers begin their shutdown during the election. The last machine stays on. */
async function leaderShutsDownFirst({ world }: Person): Promise<void> {
  const machine = world.machines.at(-1)!;
  const checkUndisturbed = watchPrograms(world, [machine]);
  await world.passWhile(world.quorum.leader!.shutDown());
  await world.passWhile(Promise.all(othersOf(world, machine).map((other) => other.shutDown())));
  await world.pass(A_WHILE_MS);
  checkUndisturbed();
}

/** The machine that stays on may stop its apps, and its status must then say so. */
async function othersLosePower(person: Person): Promise<void> {
  const { world } = person;
  const machine = victim(world);
  const others = othersOf(world, machine);
  const apps = world.options.apps.filter((app) => machinesOf(world, app).join() === machine.name);
  await world.passWhile(Promise.all(others.map((other) => other.losePower())));
  await world.pass(A_WHILE_MS);
  // A worker has no status.
  if (!world.quorum.memberOn(machine)) return;
  const { Apps } = await person.status(machine);
  for (const app of apps) {
    const { State, Next } = Apps.find(({ Name }) => Name === app.name)!;
    const runs = isRunning(world, app);
    world.expect((State === "running") === runs, `${app.name} is not ${State}`);
    world.expect(runs || Next?.Command === "fleet recover", `nothing starts ${app.name}`);
  }
}

/** No write is lost, however long one machine stays off. */
async function allShutDown({ world }: Person): Promise<void> {
  await shutDownInAnyOrder(world, world.machines);
  await world.pass(A_WHILE_MS);
  for (const machine of othersOf(world, world.pick(world.machines))) machine.boot();
  await world.pass(SLOW_BOOT_MS + A_WHILE_MS);
}

/** Two managers lose their power. The rest runs on, until the app's worker is shut down. */
async function shutdownAfterPowerCut({ world }: Person): Promise<void> {
  const [, ...lost] = world.quorum.managers;
  const machine = world.machines.at(-1)!;
  if (lost.length !== 2 || lost.includes(machine)) return;
  if (lost.some(({ disk }) => disk.programs.size > 0)) return;
  await world.passWhile(Promise.all(lost.map((manager) => manager.losePower())));
  await world.pass(A_WHILE_MS);
  await world.passWhile(machine.shutDown());
  for (const manager of lost) manager.boot();
  await world.pass(SLOW_BOOT_MS + A_WHILE_MS);
}

/** The workers run on, and are shut down. The manager is back first, and the app's machine last. */
async function shutdownAfterManager({ world }: Person): Promise<void> {
  const [manager, ...workers] = world.machines;
  await world.passWhile(manager!.losePower());
  await world.pass(A_WHILE_MS);
  await shutDownInAnyOrder(world, workers);
  manager!.boot();
  await world.pass(SLOW_BOOT_MS + A_WHILE_MS);
  for (const worker of workers.filter(({ disk }) => disk.dirs.size === 0)) worker.boot();
  await world.pass(SLOW_BOOT_MS + A_WHILE_MS);
}

/** The power cut comes after a leader has heard that some machines had stayed on. */
async function shutdownBeforeHouseCut({ world }: Person): Promise<void> {
  const [manager, ...workers] = world.machines;
  const home = workers.at(-1)!;
  await world.passWhile(manager!.losePower());
  await world.pass(A_WHILE_MS);
  await world.passWhile(home.shutDown());
  manager!.boot();
  await world.pass(60_000);
  await world.passWhile(losePower(othersOf(world, home)));
  await bootAll(othersOf(world, home));
  await world.pass(SLOW_BOOT_MS + A_WHILE_MS);
}

/** No leader ever hears that the witness has outlasted the manager. */
async function shutdownBeforeWitnessCut({ world }: Person): Promise<void> {
  const [manager, witness, home] = world.machines;
  await world.passWhile(manager!.losePower());
  await world.pass(A_WHILE_MS);
  await world.passWhile(home!.shutDown());
  await world.passWhile(witness!.losePower());
  await bootAll([manager!, witness!]);
  await world.pass(SLOW_BOOT_MS + A_WHILE_MS);
}

async function losePower(machines: readonly Machine[]): Promise<void> {
  await Promise.all(machines.map((machine) => machine.losePower()));
}

async function bootAll(
  machines: readonly Machine[],
  boot = async (machine: Machine) => machine.boot(),
): Promise<void> {
  await Promise.all(machines.map(boot));
}

/** The power fails again at each stage: before the election, after it, and late in the wait. */
async function flicker(machines: readonly Machine[], world: World): Promise<void> {
  for (const poweredMs of [500, 5_000, 30_000, A_WHILE_MS]) {
    await bootAll(machines);
    await sleep(world.time, poweredMs);
    await losePower(machines);
    await sleep(world.time, 20_000);
  }
  await bootAll(machines);
}

async function cutBeforeWorkers(machines: readonly Machine[], world: World): Promise<void> {
  const managers = machines.filter((machine) => world.quorum.memberOn(machine));
  await bootAll(managers);
  await sleep(world.time, 60_000);
  await losePower(managers);
  await bootAll(machines);
}

/** When the others are back, the first machine's own power cut is no longer recent. */
async function cutAllButOne(machines: readonly Machine[], world: World): Promise<void> {
  await bootAll(machines);
  await sleep(world.time, A_WHILE_MS);
  await losePower(machines.slice(1));
  await sleep(world.time, A_WHILE_MS);
  await bootAll(machines);
}

/** The router is slower than the machine, whose agent starts again when it gets a new address. */
async function bootWithTwoStarts(machine: Machine): Promise<void> {
  machine.boot();
  await machine.stopAgent();
  machine.startAgent();
}

async function shutDownInAnyOrder(world: World, machines: readonly Machine[]): Promise<void> {
  const longestPauseMs = world.pick([0, 10_000, 120_000]);
  const shutdowns: Promise<void>[] = [];
  for (const machine of world.shuffled(machines)) {
    shutdowns.push(machine.shutDown());
    await world.pass(world.random.float() * longestPauseMs);
  }
  await world.passWhile(Promise.all(shutdowns));
}

/** One machine stays dead. Its apps wait for a slow boot, and then start as promised. */
async function housePowerCut(
  person: Person,
  bringBack: (others: readonly Machine[], world: World) => Promise<void> = (all) => bootAll(all),
): Promise<void> {
  const { world } = person;
  const dead = victim(world);
  const promises = (await readPromises(person, dead))
    .filter(({ outlook }) => outlook.Kind === "fails-over");
  await world.passWhile(losePower(world.machines));
  await world.pass(A_WHILE_MS);
  await world.passWhile(bringBack(othersOf(world, dead), world));
  await world.pass(SLOW_BOOT_MS);
  const early = promises.find(({ app }) => isRunning(world, app));
  world.expect(!early, `${early?.app.name} has not waited for a slow boot`);
  await checkAutomatic(world, promises, dead);
}
