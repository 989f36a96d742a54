/** Three machines with real agents and managers, and simulated engines, in virtual time. */
import assert from "node:assert/strict";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Machine } from "../../sim/control/data/machine.ts";
import { drawDataOptions } from "../../sim/control/data/options.ts";
import { World } from "../../sim/control/data/world.ts";

export class Machines {
  readonly lines: string[] = [];
  readonly world = new World({ ...drawDataOptions(1), nodes: 3 }, (line) => this.lines.push(line));
  /** The machine with the data. */
  home!: Machine;

  async form(): Promise<void> {
    const { world } = this;
    world.weather.calm = true;
    world.managers.start();
    await world.passWhile(world.managers.write((tx) =>
      tx.create("cluster", {
        ID: "cluster",
        Spec: initialClusterSpec(undefined),
        RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
        Policy: { Volumes: "stay" },
      })
    ));
    for (const machine of world.machines) await world.passWhile(machine.join("a"));
  }

  async end(): Promise<void> {
    const { world } = this;
    const machines = world.machines.map((machine) => machine.leave());
    await world.passWhile(Promise.all([...machines, world.managers.stop()]));
  }

  async pass(ms: number): Promise<void> {
    await this.world.time.pass(ms);
    assert.equal(this.world.failure, undefined);
  }

  async changeNode({ node }: Machine, change: (node: Node) => Node): Promise<void> {
    const { managers } = this.world;
    await this.world.passWhile(
      managers.write((tx) => tx.update("node", change(tx.get("node", node!.id)!))),
    );
  }

  async cutPower(machine = this.home): Promise<void> {
    machine.hasPower = false;
    machine.troubles.add("agent");
    machine.node!.stop(true);
    await this.world.passWhile(machine.node!.settled());
  }

  powerOn(machine = this.home): void {
    machine.hasPower = true;
    machine.bootedMs = this.world.time.monotonic();
    machine.troubles.delete("agent");
    machine.node!.start();
  }
}
