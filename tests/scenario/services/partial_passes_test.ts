/**
 * The allocator, the dispatcher and the scheduler only look at what a change can affect. These
 * tests compare each of them with a look at everything, after every step of random histories.
 */
import { deepStrictEqual, ok } from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { Allocator } from "@/src/core/allocator/allocator.ts";
import { assignmentsOf, diffAssignments } from "@/src/core/dispatcher/assignments.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { findReach } from "@/src/core/dispatcher/reach.ts";
import type { Assignment, FromDispatcher } from "@/src/model/calls/session.ts";
import { AgentSession } from "@/src/roles/manager/agent_session.ts";
import { indexKeys } from "@/src/model/relations.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { TestCluster } from "../../support/test_cluster.ts";

const SEEDS = Number(Deno.env.get("FLEET_SEEDS") ?? 40);
const STEPS = 250;
const NODES = ["n0", "n1", "n2", "n3", "n4"];
const SERVICES = ["s0", "s1", "s2", "s3"];
/** Small subnets, so that addresses run out. */
const SUBNETS = { a: "10.5.0.0/29", b: "10.6.0.0/28", c: "10.7.0.0/24", ingress: "10.8.0.0/28" };

const SECRET = { SecretID: "key", SecretName: "key", File: { Name: "key", UID: "0", GID: "0" } };

class History {
  readonly cluster = new TestCluster();
  readonly allocator = new Allocator();
  readonly #random: SeededRandom;
  allocate = () => this.allocator.allocate(this.cluster.store, this.cluster.nowMs);

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.cluster.store.onApply((changes) => changes.forEach((one) => this.allocator.apply(one)));
  }

  pick<T>(all: Iterable<T>): T {
    const list = [...all];
    return list[Math.floor(this.#random.float() * list.length)]!;
  }

  run(check: () => void = () => {}): void {
    const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
    const Levels = levelsFor(FORMAT);
    this.cluster.write((tx) => tx.create("cluster", { ID: "cluster", Spec: {}, RootCA, Levels }));
    for (const id of NODES) this.cluster.addNode(id);
    for (const name of Object.keys(SUBNETS)) this.#toggleNetwork(name);
    this.cluster.perform("secret.create", { spec: { Name: "key", Data: "eA==" } }, () => "key");
    for (let step = 0; step < STEPS; step++) {
      this.cluster.nowMs += 1_000;
      try {
        this.#step();
      } catch (error) {
        // A random request may be one that the cluster refuses.
        if (!(error instanceof FleetError)) throw error;
      }
      check();
      // Some passes are stored only in part, or not at all, as after a lost race.
      this.cluster.commit(this.allocate().slice(0, this.pick([0, 1, Infinity, Infinity])));
      check();
    }
  }

  #step(): void {
    const { cluster } = this;
    const task = () => this.pick(cluster.tasks())?.ID ?? "";
    this.pick<() => unknown>([
      () => cluster.look(),
      () => cluster.look(),
      () => cluster.look(),
      () => cluster.tasks().forEach(({ ID }) => cluster.report(ID, { State: "running" })),
      () => cluster.report(task(), { State: this.pick(["failed", "shutdown"] as const) }),
      () => this.#changeService(this.pick(SERVICES)),
      () => this.#changeNode(this.pick(NODES)),
      () => this.#toggleNetwork(this.pick(Object.keys(SUBNETS))),
      () => this.#changeContainer(),
      () => this.#changeProxyOrKeys(),
      () => cluster.report(task(), { State: "preparing" }),
    ])();
  }

  #toggleNetwork(Name: string): void {
    const { cluster } = this;
    const known = cluster.store.byName("network", Name);
    if (known) return void cluster.perform("network.remove", { id: known.ID });
    const Ingress = Name === "ingress";
    const Driver = { Options: Name === "c" ? { encrypted: "" } : {} };
    const IPAMOptions = { Config: [{ Subnet: SUBNETS[Name as keyof typeof SUBNETS] }] };
    cluster.perform("network.create", {
      spec: { Name, Ingress, Attachable: !Ingress, IPAMOptions, Driver },
    });
  }

  #changeService(Name: string): void {
    const { cluster } = this;
    const Networks = this.pick([[], ["a"], ["b"], ["c"], ["a", "c"]]).map((Target) => ({ Target }));
    const spec: ServiceSpec = {
      Name,
      Mode: Name === "s0" ? { Global: {} } : { Replicated: { Replicas: this.pick([0, 1, 3]) } },
      TaskTemplate: { ContainerSpec: { Image: "x", Secrets: this.pick([[], [SECRET]]) }, Networks },
      EndpointSpec: this.pick<NonNullable<ServiceSpec["EndpointSpec"]>>([
        {},
        {},
        { Mode: "dnsrr" },
        { Ports: [{ TargetPort: 80 }] },
        { Ports: [{ TargetPort: 443 }] },
      ]),
    };
    const id = cluster.store.byName("service", Name)?.ID;
    if (id === undefined) cluster.perform("service.create", { spec });
    else if (this.pick([true, false, false])) cluster.perform("service.remove", { id });
    else cluster.updateService(id, () => spec);
  }

  #changeNode(id: string): void {
    const { cluster } = this;
    if (!cluster.store.get("node", id)) return cluster.addNode(id);
    const Addr = this.pick(["10.1.0.2", "10.1.0.3", "203.0.113.1"]);
    const Availability = this.pick(["active", "active", "drain"] as const);
    this.pick([
      () => cluster.setNodeState(id, "ready"),
      () => cluster.setNodeState(id, this.pick(["down", "unknown"] as const)),
      () => cluster.updateNode(id, (node) => ({ ...node, Status: { ...node.Status, Addr } })),
      () =>
        cluster.updateNode(
          id,
          (node) => ({ ...node, Description: { Overlay: { Addr, Resolvers: [Addr] } } }),
        ),
      () => cluster.updateNode(id, (node) => ({ ...node, Spec: { ...node.Spec, Availability } })),
      () => cluster.write((tx) => tx.remove("node", id)),
    ])();
  }

  #changeProxyOrKeys(): void {
    this.cluster.write((tx) => {
      const cluster = tx.get("cluster", "cluster")!;
      const service = this.pick(tx.all("service"));
      const Key = this.cluster.newId();
      const Domains = [{ Host: `${Key}.example`, Port: 80, Plain: true }] as const;
      if (!service) return;
      this.pick<() => unknown>([
        () => tx.update("cluster", { ...cluster, Web: { ServiceID: service.ID } }),
        () => tx.update("cluster", { ...cluster, NetworkKeys: [{ ID: 1, Key, CreatedAt: "" }] }),
        () => tx.update("service", { ...service, Domains }),
        () => tx.create("certificate", { ID: Key, Spec: { Name: Key }, Chain: "", Key } as never),
      ])();
    });
  }

  /** Attaches a standalone container, stops it, starts it again or removes it. */
  #changeContainer(): void {
    const { cluster } = this;
    const task = cluster.tasks().find(({ Spec }) => Spec.NetworkAttachmentSpec);
    if (!task) {
      const networkId = this.pick(cluster.store.all("network"))?.ID ?? "";
      cluster.perform("network.attach", { networkId, nodeId: this.pick(NODES), aliases: [] });
    } else if (this.pick([true, false, false, false])) {
      cluster.write((tx) => tx.remove("task", task.ID));
    } else if (task.Status.State === "running") {
      const Spec = {
        NetworkAttachmentSpec: task.Spec.NetworkAttachmentSpec?.Idle ? {} : { Idle: true },
      };
      const NetworksAttachments = task.NetworksAttachments!.map(({ NetworkID }) => ({ NetworkID }));
      cluster.write((tx) => tx.update("task", { ...task, Spec, NetworksAttachments }));
    }
  }
}

Deno.test("a pass over the due networks allocates what a pass over all networks does", () => {
  let compared = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const history = new History(seed);
    const { cluster, allocate } = history;
    const whole = new Allocator();
    cluster.store.onApply((changes) => changes.forEach((one) => whole.apply(one)));
    history.allocate = () => {
      whole.resync(cluster.store);
      const changes = allocate();
      deepStrictEqual(changes, whole.allocate(cluster.store, cluster.nowMs), `seed ${seed}`);
      compared += changes.length;
      return changes;
    };
    history.run();
  }
  ok(compared > 50 * SEEDS, `only ${compared} changes`);
});

/** Begins a session. `known` is what the node has made of all messages. */
function connect(store: TestCluster["store"], nodeId: string) {
  const known = new Map<string, Assignment>();
  const send = async (message: FromDispatcher) => {
    if (message.type !== "assignments") return;
    for (const item of message.assignments.update) known.set(`${item.kind}/${item.id}`, item);
    for (const { kind, id } of message.assignments.remove) known.delete(`${kind}/${id}`);
  };
  const options = { store, managers: () => [] };
  const hooks = { onTold: () => {}, stamp: () => undefined };
  const session = new AgentSession(nodeId, "", { send } as never, options as never, hooks);
  session.begin();
  return { session, known };
}

Deno.test("nodes that only get what has reached them have their whole assignments", () => {
  const kinds = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const history = new History(seed);
    const { store } = history.cluster;
    const nodes = new Map<string, ReturnType<typeof connect>>();
    store.onApply((changes) =>
      findReach(store, changes, (id, part) => nodes.get(id)?.session.noteChange(part))
    );
    history.run(() => {
      // Sometimes the changes of several entries are sent together.
      if (history.pick([true, false, false])) return;
      for (const { ID } of store.all("node")) {
        if (!nodes.has(ID)) nodes.set(ID, connect(store, ID));
        const { session, known } = nodes.get(ID)!;
        session.sendChanges(0);
        deepStrictEqual(
          diffAssignments(known, assignmentsOf(store, ID), 1),
          undefined,
          `seed ${seed}`,
        );
        for (const { kind } of known.values()) kinds.add(kind);
      }
    });
  }
  deepStrictEqual(
    kinds,
    new Set(["task", "secret", "network", "endpoint", "service", "web", "certificate", "receiver"]),
  );
});

Deno.test("the store and a transaction find by key what a search of the whole table finds", () => {
  const history = new History(1);
  const { store } = history.cluster;
  const seen = new Set<string>();
  history.run(() => {
    const tx = new Transaction(store, 0);
    for (const change of history.allocate()) tx.perform(change);
    for (const view of [store, tx]) {
      for (const table of ["task", "service", "network", "node"] as const) {
        const all = [...view.all(table)];
        for (const key of all.flatMap((one) => indexKeys(table, one))) seen.add(key);
        for (const key of seen) {
          const wanted = all.filter((one) => indexKeys(table, one).includes(key));
          deepStrictEqual(new Set(view.withKey(table, key)), new Set(wanted));
          if (wanted.length > 0) ok([...view.keysIn(table)].includes(key), key);
        }
      }
    }
  });
  ok(seen.size > NODES.length);
});

Deno.test("ranking only the emptiest nodes gives the placements of ranking all", () => {
  const nodes = Array.from({ length: 96 }, (_, i) => `n${i}`);
  const placements = (seed: number, ranksAll: boolean) => {
    const history = new History(seed);
    const { cluster } = history;
    for (const [i, id] of nodes.entries()) {
      cluster.addNode(id, { Spec: { Labels: { zone: `z${i % 3}` }, Availability: "active" } });
    }
    // A preference makes the scheduler rank all nodes, and has no effect if no node has its label.
    const Preferences = ranksAll ? [{ Spread: { SpreadDescriptor: "node.labels.none" } }] : [];
    const specOf = (Name: string): ServiceSpec => ({
      Name,
      Mode: { Replicated: { Replicas: history.pick([0, 1, 2, 3, 5, 40]) } },
      TaskTemplate: {
        ContainerSpec: { Image: history.pick(["x", "y"]) },
        Resources: { Reservations: { NanoCPUs: history.pick([0, 0, 3e9]) } },
        Placement: { Preferences, Constraints: history.pick([[], [], ["node.labels.zone!=z1"]]) },
      },
    });
    const names = Array.from({ length: 12 }, (_, i) => `s${i}`);
    for (const name of names) cluster.addService(specOf(name));
    return Array.from({ length: 40 }, () => {
      cluster.nowMs += 10_000;
      cluster.updateService(history.pick(names), ({ Name }) => specOf(Name!));
      cluster.setNodeState(
        history.pick(nodes.slice(0, 6)),
        history.pick(["ready", "down"] as const),
      );
      cluster.look();
      for (const { ID, DesiredState, Status } of cluster.tasks()) {
        const State = DesiredState === "remove" ? "shutdown" : DesiredState;
        if (State !== Status.State) cluster.report(ID, { State });
      }
      cluster.report(history.pick(cluster.tasks()).ID, { State: "failed" });
      return cluster.tasks().map(({ ID, NodeID, Status }) => `${ID} ${NodeID} ${Status.Err}`);
    });
  };
  for (let seed = 1; seed <= Math.ceil(SEEDS / 10); seed++) {
    deepStrictEqual(placements(seed, false), placements(seed, true), `seed ${seed}`);
  }
});
