/** What all lists have in common: `--quiet`, and tables that fit a terminal. */
import assert from "node:assert/strict";
import { COMMANDS } from "./commands.ts";
import { fittedTable } from "./render/fitted_table.ts";
import { linesText } from "./render/lines.ts";
import { FakeAgent } from "./testing/fake_agent.ts";
import { type FakeEnvironmentOptions, runFleet } from "./testing/fake_environment.ts";
import { answerMore } from "./testing/more_fixture.ts";
import type { Entries } from "./verb.ts";

const ARGUMENTS: Readonly<Record<string, string>> = {
  "service ps": "web2",
  "stack history": "shop",
  "stack ps": "shop",
  "stack services": "shop",
  "volume snapshots": "db_data",
};
const SNAPSHOT = { ID: "4f2a91c0", Volume: "db_data", Node: "h2", Time: "2026-11-20T03:00:00Z" };
const ANSWERS: Readonly<Record<string, unknown>> = {
  "/fleet/repository/snapshots": [SNAPSHOT],
  "/fleet/repository/stacks": [],
  "/fleet/repos": [],
  "/fleet/channels": [],
};
const listingAgent = () => new FakeAgent((request) => ANSWERS[request.path] ?? answerMore(request));

const run = (line: string, { host }: FakeAgent, options: FakeEnvironmentOptions = {}) =>
  runFleet(line.split(" "), {
    host,
    files: { "compose.yaml": "{ name: shop, services: { web: { image: nginx } } }" },
    variables: { HOME: "/home/ann", NO_COLOR: "1" },
    ...options,
  });

const names = (entries: Entries): string[] =>
  Object.entries(entries).flatMap(([name, { load, verbs = {} }]) => [
    ...load ? [name] : [],
    ...names(verbs).map((verb) => `${name} ${verb}`),
  ]);

/** The command lines of all verbs that print a table, with their help. */
async function lists(): Promise<{ line: string; help: string }[]> {
  const found = [];
  for (const name of names(COMMANDS)) {
    const { out: help } = await runFleet([...name.split(" "), "--help"]);
    const isEndless = name === "compose stats";
    if (!/--format .* table/.test(help) || isEndless) continue;
    found.push({ line: `${name} ${ARGUMENTS[name] ?? ""}`.trim(), help });
  }
  return found;
}

Deno.test("--quiet of every list prints one name or id on each line", async () => {
  await using agent = listingAgent();
  const quiet = (await lists()).filter(({ help }) => help.includes("-q, --quiet"));
  assert.ok(quiet.length > 25, `${quiet.length} lists`);
  for (const { line } of quiet) {
    const { code, out, err } = await run(`${line} -q`, agent);
    assert.equal(code, 0, `${line}: ${err}`);
    assert.match(out, /^(\S+\n)*$/, line);
    assert.doesNotMatch(out, /undefined|null|\[object/, line);
  }
});

Deno.test("every table fits a terminal", async () => {
  await using agent = listingAgent();
  for (const { line } of await lists()) {
    for (const columns of [80, 120]) {
      const { out } = await run(line, agent, { isTTY: true, columns });
      // Sentences below a table may wrap.
      const rows = out.split("\n").filter((row) => !row.endsWith("."));
      assert.deepEqual(rows.filter((row) => [...row].length > columns), [], line);
    }
  }
});

Deno.test("node ls marks this node on a terminal of any width, and at its id in a pipe", async () => {
  await using agent = listingAgent();
  for (const columns of [80, 200]) {
    const { out } = await run("node ls", agent, { isTTY: true, columns });
    assert.equal(out.match(/ \* /g)?.length, 1, out);
  }
  assert.match((await run("node ls", agent)).out, /^\w{25} \* /m);
});

Deno.test("states have colours on a terminal, unless NO_COLOR is set", async () => {
  await using agent = listingAgent();
  const hasColour = async (options: FakeEnvironmentOptions) =>
    (await run("node ls", agent, options)).out.includes("\x1b[32mReady\x1b[0m");
  assert.equal(await hasColour({ isTTY: true, variables: {} }), true);
  assert.equal(await hasColour({ isTTY: true }), false);
  assert.equal(await hasColour({ variables: {} }), false);
});

Deno.test("a narrow table keeps names and states whole, and says what it leaves out", () => {
  const image = "ghcr.io/immich-app/immich-machine-learning:v1.120.2";
  const rows = [
    ["NAME", "IMAGE", "NODE", "STATE", "PORTS", "REASON"],
    ["photos_machine-learning.1", image, "attic", "Running 5 minutes ago", "*:80->80/tcp", ""],
    ["photos_db.1", "postgres:17", "", "Pending About an hour ago", "", "its data is on cellar"],
  ];
  const screen = (width: number) =>
    linesText(fittedTable({ rows, minor: ["IMAGE"] }, width), false);
  assert.equal(
    screen(80),
    `NAME                       NODE   STATE           PORTS
photos_machine-learning.1  attic  Running 5m ago  *:80->80/tcp
photos_db.1                       Pending 1h ago
  reason: its data is on cellar
(No room for IMAGE: add "| cat" to see all.)
`,
  );
  assert.match(screen(100), /ghcr\.io\S+…\S+:v1\.120\.2 {2}attic/);
});

Deno.test("sentences in the last column continue in that column", () => {
  const sentence = `version 1 was deployed by root, changing ${"shop_web,".repeat(9)}`;
  const rows = [["TIME", "APP", "WHAT HAPPENED"], ["2026-11-20 12:00:00", "shop", sentence]];
  assert.equal(
    linesText(fittedTable({ rows }, 80), false),
    `TIME                 APP   WHAT HAPPENED
2026-11-20 12:00:00  shop  version 1 was deployed by root, changing
                           shop_web,shop_web,shop_web,shop_web,shop_web,shop_web
                           ,shop_web,shop_web,shop_web,
`,
  );
});
