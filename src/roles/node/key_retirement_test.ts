import assert from "node:assert/strict";
import * as crypto from "../../adapters/crypto/certificates.ts";
import { realClock } from "../../adapters/host/real_clock.ts";
import { rpcDialer } from "../../adapters/rpc/client.ts";
import {
  CLUSTER,
  eventually,
  FixedCredentials,
  fixtures,
  issue,
  startLab,
} from "../../adapters/rpc/test_support.ts";
import { Routes } from "../../adapters/rpc/routes.ts";
import { silentLogger } from "../../base/log.ts";
import { admitNode, noteRenewal, retireKey } from "../../core/control/admission.ts";
import { CONTROL_NOW, controlContext } from "@/tests/support/control_context.ts";
import { withMachine } from "@/tests/support/one_machine.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "../../base/errors.ts";
import { nodeOfExpired, renewalText } from "../manager/expired_renewal.ts";
import type { Manager } from "../manager/manager.ts";
import { KeyRetirement, registerRetirement, retiredKey } from "./key_retirement.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import type { Trust } from "./ports.ts";
import type { Running } from "./running.ts";
import { needing } from "@/tests/support/needs.ts";

const withOpenssl = needing("openssl");

const DAY = 24 * 3_600_000;

withOpenssl.test("a retired key opens no connection; the newest key does, and cannot be retired", async () => {
  const { ca } = await fixtures();
  const [old, next] = await Promise.all(
    [1, 2].map(() => issue(ca, { cn: "mgr2", ou: "swarm-manager" })),
  );
  const keyId = ({ certPem }: { certPem: string }) => crypto.inspect(certPem).keyId;
  const context = controlContext();
  const { tx } = context;
  const JoinTokens = { Worker: "w", Manager: "m" };
  tx.create("cluster", { ID: "c1", Spec: {}, RootCA: { CACert: ca.pem, JoinTokens } });
  tx.create("node", {
    ID: "mgr2",
    Spec: {},
    Role: "manager",
    Status: { State: "ready" },
    CertificateKeys: [keyId(next!), keyId(old!)],
  });
  await using lab = await startLab(new Routes(), {
    refuse: (_, certPem) => certPem && retiredKey(tx, crypto, certPem),
  });
  const connect = async (credentials: typeof old) =>
    (await lab.dialer(credentials!).connect(lab.address)).close();
  await connect(old);
  const retire = (which: typeof old) =>
    retireKey(context, {
      nodeId: "mgr2",
      keyId: keyId(which!),
      notAfterMs: CONTROL_NOW + 30 * DAY,
    });
  assert.throws(() => retire(next), { kind: "conflict" });
  retire(old);
  await assert.rejects(connect(old), /mgr2 was replaced when its manager was locked/);
  await connect(next);
  // The old key must be gone from `CertificateKeys`. Otherwise its holder could still use the key
  // to renew an expired certificate.
  assert.deepEqual(tx.get("node", "mgr2")?.CertificateKeys, [keyId(next!)]);
});

withOpenssl.test("retiring a key also retires all earlier keys, even from before a promotion, and closes their connections", async () => {
  const { ca } = await fixtures();
  const context = controlContext();
  const { tx } = context;
  const JoinTokens = { Worker: "w", Manager: "m" };
  tx.create("cluster", { ID: "c1", Spec: {}, RootCA: { CACert: ca.pem, JoinTokens } });
  /** Issues a certificate for node mgr2 that is back-dated by `daysAgo` days. */
  const certificate = (daysAgo: number, role: "worker" | "manager") => {
    const { keyPem, csrPem } = crypto.createKeyAndCsr();
    const issued = crypto.issue({
      ...{ caCertPem: ca.pem, caKeyPem: ca.keyPem, csrPem, clusterId: CLUSTER, role },
      ...{ nodeId: "mgr2", nowMs: Date.now() - daysAgo * DAY, validityMs: 30 * DAY },
    });
    return { ...issued, caPem: ca.pem, keyPem };
  };
  const [worker, open, next] = [
    certificate(3, "worker"),
    certificate(2, "manager"),
    certificate(0, "manager"),
  ];
  admitNode(context, {
    ...{ id: "mgr2", role: "worker", labels: {}, availability: "active" },
    certificate: { ...worker, issuerKey: "" },
  });
  for (const each of [open, next]) noteRenewal(context, "mgr2", { ...each, issuerKey: "" });
  await using lab = await startLab(new Routes(), {
    refuse: (_, certPem) => certPem && retiredKey(tx, crypto, certPem),
  });
  const connect = (credentials: typeof open) => lab.dialer(credentials).connect(lab.address);
  const [byWorker, byOpen, byNext] = await Promise.all([worker, open, next].map(connect));
  retireKey(context, { nodeId: "mgr2", keyId: open.keyId, notAfterMs: open.notAfterMs });
  lab.listener.closeRefusedOf("mgr2");
  for (const caller of [byWorker!, byOpen!]) {
    await eventually("the end of an old connection", () => caller.closed.aborted);
    assert.match(String(caller.closed.reason), /mgr2 was replaced when its manager was locked/);
  }
  for (const each of [worker, open]) await assert.rejects(connect(each), /was replaced/);
  assert(!byNext!.closed.aborted);
  byNext!.close();
  // A certificate that is issued after the retirement is accepted, even if the manager signed that
  // certificate itself.
  (await connect(certificate(0, "manager"))).close();
});

/** A leader that records the certificates issued to manager mgr2. */
async function leader() {
  const { ca } = await fixtures();
  const context = controlContext();
  const { tx } = context;
  const JoinTokens = { Worker: "w", Manager: "m" };
  tx.create("cluster", { ID: CLUSTER, Spec: {}, RootCA: { CACert: ca.pem, JoinTokens } });
  tx.create("node", { ID: "mgr2", Spec: {}, Role: "manager", Status: { State: "ready" } });
  /** Issues a certificate that is back-dated by `daysAgo` days and valid for 30 days. */
  const renew = (daysAgo: number) => {
    const { keyPem, csrPem } = crypto.createKeyAndCsr();
    const issued = crypto.issue({
      ...{ caCertPem: ca.pem, caKeyPem: ca.keyPem, csrPem, clusterId: CLUSTER, role: "manager" },
      ...{ nodeId: "mgr2", nowMs: Date.now() - daysAgo * DAY, validityMs: 30 * DAY },
    });
    noteRenewal(context, "mgr2", { ...issued, issuerKey: "" });
    return { ...issued, caPem: ca.pem, keyPem };
  };
  const trust: Trust = { ...crypto, verify: crypto.verifyCertificate, equal: crypto.equalTexts };
  const write = (run: (of: typeof context) => unknown) => Promise.resolve(run(context));
  const routes = new Routes();
  registerRetirement(routes, {
    manager: () => ({ store: tx, write }) as unknown as Manager,
    trust,
    nowMs: Date.now,
  });
  const lab = await startLab(routes, {
    refuse: (_, certPem) => certPem && retiredKey(tx, crypto, certPem),
  });
  const connect = (by: ReturnType<typeof renew>) => lab.dialer(by).connect(lab.address);
  /**
   * Makes the manager retire an old key. `open` is the old key's certificate (PEM), and `own` is
   * the manager's current certificate.
   */
  const retire = async (open: string, own: ReturnType<typeof renew>) => {
    const files = new Map([["node.retired", JSON.stringify([open])]]);
    const clock = new ManualClock();
    const running = {
      identity: { managers: [{ nodeId: "m", addr: lab.address }] },
      credentials: { current: () => own },
      dialer: {
        connect: async () => {
          const caller = await connect(own);
          const call = (route: string, body: unknown) =>
            route === "cluster.leader"
              ? Promise.resolve({ nodeId: "m", addr: lab.address })
              : caller.call(route, body);
          return { call, close: () => caller.close() };
        },
      },
      halted: false,
    } as unknown as Running;
    const options = { clock, logger: silentLogger, files: filesOf(files) };
    new KeyRetirement(options as unknown as FleetNodeOptions, running).goOn();
    await eventually("the end of the retirement", () => files.size === 0);
  };
  return {
    tx,
    trust,
    renew,
    retire,
    connect,
    [Symbol.asyncDispose]: () => lab[Symbol.asyncDispose](),
  };
}

withOpenssl.test("an exposed key whose certificate expired before it was retired gets no new certificate", async () => {
  await using cluster = await leader();
  const { tx, trust, renew, retire } = cluster;
  const [open, next] = [renew(40), renew(0)];
  const csr = trust.createKeyAndCsr().csrPem;
  const signature = trust.signText(open.keyPem, renewalText("mgr2", CLUSTER, csr));
  const copy = () =>
    nodeOfExpired(tx, trust, { csr, certPem: open.certPem, signature }, Date.now());
  assert.equal(copy(), "mgr2");
  await retire(open.certPem, next);
  assert.throws(copy, { kind: "unauthorized" });
});

withOpenssl.test("a key that was renewed with a copy of the exposed key is refused with it", async () => {
  await using cluster = await leader();
  const { renew, retire, connect } = cluster;
  const [open, copys, next] = [renew(2), renew(1), renew(0)];
  (await connect(copys)).close();
  await retire(open.certPem, next);
  await assert.rejects(connect(copys), /was replaced/);
  (await connect(next)).close();
});

withOpenssl.test("a renewal during the retirement keeps its new key", async () => {
  await using cluster = await leader();
  const { renew, retire, connect } = cluster;
  const [open, own, onItsWay] = [renew(2), renew(0), renew(0)];
  await retire(open.certPem, own);
  for (const good of [own, onItsWay]) (await connect(good)).close();
});

withOpenssl.test("a manager that answers with a retired key is not called", async () => {
  const { ca, manager } = await fixtures();
  await using lab = await startLab(new Routes());
  const own = new FixedCredentials(await issue(ca, { cn: "mgr2", ou: "swarm-manager" }));
  const dialer = (refused: string) =>
    rpcDialer({
      ...{ credentials: own, clusterId: CLUSTER, clock: realClock },
      refuse: (_, certPem) =>
        crypto.inspect(certPem ?? "").keyId === refused ? "its key was replaced" : undefined,
    });
  const { keyId } = crypto.inspect(manager.certPem);
  await assert.rejects(
    dialer(keyId).connect(lab.address),
    /cannot be trusted: its key was replaced/,
  );
  (await dialer("").connect(lab.address)).close();
});

Deno.test("switching autolock on gives a manager a new key and retires the unsealed one", () =>
  withMachine(async (machine) => {
    machine.callsItself = true;
    const node = await machine.boot();
    const nodeId = await machine.settled(node.init({ AdvertiseAddr: "10.0.0.1" }));
    const open = crypto.inspect(Deno.readTextFileSync(machine.path("node.crt"))).keyId;
    const look = <T>(at: (view: View) => T) =>
      machine.settled(node.read(at)).then(({ value }) => value);
    const keys = () => look((view) => view.get("node", nodeId)?.CertificateKeys);
    const blocked = () => look((view) => Object.keys(clusterOf(view)?.BlockedKeys ?? {}));
    assert.deepEqual([await keys(), await blocked()], [[open], []]);
    const { spec, version } = await look((view) => {
      const { Spec, Version } = clusterOf(view)!;
      return { spec: Spec, version: Version.Index };
    });
    const locked = { ...spec, EncryptionConfig: { AutoLockManagers: true } };
    await machine.settled(node.call("cluster.update", { spec: locked, version } as never));
    for (let i = 0; i < 100 && (await blocked()).length === 0; i++) {
      await machine.clock.advance(100);
    }
    assert.deepEqual(await blocked(), [open]);
    const now = crypto.inspect(Deno.readTextFileSync(machine.path("node.crt"))).keyId;
    assert.notEqual(now, open);
    assert.deepEqual(await keys(), [now]);
    assert(!Object.keys(machine.files()).includes("node.key"), "the key is sealed");
    assert(!Object.keys(machine.files()).includes("node.retired"));
    await node.stop();
  }));

Deno.test("keys that could not be sealed on a full disk are sealed as soon as there is room", () =>
  withMachine(async (machine) => {
    machine.callsItself = true;
    const node = await machine.boot();
    await machine.settled(node.init({ AdvertiseAddr: "10.0.0.1" }));
    const { value: cluster } = await machine.settled(node.read((view) => clusterOf(view)!));
    const spec = { ...cluster.Spec, EncryptionConfig: { AutoLockManagers: true } };
    const version = cluster.Version.Index;
    machine.trouble.file = "keys.sealed";
    await machine.settled(node.call("cluster.update", { spec, version } as never));
    const isOpen = () => Object.keys(machine.files()).includes("node.key");
    await machine.clock.advance(120_000);
    assert(isOpen());
    assert("keys-unsealed" in machine.faults.listed());
    const said = machine.lines.filter(({ message }) => /could not be sealed/.test(message));
    assert.equal(said.length, 1);
    machine.trouble.file = "";
    await machine.clock.advance(30_000);
    assert(!isOpen());
    await node.stop();
  }));

Deno.test("a full disk only delays the retirement of the key that was unsealed", () =>
  withMachine(async (machine) => {
    machine.callsItself = true;
    const node = await machine.boot();
    machine.trouble.file = "node.retired";
    await machine.settled(node.init({ AdvertiseAddr: "10.0.0.1", AutoLockManagers: true }));
    const blocked = async () => {
      const { value } = await machine.settled(node.read((view) => clusterOf(view)?.BlockedKeys));
      return Object.keys(value ?? {}).length;
    };
    await machine.clock.advance(60_000);
    assert.equal(await blocked(), 0);
    machine.trouble.file = "";
    for (let i = 0; i < 400 && await blocked() === 0; i++) await machine.clock.advance(100);
    assert.equal(await blocked(), 1);
    await node.stop();
  }));

Deno.test("a cluster that starts locked retires its first key, too", () =>
  withMachine(async (machine) => {
    machine.callsItself = true;
    const node = await machine.boot();
    await machine.settled(node.init({ AdvertiseAddr: "10.0.0.1", AutoLockManagers: true }));
    const blocked = async () => {
      const { value } = await machine.settled(node.read((view) => clusterOf(view)?.BlockedKeys));
      return Object.keys(value ?? {}).length;
    };
    for (let i = 0; i < 100 && await blocked() === 0; i++) await machine.clock.advance(100);
    assert.equal(await blocked(), 1);
    assert(!Object.keys(machine.files()).includes("node.key"), "the key is sealed");
    await node.stop();
  }));

const filesOf = (files: Map<string, string>) => ({
  read: (name: string) => files.get(name),
  write: (name: string, text: string) => void files.set(name, text),
  remove: (name: string) => void files.delete(name),
});

/** A manager whose calls to the leader fail while `reachable` is false. */
function manager() {
  const clock = new ManualClock();
  const files = new Map<string, string>();
  const state = {
    cert: "cert 1",
    renewals: 0,
    reachable: true,
    untrusted: false,
    retired: [] as string[],
  };
  const call = (route: string, body: { certPem: string }) => {
    if (!state.reachable) return Promise.reject(new Error("nobody answers"));
    if (route === "cluster.leader") return Promise.resolve({ nodeId: "m", addr: "a:1" });
    assert.equal(route, "ca.retire");
    state.retired.push(body.certPem);
    return Promise.resolve(null);
  };
  const running = {
    identity: { managers: [{ nodeId: "m", addr: "a:1" }] },
    credentials: { current: () => ({ certPem: state.cert }) },
    renewal: { renewNow: () => void state.renewals++ },
    dialer: {
      connect: () =>
        state.untrusted
          ? Promise.reject(new FleetError("unauthorized", "manager a:1 cannot be trusted"))
          : Promise.resolve({ call, close: () => {} }),
    },
    halted: false,
  } as unknown as Running;
  const options = {
    clock,
    logger: silentLogger,
    files: filesOf(files),
  } as unknown as FleetNodeOptions;
  return { clock, files, state, start: () => new KeyRetirement(options, running) };
}

Deno.test("a newly locked manager renews its certificate at once, then has its old key refused", async () => {
  const { clock, files, state, start } = manager();
  const retirement = start();
  retirement.begin();
  assert.equal(state.renewals, 1);
  assert.deepEqual(state.retired, [], "a node that has no other key yet would be shut out");
  state.cert = "cert 2";
  retirement.goOn();
  await clock.advance(1);
  assert.deepEqual(state.retired, ["cert 1"]);
  assert.equal(files.size, 0);
});

Deno.test("the retirement of a key continues after a crash, and when the leader can be reached again", async () => {
  const { clock, files, state, start } = manager();
  start().begin();
  start().goOn();
  assert.equal(state.renewals, 2, "the next start renews");
  state.cert = "cert 2";
  state.reachable = false;
  start().goOn();
  await clock.advance(1);
  assert.equal(files.size, 1);
  state.reachable = true;
  await clock.advance(60_000);
  assert.deepEqual(state.retired, ["cert 1"]);
  assert.equal(files.size, 0);
});

Deno.test("a leader that cannot be trusted for a moment is asked again to refuse the exposed key", async () => {
  const { clock, files, state, start } = manager();
  start().begin();
  state.cert = "cert 2";
  state.untrusted = true;
  start().goOn();
  await clock.advance(1);
  assert.equal(files.size, 1, "the open key is still to be retired");
  state.untrusted = false;
  await clock.advance(60_000);
  assert.deepEqual(state.retired, ["cert 1"]);
  assert.equal(files.size, 0);
});

Deno.test("a list of exposed keys that cannot be read does not count as empty", async () => {
  const { clock, files, state, start } = manager();
  start().begin();
  state.cert = "cert 2";
  files.get = () => assert.fail("I/O error");
  start().goOn();
  files.get = Map.prototype.get;
  await clock.advance(60_000);
  assert.deepEqual(state.retired, ["cert 1"]);
});
