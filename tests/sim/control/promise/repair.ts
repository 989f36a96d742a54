/** Founds the cluster, and makes all well again after an event, as a person would. */
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import type { AppStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { CLUSTER_DEFAULTS } from "@/src/model/cluster/cluster.ts";
import type { Machine } from "./machine.ts";
import type { AppOptions } from "./options.ts";
import type { Person } from "./person.ts";
import { machinesOf } from "./promises.ts";
import { Refusal } from "./terminal.ts";
import type { World } from "./world.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

/** It covers the longest wait of a return after three losses of a home, and a failing update. */
const WELL_WITHIN_MS = 25 * 60_000;
/** The person lets the cluster work for this long before each piece of advice. */
const PATIENCE_MS = 60_000;
const LOOK_EVERY_MS = 5_000;

export async function found(person: Person): Promise<void> {
  const { world, world: { managers, machines, options, quorum } } = person;
  for (const machine of machines) machine.install();
  for (const machine of machines.slice(0, options.managers)) quorum.add(machine);
  for (const machine of machines) machine.startAgent();
  await world.passUntil(Infinity, () => quorum.leader !== undefined);
  await world.passWhile(managers.write((tx) =>
    tx.create("cluster", {
      ID: "cluster",
      Spec: initialClusterSpec(undefined),
      RootCA: { CACert: "", CAKey: "key", JoinTokens: { Worker: "", Manager: "" } },
      DefaultAddrPool: [...CLUSTER_DEFAULTS.addrPool],
      SubnetSize: CLUSTER_DEFAULTS.subnetSize,
      Levels: OWN_LEVELS,
      Policy: { Volumes: "stay" },
    })
  ));
  for (const machine of machines) await register(world, machine);
  const isReady = ({ id }: Machine) => managers.truth.get("node", id)!.Status.State === "ready";
  await world.passUntil(Infinity, () => machines.every(isReady));
  const repository = { url: "/backups", password: "a long password", env: {} };
  await world.passWhile(managers.call("repository.set", repository));
  for (const app of options.apps) {
    await person.deploy(app);
    await world.pass(10_000);
    if (app.standby) await person.stack(app.name, "standby", app.standby);
  }
}

async function register(world: World, machine: Machine): Promise<void> {
  const Role = world.quorum.memberOn(machine) ? "manager" : "worker";
  await world.passWhile(world.managers.write((tx) =>
    tx.create("node", {
      ID: machine.id,
      Spec: { Labels: {}, Role, Availability: "active" },
      Status: { State: "unknown", Message: "joined, not connected yet" },
      Role,
    })
  ));
}

/**
 * Removes the node of a machine that is off, and joins a new machine under its name.
 * @param unprotected the apps that have no copy to start from
 */
export async function replaceMachine(
  person: Person,
  machine: Machine,
  unprotected: readonly AppOptions[],
): Promise<void> {
  const { world } = person;
  world.trace(`${machine.name} is replaced`);
  await person.changeNode(machine, { Role: "worker" });
  world.quorum.remove(machine);
  await world.passWhile(world.managers.call("node.remove", { id: machine.id, force: true }));
  for (const app of unprotected) await giveUpData(person, app, machine.id);
  machine.install();
  await register(world, machine);
  machine.boot();
}

/** `fleet doctor` never advises this, and the status has said that such an app stays down. */
async function giveUpData(person: Person, app: AppOptions, nodeId: string): Promise<void> {
  const names = [...person.world.managers.truth.all("volume")]
    .filter((volume) => slotsWithDataOn(volume, nodeId).some((slot) => slot.startsWith(app.name)))
    // The advice offers set-aside data.
    .filter(({ Aside }) => !Aside)
    .map(({ ID }) => ID);
  if (names.length > 0) await person.type(`fleet volume reset ${names.join(" ")}`);
}

/** Starts all machines, in any order, and gives them their network and their roles back. */
export async function repairMachines(person: Person): Promise<void> {
  const { world, world: { quorum, machines, options } } = person;
  world.mendNetwork();
  for (const machine of world.shuffled(machines)) {
    machine.hasDeadDisk = false;
    if (!machine.hasPower) machine.boot();
    else if (!machine.hasAgent) machine.startAgent();
    await world.pass(world.random.float() * 20_000);
  }
  await world.passUntil(Infinity, () => machines.every((machine) => quorum.hasLeader(machine)));
  for (const machine of machines.slice(0, options.managers)) {
    if (quorum.memberOn(machine)) continue;
    quorum.add(machine);
    await person.changeNode(machine, { Role: "manager" });
  }
}

/** Follows fleet's advice until every app runs at its home, and its standby is ready. */
export async function untilWell(person: Person): Promise<void> {
  const { world } = person;
  const endMs = world.time.now() + WELL_WITHIN_MS;
  let adviceMs = world.time.now() + PATIENCE_MS;
  for (;; await world.pass(LOOK_EVERY_MS)) {
    const { Apps } = await person.status();
    const wrong = Apps.flatMap((app) => whatIsWrong(world, app) ?? []);
    if (wrong.length === 0 && Apps.length === world.options.apps.length) return;
    world.expect(world.time.now() < endMs, `not well again: ${wrong.join("; ")}`);
    if (world.time.now() < adviceMs) continue;
    adviceMs = world.time.now() + PATIENCE_MS;
    for (const app of Apps) await followAdvice(person, app);
  }
}

function whatIsWrong(world: World, status: AppStatus): string | undefined {
  const { Name, State, Trouble, Home, Standby, IfMachineDies } = status;
  const app = world.options.apps.find(({ name }) => name === Name)!;
  if (State !== "running") return `${Name} is ${State}: ${Trouble?.Reason}`;
  if (Home?.Kind !== "at-home") return `${Name} is not at home: ${JSON.stringify(Home)}`;
  const machines = machinesOf(world, app).join();
  if (machines !== Home.Machine) return `${Name} runs on [${machines}], not on ${Home.Machine}`;
  if (app.standby && Standby.State !== "ready") return `${Name}: ${JSON.stringify(Standby)}`;
  if (IfMachineDies.length === 0) return `${Name} has no outlook`;
  const isLate = IfMachineDies.some((outlook) => "Loss" in outlook && outlook.Loss?.IsGrowing);
  if (isLate) return `the copy of ${Name} is late`;
  return world.hasJob ? "a job is under way" : undefined;
}

/** Types the first command that `fleet status` or `fleet doctor` names for the app. */
export async function followAdvice(
  person: Person,
  { Name, State, Home }: AppStatus,
): Promise<void> {
  const isDown = State === "down" || State === "partly-down";
  const advice = isDown
    ? (await person.problems()).filter(({ Subject }) => Subject.includes(Name))
      .map(({ Sentence, WayOut }) => `${Sentence}; ${WayOut}`)
    : [Home?.Kind === "away" ? Home.ReturnText : ""];
  const [command] = COMMAND.exec(advice.join("; ")) ?? [];
  if (command === undefined) return;
  person.world.trace(advice.join("; "));
  await person.type(command).catch((error: unknown) => {
    if (!(error instanceof Refusal)) throw error;
  });
}

/** The commands that change something. */
const COMMAND =
  /fleet (stack|volume) (failover|move|cancel|reset|use-copy|restore|rollback) [^;,]*/;
