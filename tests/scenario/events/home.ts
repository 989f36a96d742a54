/** A home server with the apps `shop` and `blog` on h1, on the real control loops. */
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import { PROXY_NAME } from "@/src/model/domains/proxy_folder.ts";
import { timeText } from "@/src/model/meta.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { Task, TaskStatus } from "@/src/model/tasks/task.ts";
import { DOWN } from "@/src/model/tasks/task_restarts.ts";
import type { Work } from "../../support/test_cluster.ts";
import { Cluster } from "../volumes/standby_cluster.ts";
import { Observer, STEP_MS } from "./observer.ts";

export const DOMAIN = "shop.example.com";
const DAY_MS = 86_400_000;

const FILES = {
  shop: `
    volumes: {db: , uploads: }
    services:
      web: {image: "shop:1", restart: always, volumes: [uploads:/uploads]}
      db: {image: "postgres:17", restart: always, volumes: [db:/data]}`,
  blog: `
    services:
      web: {image: "ghost:5", restart: always}`,
};

/** The machine hN has the id nN. All machines are managers. */
export class Home extends Cluster {
  /** The services whose programs end at once, with their errors. */
  readonly crashes = new Map<string, string>();
  /** The services whose images no registry has, with their errors. */
  readonly unpullable = new Map<string, string>();
  override work = ({ ServiceID = "" }: Task): Work =>
    this.unpullable.has(ServiceID) ? "stays" : "runs";
  observer!: Observer;
  #steps = 0;

  static async start(machines = 1): Promise<Home> {
    const ids = Array.from({ length: machines }, (_, i) => `n${i + 1}`);
    const home = new Home(ids);
    for (const id of ids) home.describe(id, { Hostname: id.replace("n", "h") });
    for (const [app, text] of Object.entries(FILES)) await home.#create(app, text);
    home.#addDomain();
    await home.run();
    home.backUp();
    const scene = {
      store: home.store,
      write: home.write.bind(home),
      nowMs: () => home.nowMs,
      step: () => home.#step(),
    };
    home.observer = new Observer(scene, ids.at(-1)!);
    return home;
  }

  async #create(app: string, text: string): Promise<void> {
    const Home = { NodeID: "n1" };
    this.write((tx) => tx.create("stack", { ID: app, Rules: "compose", Data: [], Home }));
    for (const spec of desiredStack(app, (await load(text)).file).services) {
      const Labels = { ...spec.Labels, [RULES_LABEL]: "compose" };
      this.addService({ ...spec, Labels, TaskTemplate: { ...spec.TaskTemplate, Networks: [] } });
    }
  }

  #addDomain(): void {
    const TaskTemplate = { ContainerSpec: { Image: "proxy:1" } };
    this.addService({ Name: PROXY_NAME, Mode: { Global: {} }, TaskTemplate });
    this.write((tx) => {
      tx.update("cluster", { ...tx.get("cluster", "cluster")!, Web: { ServiceID: PROXY_NAME } });
      const Domains = [{ Host: DOMAIN, Port: 80 }];
      tx.update("service", { ...tx.get("service", "shop_web")!, Domains });
      tx.create("certificate", {
        ID: DOMAIN,
        Spec: { Name: DOMAIN },
        Signer: "public",
        Chain: "chain",
        Key: "key",
        Until: timeText(this.nowMs + 60 * DAY_MS),
      });
    });
  }

  describe(id: string, facts: object): void {
    this.updateNode(id, (node) => ({ ...node, Description: { ...node.Description, ...facts } }));
  }

  /** Records a good backup of `shop`. */
  backUp(): void {
    const result = { ID: "b1", At: timeText(this.nowMs) };
    const Names = ["shop_db", "shop_uploads"];
    const GoodBackup = { ...result, Backup: "1a2b3c4d", Names };
    this.write((tx) => {
      const BackupRepository = {
        ID: "r",
        URL: "sftp:nas:/b",
        Password: "p",
        Env: {},
        CreatedAt: result.At,
      };
      tx.update("cluster", { ...tx.get("cluster", "cluster")!, BackupRepository });
      tx.create("backup", { ID: "shop", LastBackup: GoodBackup, GoodBackup, Filled: Names });
      for (const name of Names) {
        const LastBackup = { ...result, NodeID: "n1", Stack: "shop", Snapshot: "5e6f7a8b" };
        tx.update("volume", { ...tx.get("volume", name)!, LastBackup });
      }
    });
  }

  running(service: string): Task[] {
    return this.tasks(service).filter(({ Status }) => Status.State === "running");
  }

  /** Reports a status of the service's running tasks, as their agents do. */
  tell(service: string, status: Omit<TaskStatus, "Timestamp">): void {
    for (const { ID } of this.running(service)) {
      this.report(ID, { ...status, ContainerStatus: { ContainerID: ID } });
    }
  }

  setImage(service: string, Image: string): void {
    this.change(service, (spec) => {
      const ContainerSpec = { ...spec.TaskTemplate!.ContainerSpec, Image };
      return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
    });
  }

  async #step(): Promise<void> {
    const Count = ++this.#steps;
    for (const [service, Err] of this.crashes) {
      const Restarts = { Count, InARow: Count, At: timeText(this.nowMs), RanMs: 200, Err };
      this.tell(service, { State: "running", Message: DOWN.waiting, Err, Restarts });
    }
    for (const { ID, ServiceID = "", Status } of this.tasks()) {
      const Err = this.unpullable.get(ServiceID);
      if (!Err || Status.State !== "assigned") continue;
      this.report(ID, { State: "rejected", Err, Fault: { Pull: true } });
    }
    await this.run(STEP_MS);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.observer[Symbol.asyncDispose]();
  }
}
