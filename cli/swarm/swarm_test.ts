import assert from "node:assert/strict";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { answerFixture, SWARM } from "../testing/fixture.ts";
import { rotatedConfig, rotationLines } from "./ca.ts";
import { changedSettings, parseExternalCa } from "./settings.ts";

const HINT = "Deploy an app with 'fleet up', and see all apps with 'fleet status'.\n" +
  "To manage this cluster in a browser, run 'fleet ui enable'.\n";

Deno.test("init starts an agent when none answers, and prints its process id and log file", async () => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-cli-" });
  const path = `${folder}/fleet.sock`;
  let agent: FakeAgent | undefined;
  try {
    const { code, out, err, env } = await runFleet(["init"], {
      host: `unix://${path}`,
      variables: { FLEET_DATA_DIR: "/srv/fleet" },
      startAgent: (options) => agent = new FakeAgent(answerFixture, options.socket),
    });
    assert.equal(code, 0);
    assert.deepEqual(env.agents.map(({ socket, dataDir }) => [socket, dataDir]), [
      [path, "/srv/fleet"],
    ]);
    assert.equal(
      err,
      "No agent was running: started one in the background (pid 4242, log /srv/fleet/agent.log).\n" +
        HINT,
    );
    assert.match(out, /^Swarm initialized: current node \(n1a+1\) is now a manager\./);
  } finally {
    await agent?.[Symbol.asyncDispose]();
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("init brings back the agent of a node that is in a cluster", async () => {
  const folder = await Deno.makeTempDir();
  let agent: FakeAgent | undefined;
  const answer: typeof answerFixture = (request) =>
    request.path === "/swarm/init" ? refusal(503, "already part of a swarm") : { NodeID: "n1" };
  try {
    const host = `unix://${folder}/fleet.sock`;
    const { code, out } = await runFleet(["init"], {
      host,
      startAgent: (options) => agent = new FakeAgent(answer, options.socket),
    });
    assert.deepEqual([code, out], [0, "This node is back in its cluster, as it was.\n"]);
    assert.match((await runFleet(["init"], { host })).err, /already part of a swarm/);
  } finally {
    await agent?.[Symbol.asyncDispose]();
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("an agent that does not start is reported with its log file", async () => {
  const { code, err } = await runFleet(["init"], { host: "unix:///nonexistent/fleet.sock" });
  assert.equal(code, 1);
  assert.match(err, /did not answer within 15 s; its log is \/var\/lib\/fleet\/agent\.log/);
  await using agent = new FakeAgent(answerFixture);
  const there = await runFleet(["init"], { host: agent.host });
  assert.deepEqual([there.code, there.err, there.env.agents.length], [0, HINT, 0]);
});

Deno.test("for a machine without an agent that is reached over SSH, no agent starts on this one", async () => {
  const passphrase = { FLEET_BACKUP_PASSPHRASE: "a long passphrase" };
  for (const verb of [["init"], ["join", "--token", "t", "far:2377"], ["restore", "/backup"]]) {
    const { code, err, env } = await runFleet(["-H", "ssh://root@far", ...verb], {
      variables: { TUNNEL: "/nonexistent/agent.sock", ...passphrase },
      files: { "/backup": "sealed" },
    });
    assert.deepEqual([code, env.agents.length], [1, 0], verb[0]);
    assert.match(err, /^error: no fleet agent answers on root@far; start it there, .*systemctl/);
  }
});

Deno.test("init sends its flags", async () => {
  await using agent = new FakeAgent(answerFixture);
  await runFleet([
    "init",
    "--advertise-addr",
    "10.0.0.1",
    "--task-history-limit",
    "2",
    "--default-addr-pool",
    "10.20.0.0/16",
    "--availability",
    "drain",
    "--cert-expiry",
    "48h",
  ], { host: agent.host });
  assert.deepEqual(agent.writes[0]?.body, {
    ListenAddr: "",
    AdvertiseAddr: "10.0.0.1",
    DataPathAddr: "",
    DataPathPort: 0,
    ForceNewCluster: false,
    AutoLockManagers: false,
    Availability: "drain",
    DefaultAddrPool: ["10.20.0.0/16"],
    SubnetSize: 24,
    Spec: {
      Orchestration: { TaskHistoryRetentionLimit: 2 },
      CAConfig: { NodeCertExpiry: 172_800_000_000_000 },
    },
  });
});

Deno.test("join-token --rotate sends the version that it read", async () => {
  await using agent = new FakeAgent(answerFixture);
  const { out } = await runFleet(["join-token", "--rotate", "-q", "worker"], { host: agent.host });
  assert.equal(out, "SWMTKN-1-root-worker\n");
  assert.deepEqual(agent.writes.map(({ path, query }) => [path, query]), [
    ["/swarm/update", { version: "9", rotateWorkerToken: "true" }],
  ]);
});

Deno.test("join reads the token from standard input or a file", async () => {
  await using agent = new FakeAgent(({ path }) =>
    path === "/_ping" || path === "/swarm/join" ? new Response(null) : { Swarm: {} }
  );
  const options = { host: agent.host, stdin: "SWMTKN-1-a-b\n", files: { "/t": "SWMTKN-1-c-d" } };
  for (const file of ["-", "/t"]) {
    const { code } = await runFleet(["join", "--token-file", file, "10.0.0.1:2377"], options);
    assert.equal(code, 0);
  }
  const tokens = agent.writes.map(({ body }) => (body as { JoinToken: string }).JoinToken);
  assert.deepEqual(tokens, ["SWMTKN-1-a-b", "SWMTKN-1-c-d"]);
  assert.match((await runFleet(["join", "10.0.0.1:2377"], options)).err, /--token is required/);
});

Deno.test("unlock reads the key from standard input, only on a locked manager", async () => {
  let state = "locked";
  await using agent = new FakeAgent(({ path }) =>
    path === "/info"
      ? { Swarm: { LocalNodeState: state } }
      : path === "/swarm/unlock"
      ? new Response(null)
      : undefined
  );
  const locked = await runFleet(["unlock"], { host: agent.host, stdin: "SWMKEY-1-x\n" });
  assert.equal(locked.code, 0);
  assert.deepEqual(agent.writes[0]?.body, { UnlockKey: "SWMKEY-1-x" });
  state = "active";
  const active = await runFleet(["unlock"], { host: agent.host, stdin: "x\n" });
  assert.deepEqual([active.code, active.err], [1, "error: swarm is not locked\n"]);
});

Deno.test("settings flags change only the named settings", () => {
  const changed = changedSettings(SWARM.Spec, { taskHistoryLimit: 1, maxSnapshots: 3 });
  assert.deepEqual(changed, {
    ...SWARM.Spec,
    Orchestration: { TaskHistoryRetentionLimit: 1 },
    Raft: { ...SWARM.Spec.Raft, KeepOldSnapshots: 3 },
  });
});

Deno.test("an external CA needs protocol and url; other keys become options", () => {
  assert.deepEqual(parseExternalCa("protocol=cfssl,url=https://ca,cacert=ca.pem,profile=node"), {
    Protocol: "cfssl",
    URL: "https://ca",
    CACert: "ca.pem",
    Options: { profile: "node" },
  });
  assert.throws(() => parseExternalCa("protocol=acme,url=https://ca"), /protocol must be cfssl/);
  assert.throws(() => parseExternalCa("protocol=cfssl"), /url is required/);
});

Deno.test("a rotation sends the new root or increments the counter", () => {
  assert.deepEqual(rotatedConfig({ ForceRotate: 2 }, {}, { cert: undefined, key: undefined }), {
    ForceRotate: 3,
  });
  assert.deepEqual(rotatedConfig({ ForceRotate: 2 }, {}, { cert: "C", key: "K" }), {
    ForceRotate: 2,
    SigningCACert: "C",
    SigningCAKey: "K",
  });
});

Deno.test("ca --rotate waits until every node has a new certificate", async () => {
  let rounds = 0;
  await using agent = new FakeAgent((request) => {
    if (request.path !== "/swarm" || request.method !== "GET") return answerFixture(request);
    rounds++;
    return { ...SWARM, RootRotationInProgress: rounds > 1 && rounds < 4 };
  });
  const { code, out } = await runFleet(["ca", "--rotate"], {
    host: agent.host,
    isTTY: true,
    columns: 120,
  });
  assert.equal(code, 0);
  assert.match(out, /desired root digest: sha256:[0-9a-f]{64}/);
  assert.match(out, /rotated TLS certificates: 3\/3 nodes/);
  assert.match(out, /-----END CERTIFICATE-----\n$/);
});

Deno.test("ca --rotate names the nodes that it waits for, and those that are down", async () => {
  const told = (key: string) => ({ TLSInfo: { CertIssuerPublicKey: key } });
  const node = (Hostname: string, key: string, State: "ready" | "down") => ({
    ID: Hostname,
    Spec: {},
    Status: { State },
    Description: { Hostname, ...told(key) },
  });
  const swarm = { ...told("new"), RootRotationInProgress: true };
  const nodes = [node("h3", "old", "down"), node("h1", "new", "ready"), node("h2", "old", "ready")];
  const lines = await rotationLines(swarm as never, nodes as never);
  assert.deepEqual(lines.slice(1).map(({ id, text }) => `${id}: ${text}`), [
    "rotated TLS certificates: 1/3 nodes",
    "rotated CA certificates: 0/3 nodes",
    "waiting for: h2, h3 (down)",
  ]);
});

Deno.test("join asks nothing about public ports, and passes the flag on", async () => {
  const preview = { Offers: ["the new node would answer for 8080/tcp"] };
  await using agent = new FakeAgent(({ path }) => path.endsWith("/preview") ? preview : {});
  const join = async (...flags: string[]): Promise<string> => {
    const terminal = { host: agent.host, stdin: "", isTTY: true };
    const { out } = await runFleet(["join", "--token", "t", ...flags, "h1"], terminal);
    const { path, body } = agent.writes.at(-1)!;
    return `${path} ${(body as { PublicPorts?: string }).PublicPorts} ${out}`;
  };
  assert.match(await join(), /^\/swarm\/join undefined This node joined/);
  assert.match(await join("--public-ports", "keep"), /^\/swarm\/join keep /);
  assert.match(await join("--dry-run"), /preview undefined the new node would answer/);
});
