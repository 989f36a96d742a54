/** A cluster in virtual time for the tests of an app's standby. */
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { dueFailovers } from "@/src/core/data/failover/failovers.ts";
import { leaseChanges } from "@/src/core/data/failover/lease_terms.ts";
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import { StandbyNodes } from "@/src/features/stacks/standby/prepare_nodes.leader.ts";
import { dueCopies } from "@/src/features/volumes/standby/core/due_copies.ts";
import { MACHINE_LABEL } from "@/src/model/containers/bind_settings.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";

type Services = Readonly<Record<string, string>>;

/** `proxy` uses its machine. No two services share data. */
export const STATELESS: Services = { web: "", proxy: "" };
export const SHOP: Services = {
  ...STATELESS,
  db: "volumes: [db:/d]",
  files: "volumes: [/srv/files:/d]",
};

/** The app `s` runs on n1. The test makes its copies and leases, as the leader's loops decide. */
export class Cluster extends DataCluster {
  readonly clock = new ManualClock();
  /** Each image that a node has fetched, as `NODE IMAGE`. */
  readonly images = new Set<string>();
  /** The images that only the engine of n1 has, and those that no engine has. */
  readonly local = new Set<string>();
  readonly lost = new Set<string>();
  /** The programs that listen on every node, by keys such as `tcp/80`. */
  portUsers: Record<string, string> = {};
  /** The nodes on which those programs do not run. */
  readonly withFreePorts = new Set<string>();
  /** By node id, a plain container that writes to the app's data there. */
  readonly strangers = new Map<string, string>();
  readonly withFailedDisk = new Set<string>();

  constructor(nodes = ["n1", "n2", "n3"], managers = nodes) {
    super(nodes, "stay");
    const cluster = this.store.get("cluster", "cluster")!;
    this.write((tx) =>
      tx.update("cluster", { ...cluster, Policy: { Volumes: "stay", Devices: true } })
    );
    for (const id of managers) this.set(id, { Role: "manager" });
    new StandbyNodes({
      store: this.store,
      clock: this.clock,
      logger: silentLogger,
      perform: (method, args) => Promise.resolve(this.perform(method, args)),
      ask: (nodeId, path) => Promise.resolve(resultLines(async () => this.#answer(nodeId, path))),
    }).start(new AbortController().signal);
  }

  #answer(nodeId: string, path: string): unknown {
    if (path.startsWith("port-users")) return this.withFreePorts.has(nodeId) ? {} : this.portUsers;
    if (path.startsWith("data-stranger")) {
      return { name: this.strangers.get(nodeId), hasDiskFailed: this.withFailedDisk.has(nodeId) };
    }
    const image = new URLSearchParams(path.split("?")[1]).get("image")!;
    if (path.startsWith("image-store")) return nodeId === "n1" && this.local.delete(image);
    if (this.local.has(image) || this.lost.has(image)) {
      throw new FleetError("not-found", "no such image");
    }
    this.images.add(`${nodeId} ${image}`);
    return null;
  }

  set(id: string, fields: Partial<Node>): void {
    this.updateNode(id, (node) => ({ ...node, ...fields }));
  }

  async up(services: Services, image = "x:1", app = "s"): Promise<this> {
    if (!this.store.get("stack", app)) {
      const Home = { NodeID: "n1" };
      this.write((tx) => tx.create("stack", { ID: app, Rules: "compose", Data: [], Home }));
    }
    const lines = Object.entries(services)
      .map(([name, keys]) => `  ${name}: {image: "${image}", ${keys}}`);
    const { file } = await load(`volumes: {db: , logs: }\nservices:\n${lines.join("\n")}`);
    for (const given of desiredStack(app, file).services) {
      const tie = given.Name === "s_proxy" && { [MACHINE_LABEL]: "n1" };
      const Labels = { ...given.Labels, [RULES_LABEL]: "compose", ...tie };
      const spec = { ...given, Labels, TaskTemplate: { ...given.TaskTemplate, Networks: [] } };
      if (this.store.byName("service", spec.Name!)) this.change(spec.Name!, () => spec);
      else this.addService(spec);
    }
    await this.run();
    return this;
  }

  async withStandby(): Promise<this> {
    this.perform("stack.standby", { name: "s" });
    await this.prepare();
    return this;
  }

  async prepare(): Promise<void> {
    await this.clock.advance(61_000);
    for (const { names: [name, ...rest], from, to } of dueCopies(this.store, this.nowMs)) {
      const Stranger = this.strangers.get(to);
      const At = timeText(this.nowMs);
      const copy = { NodeID: to, From: from, At, Bytes: 1, ...(Stranger && { Stranger }) };
      const others = Object.fromEntries(rest.map((other) => [other, 1]));
      this.perform("volume.copied", { name: name!, copy, others });
    }
    for (const { nodeId, terms } of leaseChanges(this.store, this.nowMs, new Set())) {
      this.perform("volume.lease", { nodeId, lease: { ID: "l", ...terms, Confirmed: true } });
    }
  }

  /** Cuts the power of n1, and makes the failovers that are due after 45 s. */
  async cutPower(): Promise<void> {
    this.lose("n1");
    await this.run();
    const downSince = this.store.get("node", "n1")!.DownSince!;
    const lapse = { leaseId: "l", downSince, unrenewedMs: 45_000 };
    for (const { set, nodeId } of dueFailovers(this.store, this.nowMs, new Map([["n1", lapse]]))) {
      this.perform("volume.take-over", { name: set.names[0]!, nodeId, isDue: true, lapse });
      for (const name of set.names) this.put(nodeId, name);
      this.perform("volume.taken-over", { names: [...set.names], nodeId });
    }
    await this.run();
  }

  /** The state's fields, with the kinds of its reasons. */
  state(): Record<string, unknown> {
    const state = standbyState(this.store, "s", this.nowMs);
    if (state.State !== "prevented") return { ...state };
    return { State: state.State, Reasons: [...new Set(state.Reasons.map(({ Kind }) => Kind))] };
  }

  nodes(services: Services): string {
    return [...new Set(Object.keys(services).flatMap((key) => this.places(`s_${key}`)))].join();
  }

  sets(): string[] {
    return copiedSets(this.store).map(({ names }) => names.join(" "));
  }
}
