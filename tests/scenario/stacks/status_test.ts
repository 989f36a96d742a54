/** What the status says about an app's machine comes true when that machine dies. */
import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { clusterStatus } from "@/src/features/stacks/status/core/cluster_status.ts";
import { statusOf } from "../../support/status.ts";
import { riskProblems } from "@/src/features/stacks/status/core/problems.ts";
import {
  backupWords,
  outlookWords,
  stretchWords,
  survivorsText,
} from "@/src/features/stacks/status/words.model.ts";
import { problems } from "@/src/features/volumes/core/problems.ts";
import type { CopyCost, Volume, VolumePolicy } from "@/src/model/data/volume.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Absence } from "@/src/model/nodes/absence.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { DataCluster } from "../../support/data_cluster.ts";

const MINUTE_MS = 60_000;
const SHOP = { Labels: { [STACK_LABEL]: "shop" } };

interface Shape {
  readonly nodes?: number;
  /** The ids of the managers; by default, all nodes. */
  readonly managers?: readonly string[];
  readonly policy?: VolumePolicy;
}

/** The app `shop` on n1, which the other nodes join afterwards. */
class Shop extends DataCluster {
  static async start(mounts: string[], shape: Shape = {}, more: ServiceSpec = {}): Promise<Shop> {
    const { nodes = 3, managers, policy = "stay" } = shape;
    const shop = new Shop(["n1"], policy);
    shop.create("shop_app", mounts, SHOP);
    shop.change("shop_app", (spec) => (
      { ...spec, ...more, TaskTemplate: { ...spec.TaskTemplate, ...more.TaskTemplate } }
    ));
    await shop.run();
    for (let n = 2; n <= nodes; n++) shop.join(`n${n}`);
    for (const { ID } of [...shop.store.all("node")]) {
      const Role = managers?.includes(ID) ?? true ? "manager" : "worker";
      shop.updateNode(ID, (node) => ({ ...node, Role }));
    }
    return shop;
  }

  get app() {
    return statusOf(this.store, this.nowMs).Apps.find(({ Name }) => Name === "shop")!;
  }

  /** The words after "if n1 dies". */
  get outlook(): string {
    return outlookWords(this.app, this.app.IfMachineDies[0]!, this.nowMs).text;
  }

  get doctor(): string[] {
    const risks = riskProblems(this.store, this.nowMs);
    const survivors = survivorsText(statusOf(this.store, this.nowMs));
    return risks.map(({ Kind, Sentence }) => `${Kind}: ${Sentence}`).concat(survivors ?? []);
  }

  setVolume(name: string, fields: Partial<Volume>): void {
    this.write((tx) => tx.update("volume", { ...tx.get("volume", name)!, ...fields }));
  }

  backUp(name: string, ageMs: number): void {
    this.setVolume(name, { LastBackup: { ID: "b", NodeID: "n1", At: this.ago(ageMs) } });
  }

  /** A copy of `data` on n2, with the lease that the leader gives if there are witnesses. */
  copy(ageMs: number, Costs: CopyCost[] = []): void {
    this.setVolume("data", {
      CopyPlan: { Count: 2, EveryMs: MINUTE_MS, TakeOverMs: MINUTE_MS },
      Copies: [{ NodeID: "n2", From: "n1", At: this.ago(ageMs), Bytes: 1, Costs }],
    });
    if (this.store.count("node") < 3) return;
    const Witnesses = ["n2", "n3"].map((NodeID) => ({ NodeID, Addr: "" }));
    const Data = [{ Name: "data", TakeOverMs: MINUTE_MS }];
    const lease = { ID: "lease", Data, Witnesses, Confirmed: true };
    this.perform("volume.lease", { nodeId: "n1", lease });
  }

  ago(ms: number): string {
    return timeText(this.nowMs - ms);
  }

  async cutPower(): Promise<void> {
    this.lose("n1");
    await this.run();
  }
}

Deno.test("an app without data runs on another machine", async () => {
  const shop = await Shop.start([]);
  assert.equal(shop.outlook, "runs on n2 or n3 after 30 s");
  assert.deepEqual(shop.doctor, ["1 of 1 apps would outlive their machine by themselves"]);
  await shop.cutPower();
  assert.equal(shop.app.State, "running");
  assert.match(shop.app.Machines.join(), /^n[23]$/);
});

Deno.test("an app with data stays down, and doctor warns until it has a backup", async () => {
  const shop = await Shop.start(["data"]);
  assert.equal(shop.outlook, "stays down; no backup");
  assert.match(shop.doctor[0]!, /^data-unprotected: data of shop has neither a copy nor a backup/);
  shop.backUp("data", 9 * 60 * MINUTE_MS);
  assert.equal(shop.outlook, "stays down; last backup 9 h ago");
  assert.match(shop.doctor.join(), /^0 of 1 apps would outlive .* not shop/);
  await shop.cutPower();
  const { State, Machines, IfMachineDies, Trouble } = shop.app;
  assert.deepEqual([State, Machines, IfMachineDies], ["down", ["n1"], []]);
  assert.match(Trouble!.Reason, /^waits for volume data on n1, which is down since \S+ UTC$/);
});

Deno.test("a backup of some volumes does not protect the others", async () => {
  const shop = await Shop.start(["data", "uploads"]);
  shop.backUp("data", MINUTE_MS);
  assert.equal(backupWords(shop.app.Backup, shop.nowMs).text, "partly, 60 s ago");
  assert.equal(shop.outlook, "stays down; some data has no backup");
  assert(shop.app.HasUnprotectedData);
});

Deno.test("a stopped app's data still needs a backup", async () => {
  const shop = await Shop.start(["data"]);
  shop.scale("shop_app", 0);
  await shop.run();
  assert.deepEqual([shop.app.Machines, shop.app.HasUnprotectedData], [["n1"], true]);
});

Deno.test("under the policy anywhere, an app starts without its data", async () => {
  const shop = await Shop.start(["data"], { policy: "anywhere" });
  assert.equal(shop.outlook, "starts on n2 or n3 without its data; no backup");
  await shop.cutPower();
  assert.match(shop.places("shop_app").join(), /^n[23]$/);
});

Deno.test("the loss is a limit until the next copy is due, and then it grows", async () => {
  const shop = await Shop.start(["data"]);
  for (const ageMs of [0, 59_000, 89_000]) {
    shop.copy(ageMs);
    const Loss = { CopyAt: shop.ago(ageMs), UpToMs: 90_000 };
    assert.deepEqual(shop.app.IfMachineDies, [
      { Machine: "n1", Kind: "fails-over", To: ["n2"], AfterMs: 75_000, Loss },
    ]);
  }
  assert.equal(shop.outlook, "runs on n2 after 75 s, loses up to 90 s");
  assert(!shop.app.HasUnprotectedData);
  shop.copy(10.5 * MINUTE_MS);
  assert.equal(shop.outlook, "runs on n2 after 75 s, loses 11 min or more: its copy is late");
});

Deno.test("costly copies raise the loss, and status and doctor name what helps", async () => {
  const shop = await Shop.start(["data"]);
  const warnings = () =>
    [...problems(shop.store, shop.nowMs)].flatMap((check) =>
      "Kind" in check && check.Kind.includes("copy") ? `${check.Severity} ${check.Kind}` : []
    );
  const cheap = { TookMs: 10_000, AgeMs: 8_000, FrozenMs: 1_000, WorkMs: 4_000 };
  shop.copy(0, [cheap, cheap]);
  assert.equal(shop.outlook, "runs on n2 after 75 s, loses up to 90 s");
  assert.deepEqual([stretchWords(shop.app), warnings()], [undefined, []]);

  shop.copy(3 * MINUTE_MS, [{ ...cheap, FrozenMs: 6_000 }, cheap]);
  assert.equal(shop.outlook, "runs on n2 after 75 s, loses up to 4 min");
  assert.match(stretchWords(shop.app)!.text, /pauses the app for 6 s, .* 3 min apart.* XFS.* WAL/);
  assert.deepEqual(warnings(), ["notice copy-interval"]);

  const busy = { ...cheap, WorkMs: 9_000 };
  shop.copy(0, [busy, busy]);
  assert.match(stretchWords(shop.app)!.text, /busy for 9 s, .* 90 s apart.* faster link or disk/);
  assert.deepEqual(warnings(), []);

  shop.copy(60 * MINUTE_MS, [{ TookMs: 50_000, AgeMs: 48_000, FrozenMs: 45_000, WorkMs: 0 }]);
  assert.deepEqual(warnings(), ["warning volume-copy", "warning copy-interval"]);
});

Deno.test("no failover is promised to a copy that is older than a planned stop", async () => {
  const shop = await Shop.start(["data"]);
  shop.copy(MINUTE_MS);
  const [place] = shop.store.get("volume", "data")!.Places;
  shop.setVolume("data", { Places: [{ ...place!, Stop: { Cause: "shutdown" } }] });
  assert.match(shop.outlook, /^stays down until you type/);
});

Deno.test("a copy on a machine that is down or drained saves nothing", async () => {
  const shop = await Shop.start(["data"], { nodes: 5 });
  shop.copy(0);
  shop.updateNode("n2", (node) => ({ ...node, Spec: { Availability: "drain" } }));
  assert.match(shop.outlook, /^stays down, because/);
  shop.lose("n2");
  assert.match(shop.outlook, /^stays down, because no other machine has a whole copy now/);
});

Deno.test("with two machines, a person must give the word", async () => {
  for (const managers of [["n2"], ["n1", "n2"]]) {
    const shop = await Shop.start(["data"], { nodes: 2, managers });
    shop.copy(0);
    assert.equal(
      shop.outlook,
      'stays down until you type "fleet stack failover shop"; then runs on n2, loses up to 90 s',
    );
  }
});

Deno.test("an app without data needs that word too, if both machines are managers", async () => {
  const shop = await Shop.start([], { nodes: 2 });
  assert.equal(
    shop.outlook,
    'stays down until you type "fleet stack failover shop"; then runs on n2',
  );
});

Deno.test("right after an election, the managers that hold it are not taken for lost", async () => {
  const shop = await Shop.start([]);
  const silentNodes = ["n1", "n2", "n3"];
  for (const id of silentNodes) {
    shop.updateNode(id, (node) => ({ ...node, Status: { State: "unknown" } }));
  }
  const managers = silentNodes
    .map((nodeId) => ({ nodeId, addr: "", voter: true, reachable: nodeId !== "n1" }));
  const status = clusterStatus(shop.store, shop.nowMs, { managers, silentNodes });
  assert.deepEqual(status.Machines.map(({ State }) => State), ["silent", "ready", "ready"]);
  assert.deepEqual([status.IsSettling, status.Apps[0]!.IfMachineDies], [true, []]);
});

Deno.test("an app is not called down while its containers may run without their agent", async () => {
  const stateWith = async (Cause: Absence, more: Partial<Node> = {}) => {
    const shop = await Shop.start(["data"]);
    shop.lose("n1");
    shop.updateNode("n1", (node) => ({ ...node, ...more }));
    await shop.run();
    const DownSince = shop.store.get("node", "n1")!.DownSince!;
    shop.perform("checkup.store", { Absent: [{ NodeID: "n1", DownSince, Cause }] });
    assert.equal(shop.app.Problems?.[0]?.Kind, "node-down");
    return shop.app.State;
  };
  assert.equal(await stateWith("agent-silent"), "unknown");
  assert.equal(await stateWith("agent-refused"), "unknown");
  assert.equal(await stateWith("agent-silent", { Away: true }), "down");
  assert.equal(await stateWith("machine-silent"), "down");
});

Deno.test("nothing moves without the only manager, or without a majority", async () => {
  const alone = await Shop.start([], { managers: ["n1"] });
  assert.equal(alone.outlook, "stays down, because nothing can move without the only manager");
  const shop = await Shop.start(["data"]);
  shop.copy(0);
  shop.lose("n3");
  assert.match(shop.outlook, /^stays down, because nothing can move without a majority/);
});

Deno.test("an app that fits nowhere else stays down, for the scheduler's reason", async () => {
  const Placement = { Constraints: ["node.hostname==n1"] };
  const shop = await Shop.start([], {}, { TaskTemplate: { Placement } });
  assert.match(shop.outlook, /^stays down, because shop_app.1 needs a node with node.hostname==n1/);
  await shop.cutPower();
  assert.equal(shop.app.State, "down");
});

Deno.test("an app whose image only its machine stores stays down", async () => {
  const ContainerSpec = { Image: `${IMAGE_REGISTRY}/shop:1` };
  const shop = await Shop.start([], {}, { TaskTemplate: { ContainerSpec } });
  const image = { Name: "shop", Digest: "sha256:1", Tags: ["1"], Blobs: [], Manifests: [] };
  const store = (ID: string, Nodes: string[]) =>
    shop.write((tx) => tx.create("image", { ...image, ID, MediaType: "", Size: 1, Nodes }));
  store("first", ["n1"]);
  assert.equal(shop.outlook, "stays down, because only n1 has the image of shop_app");
  shop.write((tx) => tx.remove("image", "first"));
  store("second", ["n1", "n3"]);
  assert.match(shop.outlook, /^runs on/);
});

Deno.test("an image that may be only in the machine's engine is a condition, until it is stored", async () => {
  const Digest = `sha256:${"1".repeat(64)}`;
  const cases = [
    {
      Image: `mine:1@${Digest}`,
      Name: "docker.io/library/mine",
      Tags: [`engine-${"1".repeat(32)}`],
    },
    { Image: "mine:1", Name: "mine", Tags: ["1"] },
  ];
  for (const { Image, ...stored } of cases) {
    const shop = await Shop.start([], {}, { TaskTemplate: { ContainerSpec: { Image } } });
    shop.updateNode(
      "n1",
      (node) => ({ ...node, Description: { ...node.Description, Images: {} } }),
    );
    assert.match(shop.outlook, /^runs on .*, but only if that machine has or can pull mine:1$/);
    const image = { ...stored, ID: "i", Digest, Blobs: [], Manifests: [], MediaType: "", Size: 1 };
    shop.write((tx) => tx.create("image", { ...image, Nodes: ["n1", "n2"] }));
    assert.equal(shop.outlook, "runs on n2 or n3 after 30 s");
  }
});

Deno.test("replicas on one machine are named, and spread ones keep running", async () => {
  const shop = await Shop.start([], {}, { Mode: { Replicated: { Replicas: 3 } } });
  assert.equal(shop.doctor[0], "replicas-crowded: all 3 replicas of shop_app run on n1");
  shop.scale("shop_app", 7);
  await shop.run();
  assert.deepEqual(shop.app.Crowded, []);
  assert.equal(shop.outlook, "keeps running on n2, n3");
});
