import assert from "node:assert/strict";
import type { RpcCaller } from "../../model/calls/rpc.ts";
import { BulkStreams } from "../../roles/bulk_streams.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { MAX_CONNECTIONS_PER_NODE } from "./limits.ts";
import { Routes } from "./routes.ts";
import { eventually, fixtures, startLab } from "./test_support.ts";
import { needing } from "@/tests/support/needs.ts";

const { test } = needing("openssl");

/**
 * Routes with a stream that answers once and then stays open until the caller closes it, as when
 * following a log.
 */
function followable(): Routes {
  const routes = new Routes();
  routes.route("ping", { roles: ["worker"] }, () => Promise.resolve("pong"));
  routes.streamRoute("follow", { roles: ["worker"] }, async (stream, { signal }) => {
    await stream.send(stream.meta);
    await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
  });
  return routes;
}

test("beyond the limit, a new connection of the bulk lane replaces only an older one of this lane", async () => {
  const { worker } = await fixtures();
  await using lab = await startLab(followable());
  const dialer = lab.dialer(worker);
  const raft = await dialer.connect(lab.address);
  const bulk: RpcCaller[] = [];
  for (let i = 0; i <= MAX_CONNECTIONS_PER_NODE; i++) {
    bulk.push(await dialer.connect(lab.address, { lane: "bulk" }));
  }
  await eventually("the oldest of the lane is given up", () => bulk[0]!.closed.aborted);
  assert.equal(raft.closed.aborted, false);
  assert.equal(await raft.call("ping", {}), "pong");
  assert.equal(bulk.filter(({ closed }) => closed.aborted).length, 1);
  for (const caller of [raft, ...bulk]) caller.close();
});

test("a thousand followers on one node share a few connections, and each gets its lines", async () => {
  const { worker } = await fixtures();
  await using lab = await startLab(followable());
  const dialer = lab.dialer(worker);
  let dialled = 0;
  const clock = new ManualClock();
  const streams = new BulkStreams({
    clock,
    dialer: {
      connect: (address, options) => {
        dialled++;
        return dialer.connect(address, options);
      },
    },
  });
  const raft = await dialer.connect(lab.address);
  const target = { addr: lab.address, nodeId: "mgr1" };
  const gone = new AbortController();
  const followers = await Promise.all(
    Array.from({ length: 1_000 }, (_, i) => streams.open(target, "follow", i, gone.signal)),
  );
  const lines = await Promise.all(
    followers.map(async ({ stream }) => (await stream[Symbol.asyncIterator]().next()).value),
  );
  assert.deepEqual(lines, Array.from({ length: 1_000 }, (_, i) => i));
  assert.equal(dialled, 16);
  assert.equal(await raft.call("ping", {}), "pong");
  gone.abort();
  for (const { release } of followers) release();
  assert.equal(clock.timers, 16, "idle connections are kept for a while");
  const next = await streams.open(target, "follow", "again", new AbortController().signal);
  assert.equal(dialled, 16);
  next.release();
  await clock.advance(60_000);
  assert.equal(clock.timers, 0);
  raft.close();
  streams.close();
});

test("a manager without lanes serves their connections like any other", async () => {
  const { worker } = await fixtures();
  await using lab = await startLab(followable(), { lanes: false });
  const caller = await lab.dialer(worker).connect(lab.address, { lane: "bulk" });
  assert.equal(await caller.call("ping", {}), "pong");
  caller.close();
});

test("messages of the bulk lane stay intact while later reads reuse the socket's buffer", async () => {
  const sent = [1, 65_536, 7, 300_000, 65_536, 0, 4_000].map((size, at) =>
    new Uint8Array(size).fill(at + 1)
  );
  const routes = new Routes();
  routes.streamRoute("read", { roles: ["worker"] }, async (stream) => {
    for (const message of sent) await stream.send(message);
  });
  await using lab = await startLab(routes);
  const caller = await lab.dialer((await fixtures()).worker).connect(lab.address, { lane: "bulk" });
  assert.deepEqual(await Array.fromAsync(caller.open("read")), sent);
  caller.close();
});

test("after a new certificate, open streams go on and new streams get a new connection", async () => {
  const { worker } = await fixtures();
  await using lab = await startLab(followable());
  const dialer = lab.dialer(worker);
  const callers: RpcCaller[] = [];
  const streams = new BulkStreams({
    clock: new ManualClock(),
    dialer: {
      async connect(address, options) {
        callers.push(await dialer.connect(address, options));
        return callers.at(-1)!;
      },
    },
  });
  const follow = () =>
    streams.open({ addr: lab.address, nodeId: "mgr1" }, "follow", 0, new AbortController().signal);
  await follow();
  streams.retire();
  await follow();
  await follow();
  assert.deepEqual(callers.map(({ closed }) => closed.aborted), [false, false]);
  streams.close();
});
