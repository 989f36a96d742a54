/** Tasks that were stopped for their data start in the order of `depends_on`. */
import assert from "node:assert/strict";
import { DEPENDS_LABEL } from "@/src/model/services/dependencies.ts";
import { HEALTH_MESSAGES } from "@/src/model/tasks/task_health.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { type JobLink, whenUnused } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { AsyncTime } from "../../sim/control/async_time.ts";

const needs = (name: string) => ({ Labels: { [DEPENDS_LABEL]: `${name}=service_healthy` } });

/** `web` needs `api`, which needs `db`. Each has its own data, and they all share some. */
async function shop(): Promise<DataCluster> {
  const cluster = new DataCluster(["n1"], "stay");
  cluster.create("web", ["pages", "common"], needs("api"));
  cluster.create("api", ["files", "common"], needs("db"));
  cluster.create("db", ["rows", "common"]);
  await cluster.run();
  cluster.join("n2");
  assert.deepEqual(places(cluster), ["n1", "n1", "n1"]);
  return cluster;
}

const places = (cluster: DataCluster) => ["db", "api", "web"].flatMap((one) => cluster.places(one));

const database = (cluster: DataCluster) =>
  cluster.tasks().find(({ ServiceAnnotations, DesiredState }) =>
    ServiceAnnotations?.Name === "db" && DesiredState === "running"
  )!;

/** Moves all data. The database then gets its node, and no further. */
async function move(cluster: DataCluster): Promise<void> {
  const { id } = cluster.perform("volume.move", { name: "common", to: "n2" });
  cluster.perform("volume.progress", { id, move: { Phase: "switch" } });
  await cluster.run();
  for (const place of places(cluster)) assert.match(place, /moved/);
  for (const name of ["pages", "files", "rows", "common"]) cluster.put("n2", name);
  cluster.work = (task) => task.ServiceAnnotations?.Name === "db" ? "stays" : "runs";
  cluster.perform("volume.moved", { id, result: {} });
  await cluster.run();
}

Deno.test("after a move, each service waits until its dependency is healthy", async () => {
  const cluster = await shop();
  await move(cluster);
  const waiting = (why: string) => ["n2", `waiting for db (${why})`, "waiting for api (pending)"];
  assert.deepEqual(places(cluster), waiting("assigned"));
  cluster.report(database(cluster).ID, { State: "running", Message: HEALTH_MESSAGES.starting });
  await cluster.run();
  assert.deepEqual(places(cluster), waiting("health: starting"));
  cluster.report(database(cluster).ID, { State: "running", Message: "started" });
  await cluster.run();
  assert.deepEqual(places(cluster), ["n2", "n2", "n2"]);
});

Deno.test("a job leaves the data alone while an app ends, and a cancel spares the database", async () => {
  const [cluster, clock] = [await shop(), new AsyncTime()];
  const before = database(cluster);
  const { id } = cluster.perform("volume.move", { name: "common", to: "n2" });
  cluster.perform("volume.progress", { id, move: { Phase: "switch" } });
  cluster.settle();
  const link: Partial<JobLink> = {
    ...{ store: cluster.store, clock, signal: new AbortController().signal },
    limits: { attempts: 1, retryMs: 0, stopMs: 1_000 },
  };
  const pass = whenUnused(
    link as JobLink,
    { nodeId: "n1", names: ["rows"] },
    () => Promise.resolve(),
  );
  await Promise.all([assert.rejects(pass, /web.1 does not stop/), clock.pass(60_000)]);
  cluster.perform("job.cancel", { name: "common", of: "volume", kinds: ["move"] });
  await cluster.run();
  assert.deepEqual([places(cluster), database(cluster)], [["n1", "n1", "n1"], before]);
});

Deno.test("a dependency that is unhealthy, fails or is stopped holds up nothing", async () => {
  const mishaps: ((cluster: DataCluster) => void)[] = [
    (one) => one.report(database(one).ID, { State: "running", Message: HEALTH_MESSAGES.unhealthy }),
    (one) => one.report(database(one).ID, { State: "failed", Err: "exit 1" }),
    (one) => one.scale("db", 0),
  ];
  for (const mishap of mishaps) {
    const cluster = await shop();
    await move(cluster);
    mishap(cluster);
    await cluster.run();
    assert.deepEqual([cluster.places("api"), cluster.places("web")], [["n2"], ["n2"]]);
  }
});

Deno.test("services that depend on each other in a circle start after a move", async () => {
  const cluster = await shop();
  cluster.change("db", (spec) => ({ ...spec, ...needs("web") }));
  await cluster.run();
  await move(cluster);
  cluster.work = () => "runs";
  await cluster.run();
  assert.deepEqual(places(cluster), ["n2", "n2", "n2"]);
});
