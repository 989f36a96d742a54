/** Three nodes with disks, and the Compose project `s`. The test ends the moves of data. */
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import { MACHINE_LABEL } from "@/src/model/containers/bind_settings.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { moveJobs, movingNames } from "@/src/features/volumes/moves/move_job.model.ts";

export type Services = Readonly<Record<string, string>>;

export const on = (node: string): string =>
  `deploy: {placement: {constraints: [node.hostname==${node}]}}`;
export const FREE: Services = { web: "", cache: "", vpn: "", app: "network_mode: service:vpn" };
/** `exporter` uses its machine. */
export const SHOP: Services = {
  ...FREE,
  db: "volumes: [a:/d]",
  files: "volumes: [b:/d]",
  exporter: "",
};

export class Project extends DataCluster {
  constructor() {
    super(["n1", "n2", "n3"], "stay");
    for (const id of this.disks.keys()) {
      this.updateNode(id, (node) => (
        { ...node, Description: { ...node.Description, Levels: OWN_LEVELS } }
      ));
    }
  }

  async up(services: Services, home?: string): Promise<this> {
    const lines = Object.entries(services).map(([name, keys]) => `  ${name}: {image: x, ${keys}}`);
    const { file } = await load(`volumes: {a: , b: }\nservices:\n${lines.join("\n")}`);
    for (const given of desiredStack("s", file).services) {
      const tie = given.Name === "s_exporter" && { [MACHINE_LABEL]: "n2" };
      const Labels = { ...given.Labels, [RULES_LABEL]: "compose", ...tie };
      const spec = { ...given, Labels, TaskTemplate: { ...given.TaskTemplate, Networks: [] } };
      if (this.store.byName("service", spec.Name!)) this.change(spec.Name!, () => spec);
      else this.addService(spec);
    }
    if (home) this.storeStack(home);
    await this.run();
    return this;
  }

  /** Stores the stack, as a deployment does. */
  storeStack(NodeID?: string): void {
    this.write((tx) =>
      tx.create("stack", {
        ID: "s",
        Rules: "compose",
        Data: [],
        ...(NodeID && { Home: { NodeID } }),
      })
    );
  }

  /** The nodes of these services, each once. */
  async nodes(services: Services): Promise<string> {
    await this.run();
    return [...new Set(Object.keys(services).flatMap((key) => this.places(`s_${key}`)))].sort()
      .join();
  }

  running(): string[] {
    return this.tasks().filter(({ Status }) => Status.State === "running").map(({ ID }) => ID);
  }

  async finishMoves(result: { Problem?: string } = {}): Promise<void> {
    for (const job of result.Problem ? [] : moveJobs(this.store)) {
      for (const name of movingNames(job)) this.put(job.To, name);
    }
    for (const { ID: id } of moveJobs(this.store)) {
      this.perform("volume.progress", { id, move: { Phase: "switch" } });
      await this.settleWithAgents();
      this.perform("volume.moved", { id, result });
    }
  }

  offer(id: string, Availability: "active" | "drain"): void {
    this.updateNode(id, (node) => ({ ...node, Spec: { Availability } }));
  }
}
