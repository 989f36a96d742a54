/** What the simulated person does to nodes, networks and the cluster's settings. */
import type { Node, NodeSpec } from "@/src/model/nodes/node.ts";
import type { Machine } from "./machine.ts";
import { update } from "./service_commands.ts";
import type { Step, World } from "./world.ts";

export function changeNode(world: World, node: Node, change: NodeSpec): Promise<unknown> {
  const spec = { ...node.Spec, ...change };
  return world.call("node.update", { id: node.ID, version: node.Version.Index, spec });
}

export function removeNode(world: World, id: string, force: boolean): Promise<unknown> {
  const word = { verb: "node rm", machine: id.split("n")[0]! } as const;
  return world.said.say(word, () => world.call("node.remove", { id, force }));
}

export async function join(world: World, machine: Machine): Promise<void> {
  world.trace(`${machine.name} joins`);
  await machine.join(world.pick(["a", "b"]));
}

/** A machine that cannot reach the managers leaves without telling them. */
export async function leave(world: World, machine: Machine): Promise<void> {
  const id = machine.node?.id ?? "";
  const tells = machine.isReachable && world.managers.leader !== undefined;
  world.trace(`${machine.name} leaves${tells ? "" : " silently"}`);
  await machine.leave();
  world.said.watch();
  if (!tells) return;
  await world.managers.write((tx) => {
    const node = tx.get("node", id);
    if (!node) return;
    const Status = { ...node.Status, State: "down", Message: "left the cluster" } as const;
    tx.update("node", { ...node, HostnameReleased: true, MayReturn: false, Status });
  });
}

const anyNode = (world: World) => world.pick(world.all("node"));

export const CLUSTER_COMMANDS: Readonly<Record<string, Step>> = {
  "availability": {
    weight: 4,
    methods: ["node.update"],
    run(world) {
      const idle = world.all("node").filter(({ Spec }) => Spec.Availability !== "active");
      return idle.length > 0 && world.chance(0.6)
        ? changeNode(world, world.pick(idle), { Availability: "active" })
        : changeNode(world, anyNode(world), {
          Availability: world.pick(["drain", "drain", "pause"]),
        });
    },
  },
  "node labels": {
    weight: 1,
    run(world) {
      const node = anyNode(world);
      const Labels = { ...node.Spec.Labels, zone: world.pick(["a", "b"]) };
      return changeNode(world, node, { Labels });
    },
  },
  "node rm": {
    weight: 1,
    methods: ["node.remove"],
    run: (world) => removeNode(world, anyNode(world).ID, world.chance(0.5)),
  },
  "leave and join": {
    weight: 2,
    async run(world) {
      const { truth } = world.managers;
      const out = world.machines.filter(({ node }) => !truth.get("node", node?.id ?? ""));
      const machine = world.pick(out.length > 0 ? out : world.machines);
      if (machine.node) await leave(world, machine);
      if (out.length > 0 || world.chance(0.5)) await join(world, machine);
    },
  },
  "back up the cluster": {
    weight: 1,
    run: ({ backups, managers, time }) =>
      void backups.push({ atMs: time.now(), objects: managers.backup() }),
  },
  "restore the cluster": {
    weight: 1.5,
    async run(world) {
      const { managers, machines, time } = world;
      const { atMs: backupMs, objects } = world.pick(world.backups);
      world.trace(`the cluster is restored from a backup of ${time.now() - backupMs} ms ago`);
      await managers.restore(objects);
      const strangers = machines.filter(({ node }) => !managers.truth.get("node", node?.id ?? ""));
      world.restores.push({ atMs: time.now(), backupMs, strangers: strangers.map((m) => m.name) });
      const running = new Set(machines.flatMap(({ executor }) => executor.running()));
      for (const { ID } of world.all("task")) {
        if (!running.has(ID)) world.revivedMs.set(ID, time.now());
      }
    },
  },
  "rebalance": {
    weight: 2,
    methods: ["rebalance.start"],
    run: (world) =>
      world.call("rebalance.start", world.chance(0.7) ? {} : { nodeId: anyNode(world).ID }),
  },
  "policy": {
    weight: 0.7,
    methods: ["policy.update"],
    run: (world) =>
      world.call("policy.update", {
        policy: world.chance(0.5)
          ? { Volumes: world.pick(["stay", "anywhere"]) }
          : { Rebalance: "on-join" },
      }),
  },
  "cluster update": {
    weight: 0.7,
    methods: ["cluster.update"],
    run(world) {
      const { Spec, Version } = world.pick(world.all("cluster"));
      return world.call("cluster.update", {
        version: Version.Index,
        spec: {
          ...Spec,
          Orchestration: { TaskHistoryRetentionLimit: world.pick([0, 1, 5]) },
          Dispatcher: { HeartbeatPeriod: world.pick([2, 5, 10]) * 1e9 },
        },
        ...{ rotateWorkerToken: false, rotateManagerToken: false, rotateManagerUnlockKey: false },
      });
    },
  },
  "network": {
    weight: 1,
    methods: ["network.create", "network.remove", "network.renumber", "network.rotate-keys"],
    async run(world) {
      const spec = {
        Name: "net",
        Driver: { Name: "overlay", Options: { encrypted: "" } },
        Attachable: true,
      };
      const id = world.managers.truth.byName("network", "net")?.ID ??
        (await world.call("network.create", { spec })).id;
      if (world.chance(0.2)) return await world.call("network.remove", { id });
      if (world.chance(0.2)) return await world.call("network.rotate-keys", {});
      if (world.chance(0.3)) return await world.call("network.renumber", { id });
      const service = world.pick(world.all("service"));
      const template = service.Spec.TaskTemplate;
      const Networks = template?.Networks?.length ? [] : [{ Target: id }];
      await update(world, service, { ...service.Spec, TaskTemplate: { ...template, Networks } });
    },
  },
  "attach a container": {
    weight: 0.5,
    methods: [
      ...["network.attach", "network.detach"] as const,
      ...["network.container-stopped", "network.container-started"] as const,
    ],
    async run(world) {
      const [networkId, nodeId] = [world.pick(world.all("network")).ID, anyNode(world).ID];
      const { taskId } = await world.call("network.attach", { networkId, nodeId, aliases: [] });
      await world.call("network.container-stopped", { taskId, nodeId, keepAddress: false });
      await world.call("network.container-started", { taskId, nodeId });
      await world.call("network.detach", { taskId, nodeId });
    },
  },
};
