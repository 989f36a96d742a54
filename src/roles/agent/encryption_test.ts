import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import { desiredState } from "../../core/network/desired.ts";
import { planOperations } from "../../core/network/operations.ts";
import { EMPTY_PICTURE } from "../../core/network/picture.ts";
import { NOTHING_OBSERVED } from "@/tests/support/observed_state.ts";
import { Encryption } from "./encryption.ts";
import type { NetworkHost } from "./network_host.ts";

Deno.test("encryption follows the node's own address, and blames no other program", async () => {
  const applied: string[] = [];
  const host: Partial<NetworkHost> = { applyEncryption: async ([one]) => applied.push(one!.local) };
  const encryption = new Encryption({ host: host as NetworkHost, logger: silentLogger });
  const networks = new Map([["net", {
    ...{ name: "net", vni: 1, port: 4790, subnet: "10.0.0.0/24", gateway: "10.0.0.1" },
    ...{ internal: false, peers: [], encryption: { keys: [], primary: 0 } },
  }]]);
  const addresses = ["192.0.2.1", "198.19.0.1", "192.0.2.1"];
  for (const [i, dataPathAddr] of addresses.entries()) {
    const facts = { nodeId: "n1", dataPathAddr, dataPathMtu: 1500, apiPort: 2377 };
    const desired = desiredState({ ...EMPTY_PICTURE, networks }, facts);
    const plan = planOperations(desired, NOTHING_OBSERVED);
    await encryption.apply(desired, i < 2, plan, new Map(), new AbortController().signal);
  }
  assert.deepEqual([applied, encryption.drift], [addresses, 0]);
});
