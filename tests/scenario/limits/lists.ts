/** The fullest tables, as viewers and deployers read them. */
import assert from "node:assert/strict";
import { frame } from "@/src/base/log_frames.ts";
import { LiveFeed } from "@/src/api/ui/live_feed.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { encodeChanges, encodeSnapshot } from "@/src/core/store/codec.ts";
import { inParts } from "@/src/roles/manager/in_parts.ts";
import type { Change } from "@/src/model/view.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { makeTask } from "../../support/make_task.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { until } from "../../support/until.ts";
import { specOf, world } from "../access/accounts_world.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";
import { entries, type Limit, many, type Requests, turn } from "./meter.ts";

type World = Awaited<ReturnType<typeof world>>;

const TIME = "2026-01-01T00:00:00.000Z";
const { Labels } = specOf("", "shop");

function fill({ store }: World, table: string, objects: readonly object[]): void {
  const meta = { Version: { Index: 1 }, CreatedAt: TIME, UpdatedAt: TIME };
  const changes = objects.map((one) => ({ op: "create", table, object: { ...meta, ...one } }));
  store.apply(store.index + 1, changes as Change[]);
}

/** Reads each path, and the dashboard's first page. */
function reading(made: World, who: string, paths: readonly string[]): Requests {
  const app = made.appFor(who);
  const read = (path: string) => async () => {
    const response = await app(new Request(`http://fleet${path}`));
    assert.equal(response.status, 200, path);
    for await (const _ of response.body!);
  };
  return {
    ...Object.fromEntries([...paths, "/fleet/problems"].map((path) => [path, read(path)])),
    async dashboard() {
      const feed = new LiveFeed(made.backend, new ManualClock(), "", FEATURES);
      JSON.stringify(await feed.snapshot().finally(() => feed.close()));
    },
  };
}

async function withTasks(count: number, made: World, container = {}): Promise<void> {
  const spec = {
    ...specOf("shop_web", "shop", container),
    Mode: { Replicated: { Replicas: count } },
  };
  const { ID: ServiceID } = await made.root("POST", "/services/create", spec);
  fill(
    made,
    "task",
    many(count, (i) =>
      makeTask(`t${i}`, {
        ...{ ServiceID, ServiceAnnotations: { Name: spec.Name, Labels }, Spec: spec.TaskTemplate },
        ...{ Slot: i + 1, NodeID: "node1" },
        Status: { State: "running", ContainerStatus: { ContainerID: `${i}`.padStart(64, "0") } },
      })),
  );
}

const TASK_PATHS = [
  "/tasks",
  "/services?status=true",
  "/fleet/stacks/shop/data",
  "/fleet/rebalance",
];
const digest = (i: number) => `sha256:${`${i}`.padStart(64, "0")}`;

export const LIST_LIMITS: Record<string, Limit> = {
  "the most tasks": [50_000, async (count) => {
    const made = await world();
    await withTasks(count, made);
    return reading(made, "viewer", TASK_PATHS);
  }],
  "the most tasks of a large spec": [200, async (count) => {
    const made = await world();
    await withTasks(count, made, { Env: many(6_000, (i) => `V${i}=`.padEnd(100, "x")) });
    const changes = [...made.store.all("task")].map((object): Change => ({
      op: "update",
      table: "task",
      object,
    }));
    return {
      ...reading(made, "viewer", TASK_PATHS),
      // A control loop stores up to 200 changes at once, and halves what does not fit.
      log: () =>
        inParts(changes, 200, async (part) => {
          encodeChanges(part, FEATURES);
          turn();
        }),
      snapshot: () => encodeSnapshot(made.store.capture(), FEATURES, async () => turn()),
    };
  }],
  "the most logs, whose lines alternate": [1_024, async (count) => {
    const line = (i: number) => `2026-01-01T00:00:00.${`${i}`.padStart(9, "0")}Z text\n`;
    const lines = many(200, (i) => frame(1, new TextEncoder().encode(line(i))));
    const log = await new Blob(lines as BlobPart[]).bytes();
    const exchange = () =>
      Promise.resolve(
        answerConnection({ status: 200, contentType: "", body: ReadableStream.from([log]) }),
      );
    const made = await world({ backend: { exchange } });
    await withTasks(count, made);
    return reading(made, "viewer", ["/services/shop_web/logs?stdout=1"]);
  }],
  "the largest secrets and configs": [200, async (count) => {
    const made = await world();
    const requests: Requests = {};
    for (const [kind, kib] of [["secret", 500], ["config", 1_000]] as const) {
      const Data = btoa("x".repeat(kib * 1024 - 1));
      fill(
        made,
        kind,
        many(count, (i) => ({ ID: `${kind}${i}`, Spec: { Name: `shop_${i}`, Labels, Data } })),
      );
      for (
        const [path, body] of [[`/${kind}s/create`, { Name: "shop_a", Labels, Data }], [
          `/fleet/${kind}s/shop_a/compare`,
          { Data },
        ]] as const
      ) {
        requests[path] = async () =>
          assert.ok((await made.as("deployer")("POST", path, body)).status < 300);
      }
    }
    return { ...requests, ...reading(made, "deployer", ["/secrets", "/configs"]) };
  }],
  "the most images, half of them indexes": [5_000, async (count) => {
    const made = await world();
    fill(
      made,
      "image",
      many(count, (i) => ({
        ...{
          ID: `i${i}`,
          Name: "shop/web",
          Digest: digest(i),
          MediaType: "",
          Size: 1,
          Nodes: ["node1"],
        },
        Tags: many(i % 2 ? 100 : 0, (k) => `${i}.${k}`),
        Blobs: many(i % 2 ? 0 : 20, (k) => ({ Digest: digest(k), Size: 1 })),
        Manifests: many(i % 2 ? 4 : 0, (k) => digest((i + 2 * k + 1) % count)),
      })),
    );
    return reading(made, "viewer", ["/fleet/images", "/fleet/images/shop/web:1.0"]);
  }],
  "the most volumes": [10_000, async (count) => {
    const made = await world();
    const Users = (i: number) => [{ Slot: `shop_${i % 250}.1`, At: TIME, Stack: "shop" }];
    fill(
      made,
      "volume",
      many(count, (i) => ({
        ID: `shop_${i}`,
        Places: [{ NodeID: "node1", Filled: true, UsedAt: TIME, Users: Users(i) }],
      })),
    );
    return reading(made, "viewer", [
      "/fleet/volumes",
      "/fleet/volumes/shop_0",
      "/fleet/stacks/shop/data",
    ]);
  }],
  "the most accounts and tokens": [495, async (count) => {
    const made = await world();
    const { Spec } = made.store.byName("user", "viewer")!;
    const Tokens = many(
      50,
      (i) => ({ ID: `${i}`, Name: `${i}`, Hash: digest(i), CreatedAt: TIME }),
    );
    fill(
      made,
      "user",
      many(count, (i) => ({ ID: `u${i}`, Spec: { ...Spec, Name: `u${i}` }, Tokens, Sessions: [] })),
    );
    return { "an unknown token": () => made.backend.findPerson({ token: digest(50) }) };
  }],
  "the largest backup of a stack": [496, async (count, cleanup) => {
    const made = cleanup.use(await stackDataWorld(turn));
    const volumes = many(count, (i) => `v${i}`);
    const file = JSON.parse(
      shopFile("app:1", {
        more: { image: "a", volumes: volumes.map((name) => `${name}:/${name}`) },
      }),
    );
    await made.deploy(
      JSON.stringify({
        ...file,
        volumes: { ...file.volumes, ...entries(count, (i) => `v${i}`, {}) },
      }),
    );
    for (const name of volumes) made.place(`shop_${name}`, { "shop_more.1": "node2" });
    // With 22 of the largest configs, the record has 30 million characters.
    const Data = btoa("x".repeat(999 * 1024));
    const Configs = [];
    for (const ConfigName of many(count / 22, (i) => `shop_c${i}`)) {
      const { ID: ConfigID } = await made.ask("/configs/create", {
        Name: ConfigName,
        Labels,
        Data,
      });
      Configs.push({
        ConfigID,
        ConfigName,
        File: { Name: ConfigName, UID: "0", GID: "0", Mode: 292 },
      });
    }
    await made.ask("/services/create", specOf("shop_configs", "shop", { Configs }));
    const dora = { id: "dora", name: "dora", role: "deployer", stacks: ["shop"] } as const;
    const job = (what: string, result: "LastBackup" | "LastRestore") => async () => {
      await made.ask(`${SHOP}/${what}`, {}, dora);
      await until(what, () => made.state()[result] !== undefined, 120_000, 1);
      assert.equal(made.state()[result]!.Problem, undefined);
    };
    return { backup: job("backup", "LastBackup"), restore: job("restore", "LastRestore") };
  }],
};
