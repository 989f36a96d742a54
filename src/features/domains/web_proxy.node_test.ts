import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { Assignments, WebAssignment } from "@/src/model/calls/session.ts";
import { accessMarks } from "./core/access_marks.ts";
import { type ProxyHost, WebProxy } from "./web_proxy.node.ts";

const web = { kind: "web", id: "p", web: { proxy: "p", sites: [] } } as const;
const changes = (more: Partial<Assignments>): Assignments => ({
  ...{ kind: "incremental", appliesTo: 1, resultsIn: 2, update: [], remove: [] },
  ...more,
});

/** A node with a running task of the proxy; `apply` takes the place of HAProxy. */
function world(apply: ProxyHost["apply"], more: Partial<ProxyHost> = {}) {
  const clock = new ManualClock();
  const host: ProxyHost = {
    inUse: () => Promise.resolve(web.web),
    ...more,
    apply,
    check: () => Promise.resolve(undefined),
    requests: () => Promise.resolve({}),
  };
  const tasks = () =>
    [{ taskId: "t", serviceId: "p", containerId: "c", state: "running" }] as const;
  const proxy = new WebProxy({
    nodeId: "n1",
    host,
    tasks,
    keysFor: () => ({ own: "own", trusted: "all" }),
    onReceiver: () => {},
    clock,
    logger: silentLogger,
  });
  return { clock, proxy };
}

Deno.test("a node from which the proxy has moved away reports no problem of the proxy", async () => {
  const { clock, proxy } = world(() => Promise.reject(new Error("refused")));
  const stop = new AbortController();
  const run = proxy.run(stop.signal);
  proxy.apply(changes({ kind: "complete", update: [web] }));
  await clock.settle();
  assert.deepEqual([...proxy.problems.values()], ["refused"]);
  proxy.apply(changes({ remove: [{ kind: "web", id: "p" }] }));
  await clock.advance(60_000);
  assert.deepEqual([...proxy.problems.values()], []);
  stop.abort();
  await run;
});

Deno.test("an agent that stops while its proxy takes a change does not wait for the next check", async () => {
  const applied = Promise.withResolvers<void>();
  const { clock, proxy } = world(() => applied.promise);
  const stop = new AbortController();
  let hasEnded = false;
  const run = proxy.run(stop.signal).then(() => hasEnded = true);
  proxy.apply(changes({ kind: "complete", update: [web] }));
  await clock.settle();
  stop.abort();
  applied.resolve();
  await clock.settle();
  assert.equal(hasEnded, true);
  await run;
});

Deno.test("changes of tasks reach a proxy that is busy with a new configuration", async () => {
  const applied = Promise.withResolvers<void>();
  let updates = 0;
  const { clock, proxy } = world(() => applied.promise, {
    updateServers: () => Promise.reject(new Error(`failure ${++updates}`)),
  });
  const stop = new AbortController();
  const run = proxy.run(stop.signal);
  proxy.apply(changes({ kind: "complete", update: [web] }));
  await clock.settle();
  proxy.avoid(new Map([["n2", "silent"]]));
  await clock.settle();
  assert.equal(updates, 2);
  stop.abort();
  applied.resolve();
  await run;
});

Deno.test("a certificate that arrives during a change waits for the next one", async () => {
  const applied = Promise.withResolvers<void>();
  const counts: number[] = [];
  const { clock, proxy } = world(async (_, { certificates }) => {
    await applied.promise;
    counts.push(certificates.size);
  });
  const stop = new AbortController();
  const run = proxy.run(stop.signal);
  proxy.apply(changes({ kind: "complete", update: [web] }));
  await clock.settle();
  proxy.apply(changes({ update: [{ kind: "certificate", id: "a.lan", pem: "" }] }));
  applied.resolve();
  await clock.settle();
  stop.abort();
  await run;
  assert.deepEqual(counts, [0, 1]);
});

Deno.test("a node reports a new login as enforced only when its proxy runs with it", async () => {
  const site = { Host: "a.lan", Port: 80, serviceId: "s", service: "web" };
  const open = { proxy: "p", sites: [site] };
  const closed = { proxy: "p", sites: [{ ...site, Logins: ["ann:hash"] }] };
  let running: WebAssignment = open;
  const { proxy } = world(() => Promise.resolve(), { inUse: () => Promise.resolve(running) });
  const marks = async () => new Set((await proxy.access()).map(({ Mark }) => Mark));
  proxy.apply(changes({ kind: "complete", update: [{ kind: "web", id: "p", web: closed }] }));
  assert.equal((await marks()).size, 2);
  running = closed;
  assert.deepEqual([...await marks()], [accessMarks(closed)[0]!.Mark]);
});
