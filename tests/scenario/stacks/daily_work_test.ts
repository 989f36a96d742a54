/** Counts the requests and the entries of the log that a day's commands cause. */
import assert from "node:assert/strict";
import { composeCluster, logAnswer } from "../../support/compose_cluster.ts";
import type { CliCluster } from "../../support/cli_cluster.ts";
import { LiveWorld } from "./live_world.ts";

const APP = { image: "app:1", restart: "unless-stopped" };
const apps = (length: number) =>
  Object.fromEntries(Array.from({ length }, (_, i) => [`app${i}`, APP]));

/** A long poll repeats after each change, so it counts as one request. */
async function workOf(world: LiveWorld, line: string) {
  const earlier = world.requests.length;
  let entries = 0;
  const end = world.sim.store.onApply(() => entries++);
  const { code, text } = await world.fleet(`compose -p shop ${line}`);
  end();
  assert.equal(code, 0, text);
  const paths = world.requests.slice(earlier).map(({ path }) => path);
  return { entries, requests: paths.filter((path) => !path.startsWith("/fleet/operations/")) };
}

Deno.test("restart, stop and start ask once before they begin", async () => {
  await using world = await LiveWorld.start(apps(3));
  for (const line of ["restart app0", "stop", "start"]) {
    const { requests } = await workOf(world, line);
    assert.deepEqual(requests, ["/fleet/stacks/shop/state", "/fleet/operations"], line);
  }
});

Deno.test("the restarts of independent services share their entries", async () => {
  await using world = await LiveWorld.start(apps(40));
  const one = await workOf(world, "restart app0");
  const all = await workOf(world, "restart");
  assert.ok(all.entries <= 3 * one.entries, `${all.entries} entries, and ${one.entries} for one`);
});

Deno.test("restart, stop and start of one service need few entries", async () => {
  await using world = await LiveWorld.start(apps(1));
  // The first change within the deployment's watch would also store the end of that watch.
  await world.sim.pass(600);
  for (const [line, most] of [["restart", 4], ["stop", 2], ["start", 2]] as const) {
    const { entries } = await workOf(world, line);
    assert.ok(entries <= most, `${line}: ${entries} entries`);
  }
});

const project = (web = "") => ({
  files: { "compose.yaml": `services: {db: {image: x}, web: {image: x, ${web}}}` },
});

/** The paths of a command's requests, in the order of their arrival. */
async function requestsOf(cluster: CliCluster, line: string, web?: string): Promise<string[]> {
  const earlier = cluster.agent.requests.length;
  const { code, err } = await cluster.fleet(`compose ${line}`, project(web));
  assert.equal(code, 0, err);
  return cluster.agent.requests.slice(earlier).map(({ path }) => path);
}

async function deployed(cluster: CliCluster, web?: string): Promise<void> {
  await requestsOf(cluster, "up -d", web);
  cluster.finish("work", 1);
}

const UNCHANGED_UP = ["/fleet/stacks/work/state", "/fleet/stacks/work/deploy"];

Deno.test("an unchanged up takes its result from the manager's answer", async () => {
  await using cluster = composeCluster();
  await deployed(cluster);
  assert.deepEqual(await requestsOf(cluster, "up -d"), UNCHANGED_UP);
});

Deno.test("the addresses of an app cost up no further request", async () => {
  await using cluster = composeCluster();
  const web = "ports: ['8080:80']";
  await deployed(cluster, web);
  assert.deepEqual(await requestsOf(cluster, "up -d", web), UNCHANGED_UP);
});

Deno.test("an unchanged up does not store the version again", async () => {
  await using cluster = composeCluster();
  await deployed(cluster);
  const storedAt = () => cluster.api.store.get("version", "work.1")!.Version.Index;
  const first = storedAt();
  await requestsOf(cluster, "up -d");
  assert.equal(storedAt(), first);
});

Deno.test("ps asks once", async () => {
  await using cluster = composeCluster();
  await deployed(cluster);
  assert.deepEqual(await requestsOf(cluster, "ps"), ["/fleet/stacks/work/state"]);
});

Deno.test("logs requests the next log early, and prints the logs in order", async () => {
  for (const line of ["compose logs", "compose logs --tail 5"]) {
    const webIsRead = Promise.withResolvers<void>();
    await using cluster: CliCluster = composeCluster({
      answer({ path }) {
        if (path === "/tasks/of-web") webIsRead.resolve();
        if (!path.endsWith("/logs")) return undefined;
        if (path.includes(cluster.service("work_web")!.ID)) {
          return logAnswer([["of-web", 1, "b\n"]]);
        }
        return webIsRead.promise.then(() => logAnswer([["of-db", 2, "a\n"]]));
      },
    });
    await deployed(cluster);
    const { out } = await cluster.fleet(line, project());
    assert.equal(out, "db-1   | a\nweb-1  | b\n", line);
  }
});
