/** Planned stops lose no write: real agents and managers with simulated engines, in virtual time. */
import assert from "node:assert/strict";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { copyOutlook } from "@/src/features/stacks/status/core/copy_outlook.ts";
import { dataNote } from "@/src/core/data/waits/data_flaws.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { stoppedSpec } from "@/src/model/services/stopped.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { DEFAULT_STANDBY } from "@/src/model/stacks/standby.ts";
import { contains } from "../../sim/control/data/history.ts";
import type { Machine } from "../../sim/control/data/machine.ts";
import { update } from "../../sim/control/data/service_commands.ts";
import { mountOf } from "../../sim/control/data/specs.ts";
import { Machines } from "./machines.ts";

const MINUTE = 60_000;
const DB: ServiceSpec = {
  Name: "db",
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: "good:1", Mounts: [mountOf("data")] } },
};

/** Three machines, of which `home` runs the service `db`. Its volume `data` has a copy. */
class Cluster extends Machines {
  static async start(): Promise<Cluster> {
    const cluster = new Cluster();
    const { world } = cluster;
    await cluster.form();
    await world.passWhile(world.call("service.create", { spec: DB }));
    await cluster.pass(15_000);
    const plan = { Count: 2, ...DEFAULT_STANDBY };
    await world.passWhile(world.call("volume.update", { name: "data", plan }));
    await cluster.pass(25_000);
    cluster.home = cluster.runsOn!;
    assert.equal(cluster.volume.Copies?.length, 1);
    return cluster;
  }

  get runsOn(): Machine | undefined {
    return this.world.machines.find(({ executor }) => executor.running().length > 0);
  }

  get volume() {
    return this.world.managers.truth.get("volume", "data")!;
  }

  get service() {
    return this.world.managers.truth.byName("service", "db")!;
  }

  get others(): Machine[] {
    return this.world.machines.filter((machine) => machine !== this.home);
  }

  /** What the service's newest task says about its wait or its data. */
  get message(): string {
    const task = this.world.all("task").find(({ DesiredState }) => DesiredState === "running")!;
    return dataNote(this.world.managers.truth, task) ?? task.Status.Err ?? "";
  }

  /** What `fleet status` builds on. */
  get outlook() {
    const { managers: { truth }, time } = this.world;
    return copyOutlook(truth, copiedSets(truth)[0]!, time.now())!;
  }

  setAvailability(Availability: "active" | "drain"): Promise<void> {
    return this.changeNode(
      this.home,
      (node) => ({ ...node, Spec: { ...node.Spec, Availability } }),
    );
  }

  async shutDown(): Promise<void> {
    await this.world.passWhile(this.home.node!.prepareStop("shutdown"));
    await this.cutPower();
  }

  assertLosslessFailover(): void {
    assert(this.runsOn && this.runsOn !== this.home, this.message);
    const lastWrite = this.home.disk.dirs.get("data")!.history!;
    assert(contains(this.runsOn.disk.dirs.get("data")!.history, lastWrite));
    assert.match(this.message, /made after its tasks stopped: no write was lost/);
  }

  assertWaits(cause: RegExp): void {
    assert.equal(this.runsOn?.name, undefined);
    assert.match(this.message, cause);
    assert.match(this.message, /the copy may lack the last writes.*fleet volume use-copy data/);
  }
}

function test(name: string, body: (cluster: Cluster) => Promise<void>): void {
  Deno.test(name, async () => {
    const cluster = await Cluster.start();
    try {
      await body(cluster);
    } finally {
      await cluster.end();
    }
  });
}

test("after a shutdown, the last copy takes over at once, with every write", async (c) => {
  await c.shutDown();
  assert.equal(c.outlook.loss.UpToMs, 0);
  await c.pass(8_000);
  c.assertLosslessFailover();
});

test("after a cancelled shutdown, a node that is cut off leaves its task to the copy", async (c) => {
  await c.shutDown();
  c.home.hasPower = true;
  c.home.troubles.delete("agent");
  c.home.node!.connected = false;
  c.home.node!.start();
  for (let second = 0; second < 60; second++) {
    await c.pass(1_000);
    assert.deepEqual(c.home.executor.running(), []);
  }
  c.assertLosslessFailover();
});

test("after a cancelled poweroff, a Compose project has the same container again", async (c) => {
  const Labels = { [RULES_LABEL]: "compose" };
  await c.world.passWhile(update(c.world, c.service, { ...c.service.Spec, Labels }));
  await c.pass(MINUTE);
  const containers = c.home.executor.running();
  assert.equal(containers.length, 1);
  await c.shutDown();
  c.home.hasPower = true;
  c.home.troubles.delete("agent");
  c.home.node!.start();
  await c.pass(MINUTE);
  assert.deepEqual(c.home.executor.running(), containers);
});

test("after a power cut, the copy runs within 36 s", async (c) => {
  await c.cutPower();
  await c.pass(28_000);
  assert.equal(c.runsOn?.name, undefined);
  await c.pass(5_500);
  assert(c.world.all("task").find(({ DesiredState }) => DesiredState === "running")?.NodeID);
  await c.pass(2_500);
  assert(c.runsOn);
  // The simulated engine takes a random time to confirm the start.
  await c.pass(1_500);
  assert.match(c.message, /of later changes are lost/);
});

test("a new leader counts a lease from its election", async (c) => {
  await c.cutPower();
  await c.world.passWhile(c.world.managers.elect(true));
  await c.pass(32_000);
  assert.equal(c.runsOn?.name, undefined);
  await c.pass(4_000);
  assert(c.runsOn);
});

test("a cable that is out for 15 s stops nothing", async (c) => {
  const [container] = c.home.executor.running();
  c.home.node!.connected = false;
  await c.pass(15_000);
  c.home.node!.connected = true;
  await c.pass(MINUTE);
  assert.deepEqual(c.home.executor.running(), [container]);
});

test("the last copy of a shutdown outlasts a change of leader", async (c) => {
  c.world.time.after(100, () => void c.world.managers.elect(true));
  await c.shutDown();
  await c.pass(2 * MINUTE);
  c.assertLosslessFailover();
});

test("machines that shut down together wait for the last copy", async (c) => {
  const shutDown = async (machine: Machine) => {
    await machine.node!.prepareStop("shutdown");
    machine.hasPower = false;
    machine.troubles.add("agent");
    machine.node!.stop(true);
  };
  const first = shutDown(c.home);
  await c.pass(200);
  await c.world.passWhile(Promise.all([first, ...c.others.map(shutDown)]));
  await c.pass(10 * MINUTE);
  for (const machine of c.others) c.powerOn(machine);
  await c.pass(2 * MINUTE);
  c.assertLosslessFailover();
});

test("a machine that is back in time continues, and a later power cut fails over", async (c) => {
  await c.shutDown();
  c.powerOn();
  await c.pass(20_000);
  assert.equal(c.runsOn?.name, c.home.name);
  assert(c.volume.Places.every(({ Stop }) => !Stop));
  await c.cutPower();
  await c.pass(90_000);
  assert.match(c.message, /up to \d+ s of later changes are lost/);
});

test("a shutdown without a last copy waits for its machine", async (c) => {
  const announced = c.home.node!.prepareStop("shutdown");
  await c.pass(100);
  await c.cutPower();
  await c.pass(10 * MINUTE);
  await announced;
  c.assertWaits(/was shut down/);
  assert.equal(c.outlook.waitMs, "never");
  c.powerOn();
  await c.pass(30_000);
  assert.equal(c.runsOn?.name, c.home.name);
});

test("a shutdown does not wait for a last copy that keeps failing", async (c) => {
  // Their sessions stay, but every transfer to them fails.
  for (const machine of c.others) machine.troubles.add("engine");
  const beganMs = c.world.time.monotonic();
  await c.shutDown();
  assert(c.world.time.monotonic() - beganMs < 50_000);
  for (const machine of c.others) machine.troubles.delete("engine");
  await c.pass(10 * MINUTE);
  c.assertWaits(/was shut down/);
});

test("a shutdown outlasts one failure of its last copy", async (c) => {
  for (const machine of c.others) machine.troubles.add("engine");
  c.world.time.after(8_000, () => c.others.forEach(({ troubles }) => troubles.delete("engine")));
  await c.shutDown();
  assert.equal(c.volume.Places[0]!.Stop?.FailedCopies, 1);
  await c.pass(90_000);
  c.assertLosslessFailover();
});

test("a node that reaches no manager at its shutdown stops writing at once", async (c) => {
  c.home.node!.connected = false;
  const stopped = c.home.node!.prepareStop("shutdown");
  await c.pass(6_000);
  assert.equal(c.runsOn?.name, undefined);
  await c.world.passWhile(stopped);
});

test("a machine that shuts down after the managers is waited for", async (c) => {
  await c.world.passWhile(c.world.managers.stop());
  await c.shutDown();
  for (const machine of c.others) await c.cutPower(machine);
  await c.pass(10 * MINUTE);
  for (const machine of c.others) c.powerOn(machine);
  await c.world.passWhile(c.world.managers.elect(false));
  await c.pass(MINUTE);
  // The next leader has seen no outage.
  await c.world.passWhile(c.world.managers.elect(true));
  await c.pass(10 * MINUTE);
  c.assertWaits(/h\d may have been shut down while the cluster had no leader/);
  c.powerOn();
  await c.pass(30_000);
  assert.equal(c.runsOn?.name, c.home.name);
  await c.cutPower();
  await c.pass(90_000);
  assert.match(c.message, /of later changes are lost/);
});

test("a machine is waited for if the first leader after an outage is lost at once", async (c) => {
  const { managers } = c.world;
  await c.world.passWhile(managers.stop());
  await c.shutDown();
  await c.world.passWhile(managers.elect(false).then(() => managers.elect(true, false)));
  await c.pass(10 * MINUTE);
  c.assertWaits(/while the cluster had no leader/);
});

test("a machine that was cut off just before the whole house went down is waited for", async (c) => {
  c.home.node!.connected = false;
  await c.shutDown();
  await c.world.passWhile(c.world.managers.stop());
  await c.pass(10 * MINUTE);
  await c.world.passWhile(c.world.managers.elect(false));
  await c.pass(10 * MINUTE);
  c.assertWaits(/while the cluster had no leader/);
});

for (const seconds of [5, 14, 16, 25, 60]) {
  test(`a shutdown loses no write while the leader is missing for ${seconds} s`, async (c) => {
    await c.world.passWhile(c.world.managers.stop());
    c.world.time.after(seconds * 1000, () => void c.world.managers.elect(false));
    await c.shutDown();
    await c.pass(5 * MINUTE);
    if (seconds < 60) c.assertLosslessFailover();
    else c.assertWaits(/while the cluster had no leader/);
  });
}

test("a last copy still takes over after an outage of the managers", async (c) => {
  await c.shutDown();
  await c.world.passWhile(c.world.managers.stop());
  await c.pass(10 * MINUTE);
  await c.world.passWhile(c.world.managers.elect(false));
  await c.pass(2 * MINUTE);
  c.assertLosslessFailover();
});

test("the copy replaces a volume that its machine has lost during an outage", async (c) => {
  await c.world.passWhile(c.world.managers.stop());
  await c.cutPower();
  c.home.disk.dirs.delete("data");
  await c.pass(MINUTE);
  await c.world.passWhile(c.world.managers.elect(false));
  await c.pass(MINUTE);
  c.powerOn();
  await c.pass(3 * MINUTE);
  assert.match(c.message, /of later changes are lost/);
});

test("a power cut that takes the leader too fails over by itself", async (c) => {
  await c.world.passWhile(c.world.managers.stop());
  await c.cutPower();
  await c.pass(10_000);
  await c.world.passWhile(c.world.managers.elect(false));
  await c.pass(90_000);
  assert.match(c.message, /of later changes are lost/);
});

test("a stopped agent cannot announce a shutdown, so its data waits", async (c) => {
  await c.world.passWhile(c.home.node!.prepareStop("agent"));
  assert.equal(c.runsOn?.name, c.home.name);
  await c.cutPower();
  await c.pass(10 * MINUTE);
  c.assertWaits(/the agent of h\d was stopped/);
});

test("a drained machine that is switched off later loses no write", async (c) => {
  await c.setAvailability("drain");
  await c.pass(15_000);
  await c.cutPower();
  await c.pass(90_000);
  c.assertLosslessFailover();
});

test("a drained machine that is switched off at once is waited for", async (c) => {
  await c.setAvailability("drain");
  await c.cutPower();
  await c.pass(8_000);
  await c.setAvailability("active");
  await c.pass(10 * MINUTE);
  c.assertWaits(/was drained/);
  const nodeId = c.volume.Copies![0]!.NodeID;
  await c.world.passWhile(c.world.call("volume.take-over", { name: "data", nodeId }));
  await c.pass(30_000);
  assert.match(c.message, /of later changes are lost/);
});

test("a drain after a power cut is no planned stop", async (c) => {
  await c.cutPower();
  await c.pass(20_000);
  await c.setAvailability("drain");
  await c.pass(70_000);
  assert.match(c.message, /of later changes are lost/);
});

test("a stopped service gets a last copy, and waits if it has none", async (c) => {
  const { Spec } = c.service;
  const stopThenStart = async (untilOffMs: number) => {
    await c.world.passWhile(update(c.world, c.service, stoppedSpec(Spec)!));
    await c.pass(untilOffMs);
    await c.cutPower();
    await c.pass(20_000);
    await c.world.passWhile(update(c.world, c.service, Spec));
    await c.pass(5 * MINUTE);
  };
  await stopThenStart(100);
  c.assertWaits(/its tasks on h\d were stopped/);
  c.powerOn();
  await c.pass(30_000);
  await stopThenStart(15_000);
  c.assertLosslessFailover();
});

test("a crash of the program is no planned stop", async (c) => {
  const { executor } = c.home;
  executor.end(executor.running()[0]!, { code: 1 });
  await c.pass(1_000);
  await c.cutPower();
  await c.pass(2 * MINUTE);
  assert.match(c.message, /of later changes are lost/);
});

test("the data of a node that is removed while it runs does not fail over", async (c) => {
  await c.world.passWhile(c.world.call("node.remove", { id: c.home.node!.id, force: true }));
  await c.pass(10 * MINUTE);
  c.assertWaits(/h\d was removed while it ran/);
});

test("a node that leaves, and is then removed, hands over every write", async (c) => {
  const id = c.home.node!.id;
  await c.world.passWhile(c.home.node!.prepareStop("leave"));
  await c.world.passWhile(c.home.leave());
  await c.world.passWhile(c.world.call("node.remove", { id, force: true }));
  await c.pass(30_000);
  c.assertLosslessFailover();
});

test("unchanged data is not sent again, and its copy's time advances", async (c) => {
  await c.world.passWhile(update(c.world, c.service, stoppedSpec(c.service.Spec)!));
  await c.pass(15_000);
  c.lines.length = 0;
  await c.pass(10 * MINUTE);
  assert.deepEqual(c.lines.filter((line) => line.includes("data-offer")), []);
  assert(c.world.time.now() - Date.parse(c.volume.Copies![0]!.At) <= 65_000);
});
