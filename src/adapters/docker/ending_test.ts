import assert from "node:assert/strict";
import type { EngineApi } from "./engine.ts";
import { endedBy } from "./ending.ts";
import type { Inspection } from "./inspection.ts";

/** Returns the result of `endedBy` for a container that received these signals. */
async function endOf(
  signals: readonly number[],
  StopSignal?: string,
  FinishedAt = "2027-01-01T10:05:00Z",
) {
  const events = [
    ...signals.map((signal) => ({
      Action: "kill",
      Actor: { ID: "c1", Attributes: { signal: `${signal}` } },
    })),
    { Action: "die", Actor: { ID: "c1" } },
  ];
  const engine = {
    socket: "",
    request: (_method: string, path: string) =>
      Promise.resolve(
        path === "/networks/bridge"
          ? Response.json({ Created: "2027-01-01T10:00:00Z" })
          : new Response(events.map((e) => JSON.stringify(e)).join("\n")),
      ),
  } as unknown as EngineApi;
  const container = {
    Id: "c1",
    Config: { StopSignal },
    State: { FinishedAt },
  } as unknown as Inspection;
  return await endedBy(engine, container, AbortSignal.timeout(5_000));
}

Deno.test("signals that ask a program to reload, or say that a terminal has another size, end nothing", async () => {
  assert.equal(await endOf([]), "itself");
  assert.equal(await endOf([1, 10, 12]), "itself");
  assert.equal(await endOf([28], "SIGTERM"), "itself");
  assert.equal(await endOf([1, 15]), "restart");
  assert.equal(await endOf([9]), "kill");
});

Deno.test("docker stop and docker restart are recognised whatever stop signal the image has", async () => {
  // HAProxy's official image uses SIGUSR1 as its stop signal, and Apache's uses SIGWINCH.
  assert.equal(await endOf([10], "SIGUSR1"), "restart");
  assert.equal(await endOf([28], "SIGWINCH"), "restart");
  for (const name of ["HUP", "sighup", "1"]) assert.equal(await endOf([1], name), "restart", name);
});

Deno.test("the signals with which an engine cleans up after its crash are no person's", async () => {
  for (const signals of [[15], [15, 9], [9]]) {
    assert.equal(await endOf(signals, undefined, "2027-01-01T09:59:59Z"), "engine");
  }
});
