import assert from "node:assert/strict";
import { COMMANDS } from "./commands.ts";
import { commandPages, writeCommandPages, writtenCommandPages } from "./testing/command_pages.ts";
import { FakeAgent, refusal } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";
import { answerFixture } from "./testing/fixture.ts";
import { assertGolden, OWN_GOLDEN } from "./testing/golden.ts";
import type { Entry } from "./verb.ts";
import { FIRST_COMMANDS, MORE_COMMANDS } from "./top_help.ts";

function paths(entries: Readonly<Record<string, Entry>>, before: string[] = []): string[][] {
  return Object.entries(entries).flatMap((
    [name, entry],
  ) => [
    ...(entry.load ? [[...before, name]] : []),
    ...paths(entry.verbs ?? {}, [...before, name]),
  ]);
}

Deno.test("every verb has help with an example, and no two flags of one name", async () => {
  const top = await runFleet(["--help"]);
  const texts = new Map([[".", `$ fleet --help\n${top.out}\n`]]);
  for (const path of paths(COMMANDS)) {
    const { code, out, err } = await runFleet([...path, "--help"]);
    assert.deepEqual([code, err], [0, ""], path.join(" "));
    assert.match(out, /Examples:\n {2}\S/, path.join(" "));
    if (path[0] === "swarm") continue;
    const folder = OWN_GOLDEN.find((noun) => noun === path[0]) ?? ".";
    texts.set(folder, `${texts.get(folder) ?? ""}$ fleet ${path.join(" ")} --help\n${out}\n`);
  }
  for (const [folder, text] of texts) assertGolden("help.txt", text, folder);
});

Deno.test("the manual has the current help of every command; REWRITE=1 writes it", async () => {
  const pages = await commandPages();
  if (Deno.env.get("REWRITE") === "1") writeCommandPages(pages);
  const written = writtenCommandPages();
  const outdated = [...new Set([...pages.keys(), ...written.keys()])]
    .filter((name) => pages.get(name) !== written.get(name));
  assert.deepEqual(outdated, [], `run "deno task commands" for ${outdated.join(", ")}`);
});

Deno.test("help, -h and --help show the same text", async () => {
  const expected = (await runFleet(["service", "ls", "--help"])).out;
  for (
    const argv of [["help", "service", "ls"], ["service", "help", "ls"], ["service", "ls", "-h"]]
  ) {
    assert.equal((await runFleet(argv)).out, expected);
  }
});

Deno.test("the version is printed by flag and by verb", async () => {
  const line = "fleet version 1.2.3, commit abc1234, test, Deno 2.9.6\n";
  for (const argv of [["--version"], ["-v"], ["version"]]) {
    assert.deepEqual((await runFleet(argv)).out, line);
  }
});

Deno.test("wrong usage is exit code 2, with a hint", async () => {
  const cases: readonly (readonly [string[], RegExp])[] = [
    [["nod", "ls"], /unknown command 'nod'\n\(Did you mean node\?\)/],
    [["service", "crate"], /unknown command 'crate'\n\(Did you mean create\?\)/],
    [["service", "ls", "-H", "x"], /error: -H must come before the verb: fleet -H … service ls …/],
    [
      ["info", "--context=x"],
      /error: --context must come before the verb: fleet --context … info …/,
    ],
    [
      ["events", "--filter", "nope=x"],
      /--filter nope: unknown filter; use config, .*, type, volume/,
    ],
    [["service", "ls", "--quite"], /unknown option '--quite'\n\(Did you mean --quiet\?\)/],
    [["service", "create"], /missing required argument 'image'\nSee "fleet service create --help"/],
    [["service", "scale", "web=-1"], /"web=-1": the number of replicas must be a whole number/],
    [["service", "scale", "web"], /write it as SERVICE=REPLICAS/],
    [["service", "create", "--replicas", "-1", "nginx"], /"-1" is not a whole number, 0 or more/],
    [["service", "create", "--tty=perhaps", "nginx"], /'-t, --tty' must be true or false/],
    [["service", "create", "--name", "a b", "nginx"], /invalid service name "a b"/],
    [["service", "create", "Bad Image"], /"Bad Image" is not an image reference/],
    [["node", "update", "--role", "king", "h1"], /"king" is not one of worker, manager/],
    [["join-token", "king"], /the role must be worker or manager, not "king"/],
    [["join", "10.0.0.1:2377"], /--token is required/],
    [["update"], /nothing to update/],
    [["ca", "--ca-cert", "x"], /add --rotate/],
    [["secret", "create", "bad name", "-"], /invalid secret name "bad name"/],
    [["secret", "create", "s"], /name the file with the data/],
    [["network", "create", "-x"], /unknown option '-x'/],
    [["lab", "up", "--hosts", "12"], /--hosts must be between 1 and 9, not 12/],
    [["lab", "up", "--name", "../x"], /lab name "\.\.\/x"/],
    [
      ["agent", "--log-level", "loud"],
      /--log-level: "loud" is not one of debug, info, warn, error/,
    ],
    [["--host", "ftp://x", "node", "ls"], /invalid host "ftp:\/\/x": write it as unix:\/\//],
    [["service"], /Usage: fleet service COMMAND/],
  ];
  for (const [argv, message] of cases) {
    const { code, err, out } = await runFleet(argv);
    assert.equal(code, 2, argv.join(" "));
    assert.match(err, message);
    assert.equal(out, "");
  }
});

Deno.test("a missing agent, missing permission and a refusal have different messages", async () => {
  const none = await runFleet(["node", "ls"], { host: "unix:///nonexistent/fleet.sock" });
  assert.equal(none.code, 1);
  assert.match(none.err, /cannot reach a fleet agent at unix:\/\/\/nonexistent\/fleet\.sock/);
  assert.match(none.err, /start it with "systemctl start fleet"/);
  await using agent = new FakeAgent(() => refusal(503, "This node is not a swarm manager."));
  const refused = await runFleet(["-H", agent.host, "node", "ls"]);
  assert.deepEqual(
    [refused.code, refused.err],
    [1, "Error response from daemon: This node is not a swarm manager.\n"],
  );
  await using odd = new FakeAgent(() => new Response("gone away", { status: 502 }));
  const text = await runFleet(["node", "ls"], { host: odd.host });
  assert.equal(text.err, "Error response from daemon: gone away\n");
});

Deno.test("--host wins over FLEET_HOST", async () => {
  await using agent = new FakeAgent(({ path }) => path === "/fleet/info" ? { NodeID: "n1" } : []);
  const { code } = await runFleet(["--host", agent.host, "node", "ls"], { host: "unix:///none" });
  assert.equal(code, 0);
  assert.deepEqual(agent.requests.map((request) => request.path).sort(), ["/fleet/info", "/nodes"]);
});

Deno.test("node ls says how many managers may fail, on a terminal's stderr only", async () => {
  const sentence = "1 manager: if it is lost, so is the cluster.";
  await using agent = new FakeAgent(({ path }) =>
    path === "/fleet/info" ? { Tolerance: sentence } : path === "/info" ? {} : []
  );
  const terminal = await runFleet(["node", "ls"], { host: agent.host, isTTY: true });
  assert.equal(terminal.err, `\n${sentence}\n`);
  const script = await runFleet(["node", "ls"], { host: agent.host });
  assert.equal(script.err, "");
});

Deno.test("an answer without a majority is shown with one warning", async () => {
  const headers = { "Fleet-Stale": "true" };
  await using agent = new FakeAgent(({ path }) =>
    Response.json(path === "/info" ? {} : [], { headers })
  );
  const { code, err, out } = await runFleet(["node", "ls"], { host: agent.host });
  assert.equal(code, 0);
  assert.match(err, /^WARNING: no majority of the managers answers: [^\n]* may be out of date\n$/);
  assert.doesNotMatch(out, /WARNING/);
});

Deno.test("agent flags override the environment, which overrides the defaults", async () => {
  const { code, env } = await runFleet(["agent", "--log-level", "debug", "--hostname", "h9"], {
    variables: { FLEET_DATA_DIR: "/srv/fleet", FLEET_LOG_LEVEL: "error", FLEET_UI_ADDR: ":80" },
  });
  assert.equal(code, 0);
  assert.deepEqual(env.agents, [{
    dataDir: "/srv/fleet",
    socket: "/run/fleet/fleet.sock",
    dockerHost: "unix:///var/run/docker.sock",
    listenAddr: "0.0.0.0:2377",
    logLevel: "debug",
    logFormat: "text",
    settingsFile: "/etc/default/fleet",
    meshBackend: "auto",
    raftTickMs: 100,
    hostname: "h9",
    uiAddr: ":80",
  }]);
});

Deno.test("the API on TCP needs all TLS files", async () => {
  const files = ["--tlscacert", "/ca", "--tlscert", "/cert", "--tlskey", "/key"];
  const { env } = await runFleet(["agent", "--tcp-addr", "tcp://10.0.0.7", ...files]);
  const tcp = { address: "10.0.0.7:2376", ca: "/ca", cert: "/cert", key: "/key" };
  assert.deepEqual((env.agents[0] as { tcp?: unknown }).tcp, tcp);
  for (let left = 0; left < files.length; left += 2) {
    const some = files.filter((_, i) => i !== left && i !== left + 1);
    const refused = await runFleet(["agent", "--tcp-addr", "0.0.0.0:2376", ...some]);
    assert.notEqual(refused.code, 0);
    assert.match(
      refused.err,
      /needs --tlscacert, --tlscert and --tlskey: .* must show a certificate or a token/,
    );
    assert.deepEqual(refused.env.agents, []);
  }
  assert.match(
    (await runFleet(["agent", "--tlskey", "/key"])).err,
    /--tlscacert, --tlscert and --tlskey need --tcp-addr/,
  );
  const { err } = await runFleet(["info"], { host: "tcp://10.0.0.7:2376" });
  assert.match(err, /tcp:\/\/10\.0\.0\.7:2376 needs TLS: set FLEET_CERT_PATH to a folder/);
});

Deno.test("lab verbs receive plain options", async () => {
  const calls: unknown[] = [];
  for (
    const argv of [
      ["up", "--hosts", "2"],
      ["up", "--managers", "3", "--ui=false"],
      ["up", "--engine", "old", "--engine", "/new"],
      ["status", "--name", "a-name-of-20-letters"],
      ["env", "h1"],
      ["exec", "--name", "big", "h2", "--", "ip", "-o", "addr"],
      ["exec", "h2", "ls", "-l"],
      ["exec", "h2"],
      ["down"],
    ]
  ) calls.push(...(await runFleet(["lab", ...argv])).env.labCalls);
  assert.deepEqual(calls, [
    ["up", { name: "lab", hosts: 2, ui: true }],
    ["up", { name: "lab", hosts: 3, managers: 3 }],
    ["up", { name: "lab", hosts: 3, ui: true, engines: ["old", "/new"] }],
    ["status", { name: "a-name-of-20-letters" }],
    ["env", { name: "lab", host: "h1" }],
    ["exec", { name: "big", host: "h2", command: ["ip", "-o", "addr"] }],
    ["exec", { name: "lab", host: "h2", command: ["ls", "-l"] }],
    ["exec", { name: "lab", host: "h2", command: ["/bin/sh"] }],
    ["down", { name: "lab" }],
  ]);
});

Deno.test("a verb that asks on a terminal is refused in a script, and others ask nobody", async () => {
  const asking = ["volume rm data", "stack rm --volumes shop", "init --force-new-cluster"];
  const plain = ["service rm web2", "secret rm tls2", "config rm site", "leave --force"];
  for (const line of [...asking, ...plain]) {
    for (const options of [{ isTTY: true, stdin: "n\n" }, {}]) {
      await using agent = new FakeAgent(answerFixture);
      const run = (...more: string[]) =>
        runFleet([...line.split(" "), ...more], { host: agent.host, ...options });
      const stop = /nothing was changed|add --yes to confirm/;
      assert.equal(stop.test((await run()).err), asking.includes(line), line);
      assert.equal(agent.writes.length === 0, asking.includes(line), line);
      assert.doesNotMatch((await run("--yes")).err, stop, line);
    }
  }
});

Deno.test("without a terminal or --yes, init --force-new-cluster and recover are refused in one line", async () => {
  await using agent = new FakeAgent(answerFixture);
  const verbs = [["init", "--force-new-cluster"], ["recover"]];
  for (const verb of verbs) {
    const { code, err } = await runFleet(verb, { host: agent.host });
    assert.equal(code, 2, verb.join(" "));
    assert.match(
      err,
      /^error: Continue [^\n]* Standard input is not a terminal: add --yes to confirm\n$/,
    );
  }
  assert.deepEqual(agent.writes, []);
});

Deno.test("backup does not replace a file without --force", async () => {
  await using agent = new FakeAgent(answerFixture);
  const files = { "old.backup": "x", "pass": "a long passphrase" };
  const words = ["backup", "--passphrase-file", "pass", "old.backup"];
  const { code, err } = await runFleet(words, { host: agent.host, files });
  assert.equal(code, 1);
  assert.equal(err, "error: old.backup exists: choose another name, or add --force\n");
  assert.deepEqual(agent.requests, []);
});

Deno.test("restore --dry-run on a cluster member says that a restore is refused", async () => {
  const facts = { Created: "2026-11-20T10:00:00Z", Managers: 1 };
  await using agent = new FakeAgent((request) =>
    request.path.startsWith("/fleet/backup") ? facts : answerFixture(request)
  );
  const { out } = await runFleet(
    ["restore", "--dry-run", "--passphrase-file", "pass", "a.backup"],
    { host: agent.host, files: { "a.backup": "x", "pass": "a long passphrase" } },
  );
  assert.match(
    out,
    /Nothing was changed\.\nA restore is refused because this node is in a cluster/,
  );
});

Deno.test("the help begins with a screen for an app's owner, and names every command", async () => {
  const first = Object.keys(FIRST_COMMANDS);
  assert.deepEqual(
    [...first.filter((path) => !path.includes(" ")), ...Object.values(MORE_COMMANDS).flat()].sort(),
    Object.keys(COMMANDS).sort(),
    "list each command once in cli/top_help.ts",
  );
  for (const path of first) await assertExists(path);
  const { out } = await runFleet(["--help"]);
  assert.match(out.split("\n").slice(0, 24).join("\n"), /stack update[^]*stack backup[^]*\nMore/);
  assert.equal((await runFleet([])).err, out);
  assert.equal((await runFleet(["help"])).out, out);
  assert.match((await runFleet(["-H", "x", "node", "--help"])).out, /^Usage: fleet node COMMAND/);
});

async function assertExists(path: string): Promise<void> {
  const { out } = await runFleet([...path.split(" "), "--help"]);
  assert.ok(out.startsWith(`Usage: fleet ${path} `), path);
}

Deno.test("a guessed command names the right one", async () => {
  const guesses = {
    "ls -a": "stack ls",
    "-H x apps": "stack ls",
    "deploy": "up",
    "rm shop": "down",
    "dashboard": "ui",
    "health": "doctor",
    "shell": "exec",
    "login": "registry login",
    "machines": "node ls",
    "nodes": "node ls",
    "volumes": "volume ls",
    "pull": "compose pull",
    "build --no-cache": "compose build",
    "top": "compose top",
    "rollback shop": "stack rollback",
    "inspect web": "service inspect",
    "drain h1": "node drain",
    "stack restart shop": "compose",
    "stack logs --help": "logs",
    "stack rename a b": "stack",
    "stack delete shop": "down",
    "domain add a.lan": "domain",
    "rename": "stack",
    "ci": "up",
    "stack status": "status",
    "service restart web": "restart",
    "node add root@h2": "machine add",
    "-H x machine drain h1": "node drain",
    "volume xyzzy": "volume",
    "list": "stack ls",
    "user list": "user ls",
    "repo remove home": "repo rm",
    "uninstall": "machine rm",
  };
  for (const [typed, meant] of Object.entries(guesses)) {
    const { code, err } = await runFleet(typed.split(" "));
    const named = [...err.matchAll(/"fleet ([a-z]+(?: [a-z]+)?)/g)].map(([, path]) => path!);
    assert.deepEqual([code, named[0]], [2, meant], typed);
    for (const path of named) await assertExists(path);
  }
  for (const word of ["xyzzy", "constructor"]) {
    const { err } = await runFleet([word]);
    assert.equal(err, `error: unknown command '${word}': see "fleet --help"\n`);
  }
});

Deno.test("the second names of Docker's client work", async () => {
  const groups = ["config", "context", "image", "network", "node", "secret", "service", "volume"];
  const lines = [...groups, "stack"].flatMap((group) => [`${group} list`, `${group} remove`]);
  for (const line of [...lines, "stack up", "stack down"]) {
    assert.equal((await runFleet([...line.split(" "), "--help"])).code, 0, line);
  }
});

Deno.test("the help leaves out second names", async () => {
  for (const args of [[], ["service"], ["service", "ls"], ["policy", "set"]]) {
    const { out } = await runFleet([...args, "--help"]);
    assert.doesNotMatch(out, /^ +list |\|list|\|remove|--image-gc/m);
  }
});
