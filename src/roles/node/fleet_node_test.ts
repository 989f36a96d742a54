import assert from "node:assert/strict";
import { createRootCa } from "../../adapters/crypto/certificates.ts";
import type { FleetError } from "../../base/errors.ts";
import {
  FULL,
  MANAGER_ELSEWHERE,
  type OneMachine,
  withMachine,
} from "@/tests/support/one_machine.ts";
import type { FleetNode } from "./fleet_node.ts";

const INIT = { AdvertiseAddr: "10.0.0.1" };
const NEW_CLUSTER = { ForceNewCluster: true };
const RETRY_MS = 3_000;

async function founded(machine: OneMachine): Promise<{ node: FleetNode; nodeId: string }> {
  const node = await machine.boot();
  const nodeId = await machine.settled(node.init(INIT));
  await machine.settled(label(node, "kept"));
  return { node, nodeId };
}

/** Creates an object that would be lost if the cluster were founded again. */
async function label(node: FleetNode, value: string): Promise<void> {
  await node.call("config.create", {
    spec: { Name: value, Labels: {}, Data: btoa(value) },
  } as never);
}

async function labels(machine: OneMachine, node: FleetNode): Promise<unknown[]> {
  const { value } = await machine.settled(
    node.read((view) => [...view.all("config")].map(({ Spec }) => Spec.Name)),
  );
  return value;
}

async function refused(machine: OneMachine, node: FleetNode, sentence: RegExp): Promise<void> {
  const before = machine.files();
  const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
  for (
    const [what, enter] of [
      ["init", async () => void await node.init(INIT)],
      ["join", () => node.join(join)],
      ["restore", async () => void await node.restore(new Uint8Array(), { passphrase: "x" })],
    ] as const
  ) {
    await assert.rejects(machine.settled(enter()), (error: FleetError) => {
      assert.equal(error.kind, "unavailable", `${what}: ${error.message}`);
      assert.match(error.message, sentence, what);
      assert.match(error.message, /leave --force/, what);
      return true;
    });
  }
  assert.deepEqual(machine.files(), before);
}

Deno.test("a node whose key file is readable by others stays a member, and resumes once the mode is right", () =>
  withMachine(async (machine) => {
    const { node: before, nodeId } = await founded(machine);
    await before.stop();
    Deno.chmodSync(machine.path("node.key"), 0o644);
    const node = await machine.boot();
    const open = /node\.key is open to others \(mode 644\): chmod 600/;
    assert.equal(node.localState().state, "error");
    assert.match(node.localState().error, open);
    await refused(machine, node, open);
    await assert.rejects(node.leave(false), open);
    Deno.chmodSync(machine.path("node.key"), 0o600);
    await machine.clock.advance(RETRY_MS);
    await machine.settled(node.start());
    assert.equal(node.localState().nodeId, nodeId);
    assert.equal(node.localState().error, "");
    assert.deepEqual(await labels(machine, node), ["kept"]);
    await node.stop();
  }));

Deno.test("damaged state files are reported and block init, join and restore until leave --force", async (t) => {
  const damages: readonly [string, RegExp, (machine: OneMachine) => void][] = [
    ["text", /node\.json .*damaged/, (m) => Deno.writeTextFileSync(m.path("node.json"), "{ no")],
    ["a shape", /node\.json .*damaged/, (m) => Deno.writeTextFileSync(m.path("node.json"), "{}")],
    ["a lost identity", /node\.json is missing/, (m) => Deno.removeSync(m.path("node.json"))],
    ["a lost certificate", /node\.crt is missing/, (m) => Deno.removeSync(m.path("node.crt"))],
    [
      "no certificate",
      /node\.crt .*damaged/,
      (m) => Deno.writeTextFileSync(m.path("node.crt"), "x"),
    ],
    ["a lost log", /raft\.db is missing/, (m) => Deno.removeSync(m.path("raft.db"))],
  ];
  for (const [what, sentence, damage] of damages) {
    await t.step(what, () =>
      withMachine(async (machine) => {
        const { node: before } = await founded(machine);
        await before.stop();
        damage(machine);
        const node = await machine.boot();
        assert.equal(node.localState().state, "error");
        assert.match(node.localState().error, sentence);
        await refused(machine, node, sentence);
        await node.leave(true);
        assert.equal(node.localState().state, "inactive");
        await machine.settled(node.init(INIT));
        assert.deepEqual(await labels(machine, node), []);
        await node.stop();
      }));
  }
});

Deno.test("state files that were put back block init, join and restore even before they are read", () =>
  withMachine(async (machine) => {
    const { node: before } = await founded(machine);
    await before.stop();
    const text = Deno.readTextFileSync(machine.path("node.json"));
    const kept = machine.files();
    for (const name of Object.keys(kept)) Deno.removeSync(machine.path(name));
    const node = await machine.boot();
    assert.equal(node.localState().state, "inactive");
    for (const [name, bytes] of Object.entries(kept)) {
      Deno.writeFileSync(machine.path(name), Uint8Array.fromBase64(bytes), { mode: 0o600 });
    }
    await refused(machine, node, /restart the agent/);
    assert.equal(Deno.readTextFileSync(machine.path("node.json")), text);
  }));

Deno.test("of two simultaneous inits one is refused, however long the engine takes", () =>
  withMachine(async (machine) => {
    const node = await machine.boot();
    const slow = Promise.withResolvers<void>();
    machine.checkEngine = () => slow.promise;
    const second = node.init(INIT);
    second.catch(() => {});
    machine.checkEngine = () => Promise.resolve();
    const nodeId = await machine.settled(node.init(INIT));
    slow.resolve();
    await assert.rejects(machine.settled(second), /already part of a swarm/);
    assert.equal(node.localState().nodeId, nodeId);
    await node.stop();
  }));

Deno.test("a failed init leaves nothing behind", async (t) => {
  for (const file of ["node.json", "node.key", "node.crt"]) {
    await t.step(file, () =>
      withMachine(async (machine) => {
        const node = await machine.boot();
        machine.trouble.file = file;
        await assert.rejects(machine.settled(node.init(INIT)), /no space left/);
        assert.equal(node.localState().state, "inactive");
        machine.trouble.file = "";
        await machine.settled(node.init(INIT));
        await node.stop();
      }));
  }
});

Deno.test("a failed --force-new-cluster leaves the old cluster as it was, and can be repeated", async (t) => {
  const troubles: readonly [string, (machine: OneMachine) => void][] = [
    ["the log cannot be opened", (m) => m.trouble.open = FULL],
    ["the log cannot be written", (m) => m.trouble.write = FULL],
    ["node.json cannot be written", (m) => m.trouble.file = "node.json"],
    ["the agent does not stop", (m) => m.trouble.stopAgent = new Error("it hangs")],
    ["the agent does not start", (m) => m.trouble.agent = FULL],
  ];
  for (const [what, begin] of troubles) {
    await t.step(what, () =>
      withMachine(async (machine) => {
        const { node, nodeId } = await founded(machine);
        begin(machine);
        const forced = await machine.settled(node.init(NEW_CLUSTER)).catch((error: Error) => error);
        if (what !== "the agent does not stop") assert(forced instanceof Error, String(forced));
        await assert.rejects(machine.settled(node.init(INIT)), /part of a swarm/);
        // A second attempt fails with the same error.
        if (forced instanceof Error) {
          await assert.rejects(machine.settled(node.init(NEW_CLUSTER)), /no space left/);
        }
        Object.assign(machine.trouble, {
          open: undefined,
          write: undefined,
          file: "",
          agent: undefined,
          stopAgent: undefined,
        });
        assert.equal(await machine.settled(node.init(NEW_CLUSTER)), nodeId);
        assert.equal(node.localState().error, "");
        assert.deepEqual(await labels(machine, node), ["kept"]);
        await node.stop();
      }));
  }
});

Deno.test("--force-new-cluster with another address moves the data path too, and listens on the given address", () =>
  withMachine(async (machine) => {
    let node = await machine.boot();
    const nodeId = await machine.settled(node.init({ ...INIT, ListenAddr: "10.0.0.1:2377" }));
    await node.stop();
    machine.address = "10.0.0.2";
    node = await machine.boot();
    const request = { ...NEW_CLUSTER, AdvertiseAddr: "10.0.0.2", ListenAddr: "10.0.0.2:2377" };
    assert.equal(await machine.settled(node.init(request)), nodeId);
    assert.equal(node.localState().nodeAddr, "10.0.0.2");
    assert.equal(machine.agentHost!.dataPathAddr, "10.0.0.2");
    const { listenAddr } = JSON.parse(Deno.readTextFileSync(machine.path("node.json")));
    assert.equal(listenAddr, "10.0.0.2:2377");
    await machine.settled(node.init({ ...NEW_CLUSTER, ListenAddr: "0.0.0.0:2377" }));
    assert.match(Deno.readTextFileSync(machine.path("node.json")), /"listenAddr": "10.0.0.2:2377"/);
    await node.stop();
  }));

Deno.test("a manager that stopped for --force-new-cluster starts by itself once there is disk space", () =>
  withMachine(async (machine) => {
    const { node, nodeId } = await founded(machine);
    machine.trouble.open = FULL;
    await assert.rejects(machine.settled(node.init(NEW_CLUSTER)), /no space left/);
    assert.equal(node.localState().state, "error");
    assert.match(node.localState().error, /no space left/);
    await machine.clock.advance(3 * RETRY_MS);
    assert.equal(node.localState().state, "error");
    const said = machine.lines.filter(({ message }) => message === FULL.message);
    assert.equal(said.length, 1, "the failure is logged once, not at every attempt");
    machine.trouble.open = undefined;
    await machine.clock.advance(RETRY_MS);
    assert.equal(node.localState().nodeId, nodeId);
    assert.deepEqual(await labels(machine, node), ["kept"]);
    await node.stop();
    assert.equal(node.localState().state, "inactive");
  }));

Deno.test("a new cluster is complete, even if its manager can only start after --force-new-cluster has failed", () =>
  withMachine(async (machine) => {
    const { node, nodeId } = await founded(machine);
    machine.address = "10.0.0.2";
    machine.trouble.agent = FULL;
    const forced = node.init({ ...NEW_CLUSTER, AdvertiseAddr: "10.0.0.2" });
    await assert.rejects(machine.settled(forced), /no space left/);
    machine.trouble.agent = undefined;
    await machine.clock.advance(RETRY_MS);
    const { value: own } = await machine.settled(node.read((view) => view.get("node", nodeId)));
    assert.equal(own?.ManagerAddr, "10.0.0.2:2377");
    await node.stop();
  }));

Deno.test("--force-new-cluster is refused on a manager that has not received the cluster's state yet", () =>
  withMachine(async (machine) => {
    const node = await machine.boot();
    machine.role = "manager";
    const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
    await machine.settled(node.join(join));
    const identity = machine.files()["node.json"];
    await assert.rejects(
      machine.settled(node.init(NEW_CLUSTER)),
      /has not received the cluster's state .* or restore a backup/,
    );
    assert.equal(machine.files()["node.json"], identity, "it can still catch up");
    assert(node.localState().manager);
    await node.stop();
  }));

Deno.test("a failed promotion is tried again, and lasts after a restart", async (t) => {
  const troubles: readonly [string, (machine: OneMachine) => void][] = [
    ["the log cannot be written", (m) => m.trouble.write = FULL],
    ["node.json cannot be written", (m) => m.trouble.file = "node.json"],
    ["a log of an earlier try is there", (m) => Deno.writeTextFileSync(m.path("raft.db"), "rest")],
  ];
  for (const [what, begin] of troubles) {
    await t.step(what, () =>
      withMachine(async (machine) => {
        let node = await machine.boot();
        const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
        await machine.settled(node.join(join));
        assert(!node.localState().manager);
        begin(machine);
        machine.role = "manager";
        const told = { managers: [], role: "manager", renewCertificate: false } as const;
        machine.agentHost!.onSession(told);
        await machine.settled(machine.clock.advance(500));
        machine.trouble.write = undefined;
        machine.trouble.file = "";
        await machine.settled(machine.clock.advance(60_000));
        assert(node.localState().manager, machine.lines.map(({ message }) => message).join("\n"));
        await node.stop();
        node = await machine.boot();
        assert.equal(node.localState().error, "");
        assert(node.localState().manager);
        await node.stop();
      }));
  }
});

Deno.test("a worker with several addresses has the one from which it reaches the managers", () =>
  withMachine(async (machine) => {
    machine.otherAddress = "192.168.7.1";
    const node = await machine.boot();
    const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
    await machine.settled(node.join(join));
    assert.equal(node.localState().nodeAddr, "10.0.0.1");
    assert.equal(machine.agentHost!.dataPathAddr, "10.0.0.1");
    await node.stop();
  }));

Deno.test("a promoted worker tells the managers an address at which they reach it", async (t) => {
  const cases = [
    // Earlier versions stored 0.0.0.0 for a worker with several addresses.
    { what: "of two addresses, the one towards them", stored: "0.0.0.0:2377", later: "10.0.0.1" },
    { what: "its new address, if it has changed", stored: "10.0.0.1:2377", later: "10.0.0.5" },
  ];
  for (const { what, stored, later } of cases) {
    await t.step(what, () =>
      withMachine(async (machine) => {
        let node = await machine.boot();
        const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
        await machine.settled(node.join(join));
        await node.stop();
        const identity = JSON.parse(Deno.readTextFileSync(machine.path("node.json")));
        const edited = JSON.stringify({ ...identity, advertiseAddr: stored });
        Deno.writeTextFileSync(machine.path("node.json"), edited);
        machine.address = later;
        node = await machine.boot();
        machine.role = "manager";
        machine.agentHost!.onSession({ managers: [], role: "manager", renewCertificate: false });
        await machine.settled(machine.clock.advance(500));
        assert(node.localState().manager);
        assert.equal(machine.managerAddress, `${later}:2377`);
        assert.equal(node.localState().nodeAddr, later);
        await node.stop();
      }));
  }
});

Deno.test("a manager with the address 0.0.0.0 gets a real one by a demotion and a promotion", () =>
  withMachine(async (machine) => {
    let node = await machine.boot();
    machine.role = "manager";
    await machine.settled(
      node.join({ RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token }),
    );
    await node.stop();
    const identity = JSON.parse(Deno.readTextFileSync(machine.path("node.json")));
    const edited = JSON.stringify({ ...identity, advertiseAddr: "0.0.0.0:2377" });
    Deno.writeTextFileSync(machine.path("node.json"), edited);
    machine.managerAddress = "0.0.0.0:2377";
    node = await machine.boot();
    for (const role of ["worker", "manager"] as const) {
      machine.role = role;
      machine.agentHost!.onSession({ managers: [], role, renewCertificate: false });
      await machine.settled(machine.clock.advance(60_000));
      assert.equal(node.localState().manager, role === "manager");
    }
    assert.equal(machine.managerAddress, "10.0.0.1:2377");
    assert.equal(node.localState().nodeAddr, "10.0.0.1");
    await node.stop();
  }));

Deno.test("the address by which a node joined outlasts restarts, a promotion and a demotion", () =>
  withMachine(async (machine) => {
    const forwarded = "203.0.113.9:2377";
    let node = await machine.boot();
    await machine.settled(node.join({ RemoteAddrs: [forwarded], JoinToken: machine.token }));
    const managers = [{ nodeId: "m9", addr: MANAGER_ELSEWHERE }];
    for (const role of ["worker", "manager", "worker"] as const) {
      machine.role = role;
      machine.agentHost!.onSession({ managers, role, renewCertificate: false });
      await machine.settled(machine.clock.advance(60_000));
      await node.stop();
      node = await machine.boot();
      assert.equal(node.localState().manager, role === "manager");
      assert(machine.agentHost!.managers().includes(forwarded), role);
    }
    await node.stop();
  }));

Deno.test("a failed join tells the managers, so that no entry of this node stays", async (t) => {
  const failures = [
    { what: "a manager without a choice of its address", role: "manager", leaves: "raft.leave" },
    { what: "a worker whose agent does not start", role: "worker", leaves: "node.leave" },
  ] as const;
  for (const { what, role, leaves } of failures) {
    await t.step(what, () =>
      withMachine(async (machine) => {
        const node = await machine.boot();
        machine.role = role;
        if (role === "manager") machine.otherAddress = "192.168.7.1";
        else machine.trouble.agent = FULL;
        const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
        await assert.rejects(machine.settled(node.join(join)), /--advertise-addr|no space left/);
        assert.equal(node.localState().state, "inactive");
        assert.equal(machine.calls.at(-1), leaves);
      }));
  }
});

Deno.test("a full disk does not end a session that reports new managers and roots; they are stored later", () =>
  withMachine(async (machine) => {
    const node = await machine.boot();
    const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
    await machine.settled(node.join(join));
    const stored = (name: string) => Deno.readTextFileSync(machine.path(name));
    const session = {
      managers: [{ nodeId: "m8", addr: "10.0.0.8:2377" }],
      role: "worker",
      renewCertificate: false,
      trustRoot: stored("ca.crt") + createRootCa(machine.clock.now()).certPem,
    } as const;
    for (const file of ["node.json", "ca.crt"]) {
      machine.trouble.file = file;
      machine.agentHost!.onSession(session);
      assert.deepEqual(machine.agentHost!.managers(), ["10.0.0.8:2377"]);
    }
    machine.trouble.file = "";
    machine.agentHost!.onSession(session);
    assert.match(stored("node.json"), /10\.0\.0\.8:2377/);
    assert.equal(stored("ca.crt"), session.trustRoot);
    await node.stop();
  }));

Deno.test("a failed demotion is tried again, and wipes the log only when it is no longer needed", () =>
  withMachine(async (machine) => {
    let node = await machine.boot();
    machine.role = "manager";
    const join = { RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token };
    await machine.settled(node.join(join));
    assert(node.localState().manager);
    machine.trouble.file = "node.json";
    machine.role = "worker";
    machine.agentHost!.onSession({ managers: [], role: "worker", renewCertificate: false });
    await machine.settled(machine.clock.advance(500));
    assert(!node.localState().manager);
    assert("raft.db" in machine.files(), "a manager by its files has its log");
    machine.trouble.file = "";
    await machine.settled(machine.clock.advance(60_000));
    assert(!("raft.db" in machine.files()));
    await node.stop();
    node = await machine.boot();
    assert.deepEqual([node.localState().state, node.localState().manager], ["active", false]);
    await node.stop();
  }));

Deno.test("a node that could not forget its cluster on a full disk can leave again", () =>
  withMachine(async (machine) => {
    machine.callsItself = true;
    const node = await machine.boot();
    await machine.settled(node.init({ ...INIT, AutoLockManagers: true }));
    machine.trouble.file = "data.key";
    await assert.rejects(machine.settled(node.leave(true)), /no space left/);
    await assert.rejects(machine.settled(node.init(INIT)), /leave --force/);
    machine.trouble.file = "";
    await machine.settled(node.leave(true));
    await assert.rejects(machine.settled(node.leave(true)), /not part of a swarm/);
    await machine.settled(node.init(INIT));
    await node.stop();
  }));

Deno.test("init returns when the managers know the node, or after a time limit", () =>
  withMachine(async (machine) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    machine.registered = promise;
    const node = await machine.boot();
    let returned = false;
    const init = node.init(INIT).then(() => returned = true);
    while (node.localState().state !== "active") {
      await machine.settled(Promise.resolve());
    }
    assert.equal(returned, false);
    resolve();
    await init;
    await machine.settled(node.leave(true));
    machine.registered = new Promise(() => {});
    await machine.settled(node.init(INIT));
    await node.stop();
  }));

Deno.test("if accounts exist, a person's requests are refused while the manager starts and while it cannot start", () =>
  withMachine(async (machine) => {
    const { node: before } = await founded(machine);
    const ann = { name: "ann" };
    assert.equal(await machine.settled(before.findPerson(ann)), undefined);
    await before.stop();
    // If the cluster has no accounts, a node accepts every user, even before the node has started.
    assert.equal(await machine.create().findPerson(ann), undefined);
    const node = await machine.boot();
    await machine.settled(node.call("user.create", { spec: { Name: "ann", Role: "viewer" } }));
    assert.equal((await machine.settled(node.findPerson(ann)))?.person.role, "viewer");
    await node.stop();
    await assert.rejects(machine.create().findPerson(ann), /manager does not run/);
    Deno.chmodSync(machine.path("node.key"), 0o644);
    await assert.rejects((await machine.boot()).findPerson(ann), /manager does not run/);
  }));

Deno.test("managers that cannot be stored are listed, and stored later without further news", () =>
  withMachine(async (machine) => {
    const node = await machine.boot();
    await machine.settled(
      node.join({ RemoteAddrs: [MANAGER_ELSEWHERE], JoinToken: machine.token }),
    );
    machine.trouble.file = "node.json";
    const managers = [{ nodeId: "m8", addr: "10.0.0.8:2377" }];
    machine.agentHost!.onSession({ managers, role: "worker", renewCertificate: false });
    await machine.clock.advance(120_000);
    assert.deepEqual(machine.faults.listed(), { "state-unstored": FULL.message });
    machine.trouble.file = "";
    await machine.clock.advance(120_000);
    assert.match(Deno.readTextFileSync(machine.path("node.json")), /10\.0\.0\.8/);
    assert.deepEqual(machine.faults.listed(), {});
    await node.stop();
  }));

Deno.test("a node that leaves warns of containers that it could not remove", () =>
  withMachine(async (machine) => {
    const { node } = await founded(machine);
    machine.trouble.removeTasks = new Error("no engine");
    assert.match(String(await machine.settled(node.leave(true))), /may still run here \(no engine/);
    assert.equal(node.localState().state, "inactive");
  }));
