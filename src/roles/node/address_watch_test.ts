import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "../../base/faults.ts";
import { silentLogger } from "../../base/log.ts";
import { watchAddresses } from "./address_watch.ts";

Deno.test("an address that the leader does not record is listed, but not during an election", async () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const lifetime = new AbortController();
  const manager = {
    store: { get: () => ({ ManagerAddr: "10.0.0.2:2377" }) },
    runner: { leader: "" },
    onLeader: () => Promise.reject(new Error("refused")),
  };
  const interfaces = { list: () => [{ name: "eth0", address: "10.0.0.1" }] };
  const identity = {
    listenAddr: "0.0.0.0:2377",
    advertiseAddr: "10.0.0.1:2377",
    dataPathAddr: "10.0.0.1",
    managers: [],
  };
  const watching = watchAddresses(
    { clock, interfaces, logger: { ...silentLogger, faults } } as never,
    { lifetime, identity, manager, renewal: { checkClock: () => {} } } as never,
    () => {},
  );
  await clock.advance(180_000);
  assert.deepEqual(faults.listed(), {});
  manager.runner.leader = "m2";
  await clock.advance(180_000);
  assert.deepEqual(faults.listed(), { "address-untold": "refused" });
  lifetime.abort();
  await watching;
});
