/** The life of a one-off container: its data, its start, its client and its removal. */
import assert from "node:assert/strict";
import { followRun } from "@/cli/compose/run_streams.ts";
import { FakeEnvironment } from "@/cli/testing/fake_environment.ts";
import type { VerbContext } from "@/cli/verb.ts";
import type { Backend } from "@/src/api/backend.ts";
import { chunksOf, writeAll } from "@/src/base/duplex.ts";
import { frame } from "@/src/base/log_frames.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { oneOffPlan } from "@/src/features/stacks/one_offs/one_off_spec.core.ts";
import {
  clientOf,
  expire,
  KEEP_MS,
  LEASE_MS,
  oneOffState,
  type Step,
} from "@/src/features/stacks/one_offs/life_cycle.core.ts";
import { serveOneOff } from "@/src/features/stacks/one_offs/attach.handlers.ts";
import { explainDatabaseInUse } from "@/src/features/volumes/guard/core/task_writers.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task, TaskStatus } from "@/src/model/tasks/task.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { duplexPair } from "../../support/duplex_pair.ts";
import { until } from "../../support/until.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { untilOneOffsEnd } from "@/src/features/backups/save/leader/stopped_snapshots.ts";
import { api } from "../cluster_api.ts";
import { serveConnection } from "@/src/api/front/front.ts";
import { requestUpgrade } from "@/src/client/http_upgrade.ts";
import { silentLogger } from "@/src/base/log.ts";

const db = (Args: string[] = [], more: ServiceSpec = {}): ServiceSpec => ({
  Name: "shop_db",
  TaskTemplate: {
    ContainerSpec: {
      ...{ Image: "good:1", Args, OpenStdin: true },
      Mounts: [{ Type: "volume", Source: "rows", Target: "/var/lib/postgresql/data" }],
    },
  },
  ...more,
});

class Cluster extends DataCluster {
  /** @returns the id of the one-off container's service */
  start(spec: ServiceSpec, { IsHeld = false, KeepMs = 0, Replicas = 1 } = {}): string {
    const run = { Service: "db", Name: this.newId("db-run-"), Detach: true };
    const plan = { name: "", step: "none", spec, changes: [], replaces: 0 } as const;
    const file = { services: {} } as StackFile;
    const one = oneOffPlan("shop", { ...plan, resolveImage: false }, run, file);
    return this.perform("stack.run", {
      ...{ name: "shop", service: one.name, oneOff: { IsHeld, KeepMs, Replicas } },
      ...{ writes: [{ method: "service.create", args: { spec: one.spec } }], givenUp: [] },
    }).id;
  }

  task(id: string): Task {
    return this.tasks(id)[0]!;
  }

  take(id: string, step: Step): void {
    this.perform("stack.one-off", { id, step });
  }

  end(id: string, status: TaskStatus): void {
    const Status = { ...status, Timestamp: new Date(this.nowMs).toISOString() };
    this.write((tx) => tx.update("task", { ...this.task(id), Status }));
  }

  /** Whether the leader keeps it after this time. */
  isKeptAfter(id: string, ms: number): boolean {
    this.nowMs += ms;
    this.write((tx) => void expire(tx, id));
    return this.store.get("service", id) !== undefined;
  }
}

Deno.test("a one-off container gets the first replica's data, under both policies", async () => {
  for (const policy of ["stay", "anywhere"] as const) {
    const cluster = new Cluster(["n1", "n2", "n3"], policy);
    cluster.addService(db([], { Mode: { Replicated: { Replicas: 2 } } }));
    await cluster.run();
    const [first] = cluster.places("shop_db");
    const users = () => cluster.store.get("volume", "rows")!.Places.map(({ Users }) => Users);
    const before = users();
    const ids = [1, 2, 3].map(() => cluster.start(db(["psql"])));
    await cluster.run();
    assert.deepEqual(ids.map((id) => cluster.task(id).NodeID), [first, first, first]);
    assert.deepEqual(users(), before);
    cluster.lose(first!);
    const late = policy === "stay" && cluster.start(db(["psql"]));
    await cluster.run();
    assert.deepEqual(ids.map((id) => cluster.tasks(id).length), [1, 1, 1]);
    assert.equal(oneOffState(cluster.store, ids[0]!).kind, "ended");
    if (late) assert.equal(cluster.task(late).NodeID, undefined);
  }
});

Deno.test("a service starts on the data that a one-off container has begun", async () => {
  for (const nodes of [["n1"], ["n1", "n2", "n3"]]) {
    const cluster = new Cluster(nodes, "stay");
    const Replicas = nodes.length === 1 ? 2 : 1;
    const id = cluster.start(db(["init"]), { Replicas });
    await cluster.run();
    const { NodeID } = cluster.task(id);
    cluster.take(id, "remove");
    // The node is the busiest now.
    cluster.create("load", [], { where: `==${NodeID}`, Mode: { Replicated: { Replicas: 3 } } });
    await cluster.run();
    cluster.addService(db([], { Mode: { Replicated: { Replicas } } }));
    await cluster.run();
    assert.deepEqual(cluster.places("shop_db"), Array(Replicas).fill(NodeID));
  }
});

Deno.test("a client may run beside a database, and a second server may not", async () => {
  const cluster = new Cluster(["n1"], "stay");
  cluster.addService(db(["-c", "fsync=on"]));
  const commands = [["psql"], ["bash"], [], ["postgres", "--single"], ["-c", "x"]];
  const ids = commands.map((command) => cluster.start(db(command)));
  await cluster.run();
  const server = cluster.task("shop_db");
  const waits = ids.map((id) => explainDatabaseInUse(cluster.task(id), [server])?.Command);
  assert.deepEqual(waits, [undefined, undefined, ...Array(3).fill("fleet stop shop_db")]);
  assert.match(
    explainDatabaseInUse(server, [cluster.task(ids[2]!)])!.Command!,
    /service rm shop_db-run/,
  );
});

Deno.test("a database is also known by its image or PGDATA, on any path", async () => {
  const cases: [string, string[], string[], string[], boolean][] = [
    ["redis:7", [], [], [], true],
    ["valkey/valkey:8", [], ["valkey-server", "--save", "1"], ["valkey-server"], true],
    ["mine:1", ["PGDATA=/data/pg"], [], [], true],
    ["redis:7", [], [], ["redis-cli"], false],
    ["mine:1", ["PGDATA=/database"], [], [], false],
    ["mine:1", [], [], [], false],
  ];
  const cluster = new Cluster(["n1"], "stay");
  cluster.addService(db());
  const id = cluster.start(db());
  await cluster.run();
  for (const [Image, Env, serves, runs, isRefused] of cases) {
    const Mounts = [{ Type: "volume", Source: "rows", Target: "/data" }] as const;
    const as = (name: string, Args: string[]): Task => (
      { ...cluster.task(name), Spec: { ContainerSpec: { Image, Env, Args, Mounts } } }
    );
    const [one, server] = [as(id, runs), as("shop_db", serves)];
    assert.equal(
      explainDatabaseInUse(one, [server]) !== undefined,
      isRefused,
      `${Image} ${Env} ${runs}`,
    );
    // Two databases may share a folder for their dumps.
    const other = { ...server, ServiceAnnotations: { Name: "shop_other" } };
    assert.equal(explainDatabaseInUse(one, [other]), undefined);
  }
});

Deno.test("the leader removes it when its manager is silent, or its time after the end is over", async () => {
  const cluster = new Cluster(["n1"], "stay");
  const [followed, left] = [cluster.start(db()), cluster.start(db(), { KeepMs: KEEP_MS })];
  cluster.take(left, "leave");
  assert(cluster.isKeptAfter(followed, LEASE_MS - 1));
  cluster.take(followed, "renew");
  cluster.take(left, "renew");
  assert(cluster.isKeptAfter(followed, LEASE_MS - 1));
  assert(!cluster.isKeptAfter(followed, 1));
  await cluster.run();
  assert(cluster.isKeptAfter(left, 2 * KEEP_MS));
  cluster.end(left, { State: "complete" });
  assert(cluster.isKeptAfter(left, KEEP_MS - 1));
  assert(!cluster.isKeptAfter(left, 1));
});

Deno.test("a backup that stops tasks waits for a one-off container, and then gives up", async () => {
  const cluster = new Cluster(["n1"], "stay");
  const id = cluster.start(db(["migrate"]));
  await cluster.run();
  const options = { store: cluster.store, clock: new ManualClock() };
  const wait = (Name: string) =>
    untilOneOffsEnd(options, [{ Name, NodeID: "n1" }], new AbortController().signal);
  await wait("other");
  const refused = assert.rejects(wait("rows"), /would stop the one-off container shop_db-run/);
  await options.clock.advance(10 * 60_000);
  await refused;
  const ended = wait("rows");
  cluster.end(id, { State: "complete" });
  await options.clock.advance(1_000);
  await ended;
});

const [encode, decode] = [
  (text: string) => new TextEncoder().encode(text),
  (bytes: Uint8Array) => new TextDecoder().decode(bytes),
];

/** A client and a manager whose container is attached and has just started. */
async function attached(stdin: string) {
  const cluster = new Cluster(["n1"], "stay");
  const id = cluster.start(db(["cat"]), { IsHeld: true });
  await cluster.run();
  assert.equal(cluster.task(id).Status.State, "ready", "it waits for its client");
  const [[near, far], [toNode, container]] = [duplexPair(), duplexPair()];
  const backend: Partial<Backend> = {
    read: (read) => Promise.resolve({ value: read(cluster.store, Date.now()), stale: false }),
    call: (method, args) => Promise.resolve(cluster.perform(method, args)),
    watch: (listener) => cluster.store.onApply(listener),
    exchange: () => Promise.resolve(toNode),
  };
  const env = new FakeEnvironment({ stdin });
  const served = serveOneOff(backend as Backend, cluster.service(id), far).finally(far.close);
  const upgraded = { kind: "open", connection: near, first: new Uint8Array() } as const;
  const context = { env, warn: () => {} } as unknown as VerbContext;
  const end = followRun(context, upgraded, { tty: false, input: true });
  assert(cluster.service(id).OneOff!.IsHeld);
  await writeAll(container, encode("HTTP/1.1 101 UPGRADED\r\n\r\n"));
  await until("the start", () => !cluster.service(id).OneOff!.IsHeld);
  await cluster.run();
  assert.equal(cluster.task(id).Status.State, "running");
  return { cluster, id, env, served, end, near, container, toNode };
}

Deno.test("input, its end, both outputs and the exit code pass, and the container goes", async () => {
  const { cluster, id, env, served, end, container } = await attached("rows\n");
  assert.equal((await Array.fromAsync(chunksOf(container), decode)).join(""), "rows\n");
  // The node reports the exit while output is still on its way.
  cluster.end(id, { State: "failed", Message: "started", ContainerStatus: { ExitCode: 7 } });
  await writeAll(container, frame(1, encode("out")));
  await writeAll(container, frame(2, encode("err")));
  container.close();
  assert.deepEqual([await end, env.out.text, env.err.text], [{ Code: 7 }, "out", "err"]);
  assert.equal(cluster.store.get("service", id), undefined);
  await served;
});

Deno.test("output that breaks off is no success, whatever the exit code is", async () => {
  const { cluster, id, served, end, toNode } = await attached("");
  toNode.close();
  cluster.end(id, { State: "complete" });
  assert.match((await end)!.Problem!, /went away/);
  assert.equal((await end)!.Code, 1);
  await served;
});

Deno.test("a client that vanishes takes its container along", async () => {
  const { cluster, id, served, end, near, container } = await attached("");
  near.close();
  await until("the removal", () => !cluster.store.get("service", id));
  container.close();
  assert.equal(await end, undefined);
  await served;
});

Deno.test("the agent's socket hands the connection to the one-off container's route", async () => {
  const { app, write } = api();
  const Spec = { Name: "shop_x", Labels: { "com.docker.stack.namespace": "shop" } };
  const [Creator, Until] = [clientOf({ actor: "test" }), "2030-01-01T00:00:00Z"];
  const OneOff = { Creator, IsHeld: true, Until, KeepMs: 0, Replicas: 1 };
  write((tx) => tx.create("service", { ID: "x", Spec, OneOff }));
  const [near, far] = duplexPair();
  const dialEngine = () => Promise.reject(new Error("not part of this"));
  const served = serveConnection(far, { app, dialEngine, logger: silentLogger });
  const upgraded = await requestUpgrade(near, "/fleet/stacks/shop/runs/x", {});
  assert(upgraded.kind === "open");
  const context = { env: new FakeEnvironment({}), warn: () => {} } as unknown as VerbContext;
  const end = followRun(context, upgraded, { tty: false, input: false });
  write((tx) => tx.remove("service", "x"));
  assert.deepEqual(await end, { Code: 1, Problem: "it was removed" });
  await served;
});
