/** Apps with standbys on one machine, when that machine or most managers are lost. */
import assert from "node:assert/strict";
import { appFailover } from "@/src/core/data/failover/app_failover.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { dropOtherManagers } from "@/src/roles/manager/force_new_cluster.ts";
import { contains } from "../../sim/control/data/history.ts";
import type { Machine } from "../../sim/control/data/machine.ts";
import { mountOf } from "../../sim/control/data/specs.ts";
import { Machines } from "./machines.ts";

const MINUTE = 60_000;

const databaseOf = (app: string): ServiceSpec => ({
  Name: `${app}_db`,
  Labels: { [STACK_LABEL]: app },
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: "good:1", Mounts: [mountOf(`${app}_data`)] } },
});

/** All apps run on `home`, and have their copies on the two other machines. */
class Cluster extends Machines {
  readonly apps: string[] = [];

  async start(appCount: number): Promise<void> {
    const { world } = this;
    await this.form();
    this.home = world.machines[0]!;
    await this.setOthers("pause");
    for (let number = 1; number <= appCount; number++) {
      const app = `app${number}`;
      this.apps.push(app);
      await world.passWhile(world.call("service.create", { spec: databaseOf(app) }));
    }
    await this.pass(15_000);
    await this.setOthers("active");
    for (const name of this.apps) await world.passWhile(world.call("stack.standby", { name }));
    await this.pass(2 * MINUTE);
  }

  get others(): Machine[] {
    return this.world.machines.filter((machine) => machine !== this.home);
  }

  /** How many apps run on the other machines. */
  get takenOver(): number {
    return this.others.flatMap(({ executor }) => executor.running()).length;
  }

  async setOthers(Availability: "active" | "pause"): Promise<void> {
    for (const machine of this.others) {
      await this.changeNode(machine, (node) => ({ ...node, Spec: { ...node.Spec, Availability } }));
    }
  }

  hasEveryWrite(app: string): boolean {
    const name = `${app}_data`;
    const lastWrite = this.home.disk.dirs.get(name)!.history!;
    return this.others.some(({ disk }) => contains(disk.dirs.get(name)?.history, lastWrite));
  }

  /** Loses all managers but the one with the copy, which continues as after `fleet recover`. */
  async recoverAlone(): Promise<void> {
    const { world, world: { managers } } = this;
    const copyNodeId = managers.truth.get("volume", "app1_data")!.Copies![0]!.NodeID;
    for (const machine of world.machines) {
      await this.changeNode(
        machine,
        (node) => ({ ...node, Role: "manager", Spec: { ...node.Spec, Role: "manager" } }),
      );
    }
    await world.passWhile(managers.stop());
    for (const machine of world.machines) {
      if (machine.node!.id !== copyNodeId) await this.cutPower(machine);
    }
    await this.pass(10 * MINUTE);
    await world.passWhile(managers.elect(false));
    await world.passWhile(managers.write((tx) => dropOtherManagers(tx, copyNodeId)));
    await this.pass(5 * MINUTE);
  }

  /** Does what `fleet stack failover` asks of the leader. */
  async failOver(app: string): Promise<void> {
    const failover = appFailover(this.world.managers.truth, app);
    assert(failover.kind === "possible");
    for (const { set, copy } of failover.sets) {
      const args = { name: set.names[0]!, nodeId: copy.nodeId };
      await this.world.passWhile(this.world.call("volume.take-over", args));
    }
    await this.pass(30_000);
  }

  get problems(): string {
    const { managers: { truth }, time } = this.world;
    const { Problems } = listProblems(truth, time.now(), {
      selfId: "",
      managers: [],
      silentNodes: [],
    });
    return Problems.map(({ Sentence, WayOut }) => `${Sentence}: ${WayOut}`).join("\n");
  }
}

function test(name: string, appCount: number, body: (cluster: Cluster) => Promise<void>): void {
  Deno.test(name, async () => {
    const cluster = new Cluster();
    try {
      await cluster.start(appCount);
      await body(cluster);
    } finally {
      await cluster.end();
    }
  });
}

test("twenty apps run again within 90 s of a power cut", 20, async (c) => {
  await c.cutPower();
  await c.pass(90_000);
  assert.equal(c.takenOver, 20);
});

test("twenty apps lose no write at a shutdown", 20, async (c) => {
  await c.world.passWhile(c.home.node!.prepareStop("shutdown"));
  await c.cutPower();
  await c.pass(90_000);
  assert.equal(c.takenOver, 20);
  assert.deepEqual(c.apps.filter((app) => !c.hasEveryWrite(app)), []);
});

test("after a recovery, the problems name the command that starts the app", 1, async (c) => {
  await c.recoverAlone();
  assert.equal(c.takenOver, 0);
  assert.match(c.problems, /fleet stack failover app1/);
  await c.failOver("app1");
  assert.equal(c.takenOver, 1);
});

test("after a recovery, the command also starts the app of a removed machine", 1, async (c) => {
  await c.recoverAlone();
  await c.world.passWhile(c.world.call("node.remove", { id: c.home.node!.id, force: true }));
  await c.pass(MINUTE);
  assert.doesNotMatch(c.problems, /arranging the automatic failover/);
  assert.match(c.problems, /fleet stack failover app1/);
  await c.failOver("app1");
  assert.equal(c.takenOver, 1);
});
