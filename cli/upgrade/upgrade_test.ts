import assert from "node:assert/strict";
import type { ApiNode } from "@/src/client/api_types.ts";
import { FakeAgent, refusal, type SeenRequest } from "../testing/fake_agent.ts";
import { NOW, runFleet } from "../testing/fake_environment.ts";
import { hostname } from "@/src/client/nodes.ts";
import { upgradeOrder } from "./nodes.ts";

Deno.test("workers are upgraded first, the leader last", () => {
  const node = (name: string, ManagerStatus?: ApiNode["ManagerStatus"]) =>
    ({ ID: name, Spec: { Name: name }, ...(ManagerStatus ? { ManagerStatus } : {}) }) as ApiNode;
  const order = upgradeOrder([
    node("a", { Leader: true }),
    node("c", { Reachability: "reachable" }),
    node("d"),
    node("b"),
  ]);
  assert.deepEqual(order.map(hostname), ["b", "d", "c", "a"]);
});

/**
 * A fake cluster of two workers and a manager. All three nodes run 1.0.0 and can upgrade to a newer
 * version.
 */
class Upgradable {
  /** Version of each node. */
  readonly runs: Record<string, string> = { n1: "1.0.0", n2: "1.0.0", n3: "1.0.0" };
  readonly trials = new Set<string>();
  readonly asked: string[] = [];
  /** Called first for each request. If it returns a value, that replaces the normal response. */
  before: (request: SeenRequest) => unknown = () => undefined;
  /** Overrides of node states, by node id. Nodes without an entry are `ready`. */
  readonly states: Record<string, string> = {};
  readonly agent = new FakeAgent((request) => this.before(request) ?? this.#answer(request));

  #answer({ method, path, query }: SeenRequest): unknown {
    if (path === "/nodes") {
      return Object.keys(this.runs).map((ID, i) => ({
        ID,
        Spec: { Name: `h${i + 1}` },
        Status: { State: this.states[ID] ?? "ready" },
        ...(i === 0 ? { ManagerStatus: { Leader: true, Reachability: "reachable" } } : {}),
      }));
    }
    const id = /^\/fleet\/nodes\/(n\d)\//.exec(path)?.[1] ?? "n1";
    const From = this.runs[id]!;
    if (method === "GET") {
      return { Version: From, Trial: this.trials.delete(id), RolledBack: "" };
    }
    if (query["check"]) return { From, To: "1.1.0" };
    this.asked.push(id);
    this.runs[id] = "1.1.0";
    return { From, To: "1.1.0" };
  }

  run = () => runFleet(["upgrade", "--all", "--yes"], { host: this.agent.host });
  [Symbol.asyncDispose] = () => this.agent[Symbol.asyncDispose]();
}

Deno.test("an interrupted upgrade continues with the remaining nodes", async () => {
  await using cluster = new Upgradable();
  // One node has finished upgrading. Another runs the new version but is still in its trial period.
  cluster.runs["n2"] = cluster.runs["n3"] = "1.1.0";
  cluster.trials.add("n3");
  const { code, out, err } = await cluster.run();
  assert.equal(code, 0, err);
  assert.match(out, /^h2 +worker +1\.1\.0, up to date\nh3 +worker +1\.1\.0, on trial\nh1 +leader /);
  assert.match(out, /\nh3: 1\.1\.0\nh1: 1\.0\.0 -> 1\.1\.0\n/);
  assert.deepEqual(cluster.asked, ["n1"]);
});

Deno.test("no node goes back if one of them cannot", async () => {
  await using cluster = new Upgradable();
  cluster.before = ({ path, query }) =>
    path.includes("/n1/") && query["rehearse"] ? refusal(400, "it is too old") : undefined;
  const { code, err } = await runFleet(["upgrade", "--all", "--yes", "--allow-downgrade"], {
    host: cluster.agent.host,
  });
  assert.equal(code, 1);
  assert.match(err, /h1: .*it is too old\. Nothing was changed\./);
  assert.deepEqual(cluster.asked, []);
});

Deno.test("the upgrade waits for a restarting node and skips a silent one", async () => {
  await using cluster = new Upgradable();
  let silent = 3;
  cluster.before = ({ path }) => {
    if (path === "/fleet/nodes/n2/about" && silent-- > 0) return refusal(503, "no session");
    if (path === "/fleet/nodes/n3/about") return refusal(503, "no session");
  };
  const { code, out, err } = await cluster.run();
  assert.equal(code, 3, out);
  assert.match(out, /h2 +worker +1\.0\.0 -> 1\.1\.0\nh3 +worker +does not answer: no session\n/);
  assert.match(out, /Unreachable, and skipped: h3\.\n/);
  assert.match(err, /^error: done, except h3, whose version is unknown: run this again/);
  assert.deepEqual(cluster.asked, ["n2", "n1"]);
});

Deno.test("a node that is too old to be asked is listed with the way out", async () => {
  await using cluster = new Upgradable();
  cluster.before = ({ path }) =>
    path === "/fleet/nodes/n3/about" ? refusal(501, "replace its executable") : undefined;
  const { code, out, err } = await cluster.run();
  assert.equal(code, 3, out);
  assert.match(out, /h3 +worker +does not answer: replace its executable\n/);
  assert.match(err, /^error: done, except h3, .*: install fleet again on h3 \(install\.sh\)\n$/);
  assert.deepEqual(cluster.asked, ["n2", "n1"]);
});

Deno.test("after a change of leader the upgrade waits for unknown nodes", async () => {
  await using cluster = new Upgradable();
  for (const id of ["n1", "n2", "n3"]) cluster.states[id] = "unknown";
  let looks = 0;
  cluster.before = ({ path }) => {
    if (path !== "/nodes") return undefined;
    looks++;
    if (looks === 3) return refusal(503, "no leader");
    if (looks === 6) cluster.states["n2"] = cluster.states["n3"] = "ready";
    if (looks === 9) cluster.states["n1"] = "ready";
  };
  const { code, out, err } = await cluster.run();
  assert.equal(code, 0, err);
  assert.equal(
    err,
    "The managers have not heard from h1, h2, h3 yet, as after a change of leader: waiting up to 60 s.\n",
  );
  assert.match(out, /^h2 +worker +1\.0\.0 -> 1\.1\.0\n/);
  assert.deepEqual(cluster.asked, ["n2", "n3", "n1"]);
});

Deno.test("a node with an unknown version is not reported as up to date", async () => {
  await using cluster = new Upgradable();
  for (const id of ["n1", "n2", "n3"]) cluster.runs[id] = "1.1.0";
  cluster.states["n2"] = "unknown";
  cluster.states["n3"] = "down";
  const { code, out, err, env } = await cluster.run();
  assert.equal(code, 3);
  assert.match(out, /^h2 +worker +unknown\nh3 +worker +down\nh1 +leader +1\.1\.0, up to date\n$/);
  assert.match(
    err,
    /\nerror: nothing to do, but the version of h2, h3 is unknown: run this again/,
  );
  assert.ok(env.now() - NOW >= 60_000 && env.now() - NOW < 70_000);
  assert.deepEqual(cluster.asked, []);
  cluster.states["n2"] = cluster.states["n3"] = "ready";
  const again = await cluster.run();
  assert.equal(again.code, 0, again.err);
  assert.match(again.out, /\nEvery node is up to date\.\n$/);
});

Deno.test("an upgrade whose answer was lost is not started twice", async () => {
  await using cluster = new Upgradable();
  cluster.before = ({ method, path }) => {
    if (method !== "POST" || path !== "/fleet/nodes/n2/upgrade") return undefined;
    cluster.asked.push("n2");
    cluster.runs["n2"] = "1.1.0";
    return refusal(503, "the leader is gone");
  };
  const { code, err } = await cluster.run();
  assert.equal(code, 0, err);
  assert.deepEqual(cluster.asked, ["n2", "n3", "n1"]);
});

Deno.test("one node's upgrade succeeds although its answer was lost, also from a file", async () => {
  for (const isFile of [false, true]) {
    await using cluster = new Upgradable();
    cluster.before = ({ method, path, query }) => {
      if (method !== "POST" || path !== "/fleet/self/upgrade") return undefined;
      if (query["check"]) return { From: "1.0.0", To: isFile ? "" : "1.1.0" };
      cluster.runs["n1"] = "1.1.0";
      return refusal(503, "the agent ended");
    };
    const { code, out, err } = await runFleet(["upgrade", "--yes"], { host: cluster.agent.host });
    assert.equal(code, 0, err);
    assert.match(out, /Upgraded: 1\.0\.0 -> 1\.1\.0\n$/);
  }
});

Deno.test("the upgrade waits for a node that restarts before its answer arrives", async () => {
  await using cluster = new Upgradable();
  let silent = 0;
  cluster.before = ({ method, path }) => {
    if (path === "/fleet/nodes/n2/about" && silent > 0) return refusal(503, `${silent--} to go`);
    if (method !== "POST" || path !== "/fleet/nodes/n2/upgrade") return undefined;
    cluster.asked.push("n2");
    cluster.runs["n2"] = "1.1.0";
    silent = 3;
    return refusal(500, "the calling side closed the connection");
  };
  const { code, err } = await cluster.run();
  assert.equal(code, 0, err);
  assert.deepEqual(cluster.asked, ["n2", "n3", "n1"]);
});

Deno.test("a failed upgrade names the remaining nodes and how to continue", async () => {
  await using cluster = new Upgradable();
  cluster.before = ({ method, path }) =>
    method === "POST" && path === "/fleet/nodes/n3/upgrade"
      ? refusal(500, "no space left")
      : undefined;
  const { code, err } = await cluster.run();
  assert.equal(code, 1);
  assert.equal(
    err,
    "error: h3: no space left. Not upgraded: h1. To continue, run this again on any manager.\n",
  );
});

Deno.test("upgrade --from resolves a relative path in the working directory, and keeps a server's address", async () => {
  const sources: unknown[] = [];
  await using agent = new FakeAgent(({ method, query }) => {
    if (method === "POST") sources.push(query["source"]);
    return { From: "1.0.0", To: "1.1.0" };
  });
  for (const from of ["./new/fleet", "/opt/fleet", "https://releases.example/fleet"]) {
    const args = ["upgrade", "--dry-run", "--from", from];
    const { code, err } = await runFleet(args, { host: agent.host });
    assert.equal(code, 0, err);
  }
  assert.deepEqual(sources, [
    "/work/new/fleet",
    "/opt/fleet",
    "https://releases.example/fleet",
  ]);
});

Deno.test("an upgrade says beforehand that managers with autolock must be unlocked", async () => {
  await using cluster = new Upgradable();
  for (const AutoLockManagers of [true, false]) {
    const Swarm = { Cluster: { Spec: { EncryptionConfig: { AutoLockManagers } } } };
    cluster.before = ({ path }) => path === "/info" ? { Swarm } : undefined;
    for (const more of [[], ["--all"]]) {
      const { err } = await runFleet(["upgrade", "--dry-run", ...more], {
        host: cluster.agent.host,
      });
      assert.equal(err.includes("fleet unlock"), AutoLockManagers, err);
    }
  }
});
