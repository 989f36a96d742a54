import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { FleetError } from "../../base/errors.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import type { RpcCaller } from "../../model/calls/rpc.ts";
import { LeaderCalls } from "./leader_calls.ts";

type Leader = { nodeId: string; addr: string } | "here" | undefined;

function setUp(leader: () => Leader) {
  const clock = new ManualClock();
  const dialed: string[] = [];
  const closing = new Map<string, AbortController>();
  const calls = new LeaderCalls({
    clock,
    leader,
    noLeader: () => "quorum is lost; check m2",
    dialer: {
      connect: (address, options) => {
        dialed.push(`${address} as ${options?.expectNodeId}`);
        const closed = new AbortController();
        closing.set(address, closed);
        return Promise.resolve({
          address,
          closed: closed.signal,
          call: (route: string) => Promise.resolve(`${route} at ${address}`),
          close: () => closed.abort(),
        } as unknown as RpcCaller);
      },
    },
  });
  return { calls, clock, dialed, closing };
}

const here = () => Promise.resolve("here");

Deno.test("leader calls: when the connection ends or the leader is silent, the error says that the outcome is unknown and how to check it", async () => {
  for (
    const [error, why] of [
      [new FleetError("unavailable", "connection to manager m1:2377 closed"), /replaced or lost/],
      [new FleetError("timeout", "manager m1:2377 did not answer"), /did not answer in time/],
    ] as const
  ) {
    const closed = new AbortController();
    const calls = new LeaderCalls({
      clock: new ManualClock(),
      leader: () => ({ nodeId: "m1", addr: "m1:2377" }),
      noLeader: () => "",
      dialer: {
        connect: () =>
          Promise.resolve({
            closed: closed.signal,
            call: () => {
              if (error.kind === "unavailable") closed.abort(error);
              return Promise.reject(error);
            },
            close: () => {},
          } as unknown as RpcCaller),
      },
    });
    await rejects(calls.call("control.call", {}, here), (seen: FleetError) => {
      strictEqual(seen.kind, "unavailable");
      match(seen.message, why);
      match(seen.message, /nobody knows yet whether the change was made: "fleet audit"/);
      return true;
    });
  }
});

Deno.test("leader calls: one connection serves many calls, and a new leader gets a new one", async () => {
  let leader: Leader = { nodeId: "m1", addr: "m1:2377" };
  const { calls, dialed, closing } = setUp(() => leader);
  strictEqual(await calls.call("control", {}, here), "control at m1:2377");
  await calls.call("control", {}, here);
  deepStrictEqual(dialed, ["m1:2377 as m1"]);
  leader = { nodeId: "m2", addr: "m2:2377" };
  await calls.call("control", {}, here);
  deepStrictEqual(dialed, ["m1:2377 as m1", "m2:2377 as m2"]);
  strictEqual(closing.get("m1:2377")!.signal.aborted, true);
  // Break the connection, so that the next call needs a new one.
  closing.get("m2:2377")!.abort();
  await calls.call("control", {}, here);
  strictEqual(dialed.length, 3);
  calls.close();
  strictEqual(closing.get("m2:2377")!.signal.aborted, true);
});

Deno.test("leader calls: simultaneous calls share one connection, and none is left open", async () => {
  let leader: Leader = { nodeId: "m1", addr: "m1:2377" };
  const { calls, dialed, closing } = setUp(() => leader);
  const many = () => Promise.all(Array.from({ length: 20 }, () => calls.call("control", {}, here)));
  const gone = AbortSignal.abort(new Error("gone"));
  await rejects(calls.call("control", {}, here, gone), /gone/);
  await many();
  deepStrictEqual(dialed, ["m1:2377 as m1"]);
  const first = closing.get("m1:2377")!;
  leader = { nodeId: "m2", addr: "m2:2377" };
  await many();
  deepStrictEqual(dialed, ["m1:2377 as m1", "m2:2377 as m2"]);
  strictEqual(first.signal.aborted, true);
  calls.close();
  strictEqual(closing.get("m2:2377")!.signal.aborted, true);
});

Deno.test("leader calls: a manager that has become the leader runs the call itself", async () => {
  let leader: Leader = undefined;
  const { calls, clock, dialed } = setUp(() => leader);
  const call = calls.call("control", {}, here);
  await clock.advance(500);
  leader = "here";
  await clock.advance(100);
  strictEqual(await call, "here");
  deepStrictEqual(dialed, []);
});

Deno.test("leader calls: without a leader they wait as long as an election takes, then name the missing managers", async () => {
  const { calls, clock } = setUp(() => undefined);
  const failed = rejects(
    calls.call("control", {}, here),
    (error) =>
      error instanceof FleetError && error.kind === "unavailable" && /check m2/.test(error.message),
  );
  await clock.advance(4_000);
  await failed;
  const stop = new AbortController();
  const cancelled = rejects(calls.call("control", {}, here, stop.signal), /gone/);
  stop.abort(new Error("gone"));
  await clock.advance(100);
  await cancelled;
});

Deno.test("leader calls: only the refusal of a former leader is retried, and not for ever", async () => {
  for (const isNotLeader of [true, false]) {
    const { calls, clock } = setUp(() => "here");
    const error = new FleetError("unavailable", "refused", { facts: { isNotLeader } });
    let attempts = 0;
    const refuse = () => {
      attempts++;
      return Promise.reject(error);
    };
    const failed = rejects(calls.call("control", {}, refuse), error);
    for (let i = 0; i < 40; i++) await clock.advance(100);
    await failed;
    strictEqual(attempts > 1, isNotLeader);
  }
});
