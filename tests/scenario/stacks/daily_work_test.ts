/** Counts the requests and the entries of the log that a day's commands cause. */
import assert from "node:assert/strict";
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

Deno.test("restart, stop and start ask for each list once", async () => {
  await using world = await LiveWorld.start(apps(3));
  for (const line of ["restart app0", "stop", "start"]) {
    const { requests } = await workOf(world, line);
    assert.deepEqual(requests, ["/services", "/tasks", "/fleet/operations"], line);
  }
});

Deno.test("the restarts of independent services share their entries", async () => {
  await using world = await LiveWorld.start(apps(40));
  const one = await workOf(world, "restart app0");
  const all = await workOf(world, "restart");
  assert.ok(all.entries <= 3 * one.entries, `${all.entries} entries, and ${one.entries} for one`);
});
