import { nodesToAsk } from "@/src/core/data/location/nodes_to_ask.ts";
import { dataNote } from "@/src/core/data/waits/data_flaws.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataMounts, isFolder } from "@/src/model/data/task_data.ts";
import type { NodeData, VolumePolicy } from "@/src/model/data/volume.ts";
import { dataAdvice } from "@/src/model/data/data_waits.ts";
import { TestCluster, type Work } from "./test_cluster.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

/** Mounts as in `docker run -v`: `data`, `/srv/db`, `data:ro`. */
const mounts = (...sources: string[]): Mount[] =>
  sources.map((text, i) => {
    const [Source = "", mode] = text.split(":");
    const Type = isFolder(Source) ? "bind" : "volume";
    return { Type, Source, Target: `/m${i}`, ...(mode ? { ReadOnly: true } : {}) };
  });

/** A cluster whose nodes have disks, and answer the leader's questions about their data. */
export class DataCluster extends TestCluster {
  readonly disks = new Map<string, Map<string, NodeData>>();
  work: (task: Task) => Work = () => "runs";

  constructor(nodes: readonly string[], policy?: VolumePolicy) {
    super();
    this.write((tx) =>
      tx.create("cluster", {
        ID: "cluster",
        Spec: {},
        RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
        ...(policy ? { Policy: { Volumes: policy } } : {}),
      })
    );
    for (const id of nodes) this.join(id);
  }

  join(id: string, disk = new Map<string, NodeData>(), Hostname = id): void {
    this.disks.set(id, disk);
    this.addNode(id, {
      Description: { Hostname, Levels: OWN_LEVELS, Volumes: {} },
    });
  }

  put(nodeId: string, name: string, more: Partial<NodeData> = {}): void {
    const birth = this.newId("birth");
    this.disks.get(nodeId)!.set(name, { name, isShared: false, isEmpty: false, birth, ...more });
  }

  lose(id: string): void {
    const DownSince = timeText(this.nowMs);
    this.updateNode(id, (node) => ({ ...node, Status: { State: "down" }, DownSince }));
  }

  create(Name: string, sources: string[], more: ServiceSpec & { where?: string } = {}): void {
    const { where, ...spec } = more;
    this.addService({
      Name,
      ...spec,
      TaskTemplate: {
        ContainerSpec: { Image: "good:1", Mounts: mounts(...sources) },
        ...(where ? { Placement: { Constraints: [`node.hostname${where}`] } } : {}),
      },
    }, this.newId(Name));
  }

  change(name: string, change: (spec: ServiceSpec) => ServiceSpec): void {
    this.updateService(this.store.byName("service", name)!.ID, change);
  }

  scale(name: string, Replicas: number): void {
    this.change(name, (spec) => ({ ...spec, Mode: { Replicated: { Replicas } } }));
  }

  /** Lets a minute or `ms` pass, in which tasks start and fill their data. */
  async run(ms = 60_000): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
      await this.advance(10_000, async () => {
        do await this.settleWithAgents((task) => this.#fill(task)); while (this.#answerLooks());
      });
    }
    for (const id of this.disks.keys()) this.#report(id);
  }

  #fill(task: Task): Work {
    for (const { name, writes } of task.Status.State === "starting" ? dataMounts(task) : []) {
      const old = this.disks.get(task.NodeID!)!.get(name);
      if (!old?.isShared) {
        this.put(task.NodeID!, name, { ...old, isEmpty: !writes && (old?.isEmpty ?? true) });
      }
    }
    return this.work(task);
  }

  #answerLooks(): boolean {
    const open = [...this.store.waitingTasks()].filter((task) =>
      nodesToAsk(this.store, task).length
    );
    const { index } = this.store;
    for (const id of new Set(open.flatMap((task) => nodesToAsk(this.store, task)))) {
      this.#report(id);
    }
    this.perform("volume.looked", { taskIds: open.map(({ ID }) => ID), index });
    return open.length > 0;
  }

  #report(nodeId: string): void {
    if (this.store.get("node", nodeId)?.Status.State !== "ready") return;
    const data = [...this.disks.get(nodeId)!.values()];
    const folders = [...this.store.all("volume")].map(({ ID }) => ID)
      .concat(data.map(({ name }) => name)).filter(isFolder);
    this.perform("volume.report", { nodeId, volumes: [], exact: { data, folders } });
  }

  #wanted(name: string): Task[] {
    return this.tasks(this.store.byName("service", name)!.ID)
      .filter(({ DesiredState }) => ["ready", "running"].includes(DesiredState))
      .sort((a, b) => a.Slot! - b.Slot!);
  }

  /** For each wanted task of the service: its node, or why it has none. */
  places(name: string): string[] {
    return this.#wanted(name).map(({ NodeID, Status }) => NodeID ?? Status.Err ?? "");
  }

  /** What `fleet doctor` advises for the service's first task that waits for its data. */
  advice(name: string): string {
    return this.#wanted(name).flatMap((task) => dataAdvice(task) ?? [])[0]!.advice;
  }

  note(name: string): string | undefined {
    return dataNote(this.store, this.#wanted(name)[0]!);
  }
}
