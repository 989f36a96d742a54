import assert from "node:assert/strict";
import type { MachineAddress } from "../../model/nodes/machine_address.ts";
import { MANAGER_ELSEWHERE, withMachine } from "@/tests/support/one_machine.ts";
import { followAddresses } from "./address_choice.ts";
import type { Identity } from "./identity.ts";

const at = (address: string, more: Partial<MachineAddress> = {}): MachineAddress => ({
  name: "eth0",
  address,
  length: 24,
  mac: "a",
  ...more,
});
/** As an older version stored it. */
const OLD: Identity = {
  nodeId: "n1",
  clusterId: "c1",
  role: "manager",
  listenAddr: "10.0.0.1:2377",
  advertiseAddr: "10.0.0.1:2377",
  dataPathAddr: "10.0.0.1",
  managers: [],
};
const KNOWN = followAddresses(OLD, [at("10.0.0.1")]);

Deno.test("a node takes the new address of its interface, also after a time without any", () => {
  const { listenAddr, advertiseAddr, dataPathAddr, hasMoved } = followAddresses(
    followAddresses(KNOWN, []),
    [at("192.168.1.7")],
  );
  assert.deepEqual([listenAddr, advertiseAddr, dataPathAddr, hasMoved], [
    "192.168.1.7:2377",
    "192.168.1.7:2377",
    "192.168.1.7",
    true,
  ]);
  assert.equal(followAddresses(OLD, [at("192.168.1.7"), at("10.0.0.7")]).dataPathAddr, "10.0.0.7");
  assert.equal(followAddresses(KNOWN, [at("10.0.0.7", { mac: "clone" })]).hasMoved, false);
});

Deno.test("a node takes no floating, tunnel, link-local or foreign address", () => {
  const others = [
    at("10.0.0.50", { length: 32 }),
    at("10.0.0.51", { name: "fl-wg" }),
    at("169.254.3.4"),
    at("10.8.0.1", { name: "eth1" }),
    at("fd00::1"),
  ];
  for (const before of [KNOWN, OLD]) {
    assert.equal(followAddresses(before, others).dataPathAddr, "10.0.0.1");
  }
});

Deno.test("a deprecated IPv6 address gives way to a lasting one", () => {
  const all = [
    at("2001:db8::1", { isPassing: true }),
    at("fd00::1"),
    at("2001:db8:1::9", { isPassing: true }),
    at("2001:db8:1::1"),
  ];
  assert.equal(
    followAddresses({ ...OLD, dataPathAddr: "2001:db8::1" }, all).dataPathAddr,
    "2001:db8:1::1",
  );
});

const session = (nodeId: string) =>
  ({
    managers: [{ nodeId, addr: MANAGER_ELSEWHERE }],
    role: "worker",
    renewCertificate: false,
  }) as const;

Deno.test("a worker keeps the address by which it joined while that manager is a member", () =>
  withMachine(async (machine) => {
    const first = await machine.boot();
    await machine.settled(first.join({ RemoteAddrs: ["home.example"], JoinToken: machine.token }));
    machine.agentHost!.onSession(session("m9"));
    await first.stop();
    const node = await machine.boot();
    assert.deepEqual(machine.agentHost!.managers(), ["home.example:2377", MANAGER_ELSEWHERE]);
    machine.agentHost!.onSession(session("m8"));
    assert.deepEqual(machine.agentHost!.managers(), [MANAGER_ELSEWHERE]);
    await node.stop();
  }));

Deno.test("an announced address counts only with the certificate of a known manager", () =>
  withMachine(async (machine) => {
    const node = await machine.boot();
    await machine.settled(
      node.join({ RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token }),
    );
    const host = machine.agentHost!;
    // Every address answers with the certificate of m9.
    for (
      const [known, claimed, expected] of [["m8", "m8", MANAGER_ELSEWHERE], [
        "m8",
        "m9",
        MANAGER_ELSEWHERE,
      ], ["m9", "m9", "10.0.0.77:2377"]] as const
    ) {
      host.onSession(session(known));
      assert.equal(typeof machine.hear, "undefined");
      host.onUnreached();
      await machine.settled(machine.hear!(`fleet-manager c9 ${claimed} 2377`, "10.0.0.77"));
      assert.deepEqual(host.managers(), [expected]);
    }
    await node.stop();
  }));
