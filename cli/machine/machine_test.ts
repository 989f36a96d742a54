import assert from "node:assert/strict";
import { FakeAgent, refusal, type SeenRequest } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { SUDO } from "./ssh.ts";

const TOKEN = "SWMTKN-1-worker";
const NODES = [
  {
    ID: "n1",
    Version: { Index: 1 },
    Spec: { Role: "manager" },
    Description: { Hostname: "h1" },
    Status: { State: "ready", Addr: "10.0.0.1" },
    ManagerStatus: { Addr: "10.0.0.1:2377", Leader: true },
  },
  {
    ID: "n2",
    Version: { Index: 2 },
    Spec: { Role: "worker", Labels: { "fleet.ssh": "ann@far:2222" } },
    Description: { Hostname: "h2", Engine: { EngineVersion: "20.10.24" } },
    Status: { State: "ready", Addr: "10.0.0.2" },
  },
  {
    ID: "n3",
    Version: { Index: 3 },
    Spec: { Role: "manager" },
    Description: { Hostname: "h3" },
    Status: { State: "ready" },
    ManagerStatus: { Addr: "10.0.0.3:2377" },
  },
];

/**
 * Mocks a cluster of three nodes, one of them added over SSH. Updates succeed but have no effect.
 */
function cluster(request: SeenRequest): unknown {
  const { method, path } = request;
  const [, id, update] = /^\/nodes\/(\w+)(\/update)?$/.exec(path) ?? [];
  if (method === "DELETE") return new Response(null, { status: 204 });
  if (update) return {};
  if (path === "/nodes") return NODES;
  if (path === "/info") return { Swarm: { NodeID: "n1" } };
  if (path === "/swarm") {
    return { JoinTokens: { Worker: TOKEN, Manager: "SWMTKN-1-manager" }, Spec: {}, Version: {} };
  }
  const node = NODES.find(({ ID, Description }) => ID === id || Description.Hostname === id);
  return node ?? refusal(404, `node ${id} not found`);
}

Deno.test("machine add sends the token on standard input, never as an argument", async () => {
  let looks = 0;
  await using agent = new FakeAgent((request) => {
    if (request.path === "/nodes") return NODES.filter(({ ID }) => ID !== "n2");
    if (request.path !== "/nodes/n2" || ++looks > 2) return cluster(request);
    // The node has just joined: at first it is not listed, then it has no name.
    return looks === 1 ? refusal(404, "node n2 not found") : { ...NODES[1], Description: {} };
  });
  const { code, env, err } = await runFleet(["machine", "add", "--no-install", "ann@far:2222"], {
    host: agent.host,
    ssh: "This node joined a swarm as a worker.\nnode=n2\n",
  });
  assert.equal(code, 0, err);
  const [call, ...others] = env.sshCalls;
  assert.equal(others.length, 0);
  assert.deepEqual([call!.destination, call!.input], ["ann@far:2222", `${TOKEN}\n`]);
  assert.match(call!.script, /fleet" join --token-file - '\\''10\.0\.0\.1:2377'\\''/);
  assert(!call!.script.includes(TOKEN));
  assert.equal(
    env.out.text,
    "This node joined a swarm as a worker.\nh2 is ann@far:2222\n",
  );
  assert.deepEqual(agent.writes.map(({ path, body }) => ({ path, body })), [
    { path: "/nodes/n2/update", body: { Role: "worker", Labels: { "fleet.ssh": "ann@far:2222" } } },
  ]);
});

Deno.test("machine add copies this executable, its checksum and install.sh", async () => {
  await using agent = new FakeAgent(cluster);
  const { code, env, err } = await runFleet(["machine", "add", "far"], {
    host: agent.host,
    executable: "/opt/fleet",
    files: { "/opt/fleet": "abc" },
  });
  assert.equal(code, 0, err);
  const [install, join] = env.sshCalls;
  assert.equal(install!.input, "abc");
  // SHA-256 of "abc", FIPS 180-2 appendix B.1.
  assert.match(install!.script, /ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad/);
  assert.match(install!.script, /^echo .*installs/m);
  assert.match(join!.script, /fleet" join/);
  const source = await runFleet(["machine", "add", "far"], { host: agent.host });
  assert.match(source.err, /runs from source or npm: give --from or --no-install/);
});

Deno.test("machine add from a release server needs a known key or https", async () => {
  await using agent = new FakeAgent(cluster);
  const add = async (url: string, files: Record<string, string>, ...flags: string[]) => {
    const args = ["machine", "add", "--from", url, ...flags, "far"];
    const { err, env } = await runFleet(args, { host: agent.host, files });
    return env.sshCalls[0] ?? err;
  };
  const known = { "/etc/fleet/release.pem": "THE KEY\n" };
  const checked = await add("http://10.0.0.9", known);
  assert(typeof checked === "object");
  assert.match(checked.script, /FLEET_RELEASE_KEY='\\''THE KEY'\\'' FLEET_RELEASES=/);
  assert.doesNotMatch(checked.script, /curl|--unsigned/);
  assert.equal(checked.input, "echo 'installs'\n");
  assert.match(String(await add("http://10.0.0.9", {})), /use https:\/\/, or add --unsigned/);
  const fetched = await add("https://releases", {});
  assert(typeof fetched === "object");
  assert.match(fetched.script, /curl -fsSL .*https:\/\/releases\/channels\/install\.sh/);
});

Deno.test("a user who cannot become root on a machine is told how to allow it", async () => {
  const folder = await Deno.makeTempDir();
  const run = async (id: string, sudo: string) => {
    await Deno.writeTextFile(`${folder}/id`, `#!/bin/sh\n${id}\n`, { mode: 0o755 });
    await Deno.writeTextFile(`${folder}/sudo`, `#!/bin/sh\n${sudo}\n`, { mode: 0o755 });
    const { code, stdout, stderr } = await new Deno.Command("sh", {
      args: ["-c", `${SUDO}echo "with:$sudo"`],
      env: { PATH: `${folder}:${Deno.env.get("PATH")}` },
    }).output();
    return [code, new TextDecoder().decode(stdout), new TextDecoder().decode(stderr)] as const;
  };
  const ann = '[ "$1" = -un ] && echo ann || echo 1000';
  try {
    assert.deepEqual(await run("echo 0", "exit 1"), [0, "with:\n", ""]);
    assert.deepEqual(await run(ann, "exit 0"), [0, "with:sudo -n\n", ""]);
    const [code, stdout, stderr] = await run(ann, "exit 1");
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(
      stderr,
      /^ann needs sudo without a password there[^]*'ann ALL=.* >\/etc\/sudoers\.d/,
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("an invalid destination is refused before anything runs", async () => {
  await using agent = new FakeAgent(cluster);
  for (const machine of ["-oProxyCommand=x", "a b", "x;reboot", "a@-oX", ""]) {
    for (const verb of ["env", "add", "rm"]) {
      const { code, env } = await runFleet(["machine", verb, "--", machine], { host: agent.host });
      assert.deepEqual([code, env.sshCalls.length], [2, 0], `${verb} ${machine}`);
    }
  }
});

Deno.test("machine rm asks for confirmation, and needs --yes without a terminal", async () => {
  await using agent = new FakeAgent(cluster);
  const { code, err, env } = await runFleet(["machine", "rm", "far"], { host: agent.host });
  assert.equal(code, 2);
  assert.match(err, /not a terminal: add --yes/);
  assert.equal(env.sshCalls.length, 0);
});

Deno.test("machine rm by node name uses the SSH label and removes the node from the cluster", async () => {
  await using agent = new FakeAgent(cluster);
  const { code, env, out, err } = await runFleet(["machine", "rm", "--yes", "--uninstall", "h2"], {
    host: agent.host,
  });
  assert.equal(code, 0, err);
  assert.deepEqual(env.sshCalls.map(({ destination }) => destination), [
    "ann@far:2222",
    "ann@far:2222",
  ]);
  assert.match(env.sshCalls[0]!.script, /fleet" leave --force/);
  assert.match(env.sshCalls[1]!.script, /--uninstall --purge --yes/);
  assert.equal(env.sshCalls[1]!.input, "echo 'installs'\n");
  assert.deepEqual(agent.writes.map(({ method, path }) => `${method} ${path}`), [
    "DELETE /nodes/n2",
  ]);
  assert.match(out, /fleet was uninstalled\.\nh2 was removed from the cluster\.\n$/);
});

Deno.test("machine rm first demotes a manager and waits for it", async () => {
  let looks = 0;
  await using agent = new FakeAgent((request) => {
    if (request.path !== "/nodes/n3" || request.method !== "GET") return cluster(request);
    const { ManagerStatus, ...worker } = NODES[2]!;
    // The demoted manager was the leader: for a moment there is no leader.
    if (looks === 2) {
      looks++;
      return refusal(503, "no leader");
    }
    return ++looks < 4 ? { ...worker, ManagerStatus } : worker;
  });
  const { code, err } = await runFleet(["machine", "rm", "-y", "h3"], { host: agent.host });
  assert.equal(code, 0, err);
  assert.deepEqual(agent.writes.map(({ method, path }) => `${method} ${path}`), [
    "POST /nodes/n3/update",
    "DELETE /nodes/n3",
  ]);
  assert.equal(looks, 4);
});

Deno.test("machine rm refuses the manager that it is connected to, which could not answer after its demotion", async () => {
  await using agent = new FakeAgent(cluster);
  const { code, err, env } = await runFleet(["machine", "rm", "-y", "h1"], { host: agent.host });
  assert.equal(code, 1);
  assert.match(err, /^error: this command is connected to h1 itself: .*another manager.*--host/);
  assert.deepEqual([agent.writes, env.sshCalls], [[], []]);
});

Deno.test("machine rm by an unknown name refuses a manager of the cluster, which would not be demoted", async () => {
  await using agent = new FakeAgent(cluster);
  const rm = async (id: string) => {
    const args = ["machine", "rm", "-y", "root@third.example.com"];
    const { err, env } = await runFleet(args, { host: agent.host, ssh: `${id}\n` });
    return { err, left: env.sshCalls.some(({ script }) => /fleet" leave/.test(script)) };
  };
  const { err, left } = await rm("n3");
  assert.match(
    err,
    /third\.example\.com is h3, a manager of this cluster: fleet node demote h3 first/,
  );
  assert.equal(left, false);
  assert.equal((await rm("n2")).left, true);
  assert.equal((await rm("elsewhere")).left, true);
});

Deno.test("machine rm without the list of nodes needs --force for one of several managers", async () => {
  await using agent = new FakeAgent(() => refusal(503, "no leader"));
  const rm = async (ssh: string, ...flags: string[]) => {
    const args = ["machine", "rm", "-y", ...flags, "root@third.example.com"];
    const { err, env } = await runFleet(args, { host: agent.host, ssh });
    return { err, left: env.sshCalls.some(({ script }) => /fleet" leave/.test(script)) };
  };
  const { err, left } = await rm("n3 2\n");
  assert.equal(left, false);
  assert.match(err, /is one of 2 managers.*fleet node demote n3/);
  assert.equal((await rm("n3 2\n", "--force")).left, true);
  assert.equal((await rm("n3 1\n")).left, true);
  assert.equal((await rm("n2 <no value>\n")).left, true);
});

Deno.test("machine rm needs --force for an unreachable machine", async () => {
  await using agent = new FakeAgent(cluster);
  const gone = { host: agent.host, sshCode: 255 };
  const refused = await runFleet(["machine", "rm", "-y", "h2"], gone);
  assert.equal(refused.code, 1);
  assert.match(refused.err, /ann@far:2222: the command failed with exit code 255/);
  assert.deepEqual(agent.writes, []);
  const forced = await runFleet(["machine", "rm", "-y", "--force", "h2"], gone);
  assert.equal(forced.code, 0, forced.err);
  assert.equal(agent.writes.length, 1);
});

Deno.test("machine env accepts a node's name or an SSH destination", async () => {
  await using agent = new FakeAgent(cluster);
  const env = async (name: string) =>
    (await runFleet(["machine", "env", name], { host: agent.host })).out;
  assert.equal(await env("h2"), "export FLEET_HOST=ssh://ann@far:2222\n");
  assert.equal(await env("h1"), "export FLEET_HOST=ssh://10.0.0.1\n");
  assert.equal(await env("bob@elsewhere"), "export FLEET_HOST=ssh://bob@elsewhere\n");
  const nobody = await runFleet(["machine", "env", "h2"], { host: "unix:///nowhere/fleet.sock" });
  assert.equal(nobody.out, "export FLEET_HOST=ssh://h2\n");
});

Deno.test("an address or an id is never taken for another node's host name", async () => {
  const named = ["10.0.0.1", "n1", "10.0.0.77"].map((Hostname, i) => ({
    ...NODES[1],
    ID: `w${i}`,
    Spec: {},
    Description: { Hostname },
    Status: { State: "ready", Addr: "10.0.0.66" },
  }));
  await using agent = new FakeAgent(({ path }) =>
    path === "/nodes" ? [...named, ...NODES] : undefined
  );
  const env = async (machine: string) =>
    (await runFleet(["machine", "env", machine], { host: agent.host })).out;
  assert.equal(await env("10.0.0.1"), "export FLEET_HOST=ssh://10.0.0.1\n");
  assert.equal(await env("root@10.0.0.1"), "export FLEET_HOST=ssh://root@10.0.0.1\n");
  assert.equal(await env("n1"), "export FLEET_HOST=ssh://10.0.0.1\n");
  assert.equal(await env("10.0.0.77"), "export FLEET_HOST=ssh://10.0.0.77\n");
});

Deno.test("machine add gives no other node's SSH address to a machine that claims to be that node", async () => {
  await using agent = new FakeAgent(cluster);
  const { code, err } = await runFleet(["machine", "add", "--no-install", "root@odd"], {
    host: agent.host,
    ssh: "This node joined a swarm as a worker.\nnode=n1\n",
  });
  assert.equal(code, 1);
  assert.match(err, /root@odd says that it is node n1, which was in the cluster before/);
  assert.deepEqual(agent.writes, []);
});

Deno.test("machine env prints no shell commands from a node's label", async () => {
  for (
    const label of ["far; touch /nowhere/a", "$(touch /nowhere/a)", "-oProxyCommand=x", "a\nb"]
  ) {
    const node = { ...NODES[1], Spec: { Role: "worker", Labels: { "fleet.ssh": label } } };
    await using agent = new FakeAgent((request) =>
      request.path === "/nodes" ? [node] : cluster(request)
    );
    const { code, out, err } = await runFleet(["machine", "env", "h2"], { host: agent.host });
    assert.deepEqual([code, out], [2, ""], label);
    assert.match(
      err,
      /^error: node h2 is reached at ".*", which is not an SSH destination: fleet node /,
    );
  }
});

Deno.test("ssh uses the node's label or its address, and flags override both", async () => {
  await using agent = new FakeAgent(cluster);
  const login = async (...args: string[]) => {
    const { code, err, env } = await runFleet(["ssh", ...args], { host: agent.host });
    return err === "" ? { code, ...env.logins[0]! } : err;
  };
  assert.deepEqual(await login("h2"), {
    code: 7,
    host: "far",
    user: "ann",
    port: 2222,
    command: [],
  });
  assert.deepEqual(await login("h1", "-t", "--", "df", "-h"), {
    code: 7,
    host: "10.0.0.1",
    tty: true,
    command: ["df", "-h"],
  });
  assert.deepEqual(await login("-l", "bob", "-p", "22", "h2", "ls"), {
    code: 7,
    host: "far",
    user: "bob",
    port: 22,
    command: ["ls"],
  });
  assert.match(
    String(await login("h3")),
    /the SSH address of h3 is unknown: set it with fleet node update/,
  );
  assert.match(String(await login("h9")), /node h9 not found/);
});

Deno.test("ssh uses the agent's machine as the jump host", async () => {
  await using agent = new FakeAgent(cluster);
  const login = async (node: string) => {
    const { env, err } = await runFleet(["-H", "ssh://root@office:22", "ssh", node], {
      variables: { TUNNEL: agent.host },
    });
    assert.equal(err, "");
    return env.logins[0]!;
  };
  assert.deepEqual(await login("h2"), {
    host: "far",
    user: "ann",
    port: 2222,
    jump: "root@office:22",
    command: [],
  });
  assert.deepEqual(await login("self"), { host: "office", user: "root", port: 22, command: [] });
});

Deno.test("machine add joins in one connection, and passes --public-ports on", async () => {
  await using agent = new FakeAgent(cluster);
  const command = ["machine", "add", "--no-install", "--public-ports", "close", "ann@far"];
  const { env } = await runFleet(command, { host: agent.host, isTTY: true, stdin: "" });
  assert.deepEqual(
    env.sshCalls.map(({ script }) => /--dry-run|--public-ports \w+/.exec(script)?.[0]),
    ["--public-ports close"],
  );
});
