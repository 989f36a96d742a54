import assert from "node:assert/strict";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { type FakeEnvironmentOptions, runFleet } from "../testing/fake_environment.ts";

const At = "2026-11-20T12:00:00Z";
const SHOP: AppStatus = {
  Name: "shop",
  Kind: "stack",
  State: "running",
  Machines: ["h1"],
  Home: { Kind: "at-home", Machine: "h1" },
  Address: "https://shop.example.com",
  Backup: { Kind: "whole", At: "2026-11-20T03:00:00Z" },
  Standby: { State: "off" },
  HasUnprotectedData: false,
  IfMachineDies: [{ Machine: "h1", Kind: "stays-down", Obstacle: { Kind: "no-copy" } }],
  Crowded: [],
};
const STATUS: ClusterStatus = {
  At,
  HasLeader: true,
  IsSettling: false,
  Machines: ["h1", "h2", "h3"].map((Name) => ({ Name, IsManager: true, State: "ready" })),
  Apps: [SHOP],
  TakenDown: ["old"],
};

async function status(answer: ClusterStatus, args: string[] = [], more?: FakeEnvironmentOptions) {
  await using agent = new FakeAgent(() => Response.json(answer));
  return await runFleet(["status", ...args], { ...more, host: agent.host });
}

Deno.test("status has a row for each app, its outlook, and the command that helps", async () => {
  assert.equal(
    (await status({ ...STATUS, JustTakenDown: ["old"] })).out,
    `3 machines: h1, h2, h3

APP   STATE    MACHINE    BACKUP   ADDRESS
shop  running  h1 (home)  9 h ago  https://shop.example.com
  if h1 dies: stays down; last backup 9 h ago

Taken down: old
To keep an app ready on another machine: fleet stack standby shop
`,
  );
  assert.deepEqual(JSON.parse((await status(STATUS, ["--json"])).out), STATUS);
});

Deno.test("status advises no standby for a clone", async () => {
  const Clone = { Of: "live", At, IsOpen: false };
  const { out } = await status({ ...STATUS, Apps: [{ ...SHOP, Clone }] });
  assert.doesNotMatch(out, /fleet stack standby/);
});

Deno.test("the JSON says why a standby is prevented", async () => {
  const Standby = { State: "prevented", Reasons: [{ Kind: "old-node", Node: "h2" }] } as const;
  const { out } = await status({ ...STATUS, Apps: [{ ...SHOP, Standby }] }, ["--json"]);
  assert.deepEqual(JSON.parse(out).Apps[0].Standby.Reasons, [{
    Kind: "old-node",
    Node: "h2",
    Sentence: "h2 has another version of fleet",
    WayOut: "fleet upgrade --all",
  }]);
});

Deno.test("neither a pipe nor a terminal gets a line about the only machine", async () => {
  const IfMachineDies = [
    { Machine: "h1", Kind: "stays-down", Obstacle: { Kind: "only-machine" } },
  ] as const;
  const answer = { ...STATUS, Apps: [{ ...SHOP, IfMachineDies }] };
  assert.doesNotMatch((await status(answer)).out, /if h1 dies/);
  assert.doesNotMatch((await status(answer, [], { isTTY: true })).out, /if h1 dies/);
});

Deno.test("no line is wider than 80 columns, whatever the names are", async () => {
  const long = (word: string) => `${word}-`.repeat(20) + "end";
  const Machine = long("machine");
  const app: AppStatus = {
    ...SHOP,
    Name: long("app"),
    State: "partly-stopped",
    Trouble: { Service: long("service"), Reason: "no suitable node ".repeat(30) },
    Machines: [Machine],
    Address: `https://${long("host")}`,
    Backup: { Kind: "whole", At: "2026-01-01T00:00:00Z", HasFailedSince: true },
    IfMachineDies: [{ Machine, Kind: "keeps-running", On: [Machine, Machine] }],
  };
  const Machines = [{ Name: Machine, IsManager: true, State: "down" as const }];
  const { out } = await status({ ...STATUS, HasLeader: false, Machines, Apps: [app, SHOP] });
  assert.deepEqual(out.split("\n").filter((line) => [...line].length > 80), []);
  assert.match(out, /no leader, so nothing can move/);
});

Deno.test("a long name costs no other app its address", async () => {
  const Apps = [{ ...SHOP, Name: "paperless-of-the-whole-family" }, SHOP];
  const { out } = await status({ ...STATUS, Apps });
  assert.match(out, /^paperless-of-the-whole-family\n +running .* https:/m);
  assert.match(out, /^shop +running .* https:/m);
});

Deno.test("only a terminal gets colours, and a node's text controls none", async () => {
  const Trouble = { Service: "db", Reason: "\x1b[2Jgone" };
  const answer = { ...STATUS, Apps: [{ ...SHOP, Trouble }] };
  const { out } = await status(answer, [], { isTTY: true });
  assert(out.includes("\x1b[32mrunning\x1b[0m") && !out.includes("\x1b[2J"));
  for (const options of [{}, { isTTY: true, variables: { NO_COLOR: "1" } }]) {
    assert(!(await status(answer, [], options)).out.includes("\x1b"));
  }
});

Deno.test("an app that does not run is refused by its name", async () => {
  assert.match((await status(STATUS, ["shpo"])).err, /no such app: shpo.*shop/);
  assert.match((await status(STATUS, ["old"])).err, /old is taken down/);
});

Deno.test("a worker names its own apps and its managers", async () => {
  const Swarm = { LocalNodeState: "active", RemoteManagers: [{ Addr: "192.0.2.1:2377" }] };
  await using agent = new FakeAgent(({ path }) => {
    if (path === "/info") return Response.json({ Name: "h3", Swarm });
    if (path === "/fleet/status") return refusal(503, "This node is not a swarm manager.");
    return Response.json([{ Labels: { "com.docker.stack.namespace": "blog" } }, {}]);
  });
  const { code, err } = await runFleet(["status"], { host: agent.host });
  assert.notEqual(code, 0);
  assert.match(err, /h3 is a worker and runs blog: .* on a manager, at 192.0.2.1/);
});

Deno.test("a worker that is left alone says what it has stopped, why, and what starts it", async () => {
  const Swarm = { LocalNodeState: "active", RemoteManagers: [{ Addr: "192.0.2.1:2377" }] };
  const Waiting = ["shop_db.1", "wiki_db.1"].map((Name) => ({ Name, Reason: "it was cut off" }));
  await using agent = new FakeAgent(({ path }) => {
    if (path === "/info") return Response.json({ Name: "h3", Swarm });
    if (path === "/fleet/status") return refusal(503, "This node is not a swarm manager.");
    return Response.json(path === "/fleet/self/health" ? { Waiting } : []);
  });
  const { err } = await runFleet(["status"], { host: agent.host });
  assert.match(err, /runs no app.*\n.*Not running: shop_db.1, wiki_db.1; it was cut off\n/);
  assert.match(err, /If they stay off, type on a manager: fleet recover/);
});
