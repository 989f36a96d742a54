/** No field of `POST /swarm/init` is dropped, in a new cluster or with `ForceNewCluster`. */
import assert from "node:assert/strict";
import { createRootCa } from "../../adapters/crypto/certificates.ts";
import type { InitRequest } from "../../api/backend.ts";
import { findCluster } from "../../core/control/lookup.ts";
import { normalizePem } from "../../core/pki/pem_text.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";
import { MANAGER_ELSEWHERE, type OneMachine, withMachine } from "@/tests/support/one_machine.ts";
import type { FleetNode } from "./fleet_node.ts";

const INIT = { AdvertiseAddr: "10.0.0.1" };
const FORCED = { ForceNewCluster: true };
const DAY_NS = 24 * 3600 * 1e9;

async function clusterOf(machine: OneMachine, node: FleetNode): Promise<Cluster> {
  return (await machine.settled(node.read(findCluster))).value;
}

async function founded(machine: OneMachine, request: InitRequest = {}): Promise<FleetNode> {
  machine.callsItself = true;
  const node = await machine.boot();
  await machine.settled(node.init({ ...INIT, ...request }));
  return node;
}

for (
  const [place, request] of [
    ["the request", { AutoLockManagers: true }],
    ["the spec", { Spec: { EncryptionConfig: { AutoLockManagers: true } } }],
  ] as const
) {
  Deno.test(`--force-new-cluster with autolock in ${place} locks the manager at its next start`, () =>
    withMachine(async (machine) => {
      let node = await founded(machine);
      await machine.settled(node.init({ ...FORCED, ...request }));
      const key = await machine.settled(node.unlockKey());
      assert.match(key, /^SWMKEY-1-/);
      await node.stop();
      node = await machine.boot();
      assert.equal(node.localState().state, "locked");
      await machine.settled(node.unlock(key));
      assert.equal(node.localState().state, "active");
      await node.stop();
    }));
}

Deno.test("--force-new-cluster takes the given settings, and keeps autolock and all others", () =>
  withMachine(async (machine) => {
    const Spec = { Labels: { a: "b" }, Raft: { SnapshotInterval: 77, KeepOldSnapshots: 2 } };
    const node = await founded(machine, { AutoLockManagers: true, Spec });
    const before = await clusterOf(machine, node);
    // Clients in Go send 0 and false for the fields that the user left out.
    const nodeId = await machine.settled(node.init({
      ...FORCED,
      AutoLockManagers: false,
      Availability: "drain",
      SubnetSize: 24,
      Spec: {
        Orchestration: { TaskHistoryRetentionLimit: 0 },
        Raft: { ElectionTick: 0, SnapshotInterval: 0, KeepOldSnapshots: 0 },
        CAConfig: { NodeCertExpiry: 2 * DAY_NS },
        EncryptionConfig: { AutoLockManagers: false },
      },
    }));
    const after = await clusterOf(machine, node);
    assert.deepEqual(after.Spec, {
      ...before.Spec,
      Orchestration: { TaskHistoryRetentionLimit: 0 },
      Raft: { ...before.Spec.Raft, KeepOldSnapshots: 0 },
      CAConfig: { NodeCertExpiry: 2 * DAY_NS },
    });
    assert.equal(after.UnlockKey, before.UnlockKey);
    await machine.settled(node.init(FORCED));
    const { value: own } = await machine.settled(node.read((view) => view.get("node", nodeId)));
    assert.equal(own?.Spec.Availability, "drain");
    await node.stop();
  }));

Deno.test("--force-new-cluster changes nothing if it cannot take a field", () =>
  withMachine(async (machine) => {
    const pool = { DefaultAddrPool: ["10.20.0.0/16"], SubnetSize: 26, DataPathPort: 4790 };
    const node = await founded(machine, pool);
    const before = await clusterOf(machine, node);
    const { certPem } = createRootCa(machine.clock.now());
    const refusals: [InitRequest, RegExp][] = [
      [{ DefaultAddrPool: ["10.30.0.0/16"] }, /keeps the cluster's address pools.* leave out/],
      [{ ...pool, SubnetSize: 24 }, /keeps the cluster's address pools/],
      [{ DataPathPort: 4791 }, /keeps the cluster's data path port 4790/],
      [{ Availability: "asleep" }, /invalid Availability/],
      [{ Spec: { CAConfig: { NodeCertExpiry: 5 } } }, /minimum certificate expiry/],
      [{ Spec: { CAConfig: { SigningCACert: certPem } } }, /then run fleet ca --rotate/],
    ];
    for (const [request, message] of refusals) {
      const forced = node.init({ ...FORCED, AutoLockManagers: true, ...request });
      await assert.rejects(machine.settled(forced), { kind: "invalid", message });
      assert.deepEqual((await clusterOf(machine, node)).Spec, before.Spec);
    }
    await machine.settled(node.init({ ...FORCED, ...pool }));
    await node.stop();
  }));

Deno.test("ForceNewCluster founds a cluster on a node without one, and is refused on a worker", () =>
  withMachine(async (machine) => {
    const node = await founded(machine, { ...FORCED, AutoLockManagers: true });
    assert.ok((await clusterOf(machine, node)).UnlockKey);
    await machine.settled(node.leave(true));
    machine.callsItself = false;
    const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
    await machine.settled(node.join(join));
    await assert.rejects(machine.settled(node.init(FORCED)), /this node is not a manager/);
    await node.stop();
  }));

Deno.test("a new cluster begins with the signing CA of the request, and its spec has no key", () =>
  withMachine(async (machine) => {
    const { certPem, keyPem } = createRootCa(machine.clock.now());
    const CAConfig = { SigningCACert: certPem, SigningCAKey: keyPem };
    const node = await founded(machine, { Spec: { CAConfig } });
    const { RootCA, Spec } = await clusterOf(machine, node);
    assert.equal(RootCA.CACert, normalizePem(certPem));
    assert.equal(RootCA.Rotation, undefined, "the first join tokens stay valid");
    assert.deepEqual(Object.keys(Spec.CAConfig!), ["NodeCertExpiry"]);
    await node.stop();
  }));

Deno.test("--force-new-cluster with a signing CA rotates to it", () =>
  withMachine(async (machine) => {
    const node = await founded(machine);
    const { certPem, keyPem } = createRootCa(machine.clock.now());
    const CAConfig = { SigningCACert: certPem, SigningCAKey: keyPem };
    await machine.settled(node.init({ ...FORCED, Spec: { CAConfig } }));
    const { RootCA } = await clusterOf(machine, node);
    assert.equal((RootCA.Rotation ?? RootCA).CACert, normalizePem(certPem));
    await node.stop();
  }));

Deno.test("a signing CA that cannot sign leaves the node outside any cluster", () =>
  withMachine(async (machine) => {
    const node = await machine.boot();
    const { certPem, keyPem } = createRootCa(machine.clock.now());
    const other = createRootCa(machine.clock.now());
    for (
      const [CAConfig, message] of [
        [{ SigningCAKey: keyPem }, /cert must also be provided/],
        [{ SigningCACert: "nonsense", SigningCAKey: keyPem }, /cannot be read/],
        [{ SigningCACert: certPem, SigningCAKey: other.keyPem }, /key/],
        [{ SigningCACert: certPem }, /no external CA is set/],
      ] as const
    ) {
      const init = node.init({ ...INIT, Spec: { CAConfig } });
      await assert.rejects(machine.settled(init), { kind: "invalid", message });
      assert.equal(node.localState().state, "inactive");
    }
    await machine.settled(node.init(INIT));
    await node.stop();
  }));
