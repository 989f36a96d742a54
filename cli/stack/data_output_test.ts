import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import { assertGolden } from "../testing/golden.ts";
import { answerMore } from "../testing/more_fixture.ts";

const BACKUP = {
  ...{ ID: "4f2a91c0", Stack: "shop", Time: "2026-11-20T03:00:00Z", Version: 3 },
  ...{ Names: ["shop_db", "shop_files"], Nodes: ["h1", "h2"] },
};
const DONE = { ID: "job", Backup: BACKUP.ID, Names: BACKUP.Names, Bytes: 12_345_678, PauseMs: 912 };
const STATUS = {
  Name: "shop",
  Data: [{ Name: "shop_db", Excluded: false }, { Name: "shop_media", Excluded: true }],
  Plan: { Schedule: "0 3 * * *", Keep: { Daily: 7 } },
  IsCommon: true,
  LastBackup: { ...DONE, StackVersion: 3, LeftOut: ["shop_media"], Elsewhere: ["/mnt/nas/a"] },
  LastRestore: DONE,
};
const PLAN = { Lines: ["volume shop_db: …"], Warnings: ["volume shop_logs stays"], Problems: [] };
const RESTORE = { ...PLAN, Backup: BACKUP, ID: "job" };
const ANSWERS: Readonly<Record<string, unknown>> = {
  "shop/data": STATUS,
  "shop/backups": [BACKUP],
  "shop/backup": { ID: "job" },
  "shop/restore": RESTORE,
  "shop/move": { ...PLAN, Moves: [{ ID: "move", Names: ["shop_db"] }] },
  "/fleet/repository": { CommonPlan: { Schedule: "@daily" } },
  "blog/data": { ...STATUS, Name: "blog", Plan: { Schedule: "@daily" }, IsCommon: false },
  "wiki/data": { Job: { ID: "job", Phase: "stop", Problem: "h2: the disk is full" } },
  "wiki/restore": RESTORE,
  "site/data": { ...STATUS, LastRestore: { ...DONE, Unrestored: ["/srv/site/conf"] } },
  "site/restore": RESTORE,
  "wiki/move": { ...PLAN, Problems: ["volume wiki_db cannot move: node h2 is down"], Moves: [] },
};
const CASES: readonly string[] = [
  ...["backup", "backup --all shop", "backup --all --exclude media", "backup --cancel shop"],
  ...["backup --exclude media shop", "backup --schedule @daily --keep-daily 7 shop"],
  ...["backup --all --schedule @daily", "backups shop", "restore --dry-run shop", "restore shop"],
  "backup --schedule @daily blog",
  ...["restore --yes --backup 4f2a shop", "restore --yes wiki", "restore --cancel shop"],
  "restore --yes site",
  ...["move shop", "move shop h1", "move -d --yes shop h1", "move wiki h1", "move --cancel shop"],
];

Deno.test("the output about a stack's data matches the golden file", async () => {
  await using agent = new FakeAgent((request) =>
    ANSWERS[request.path.replace("/fleet/stacks/", "")] ??
      (request.method === "POST" ? {} : answerMore(request))
  );
  let text = "";
  for (const line of CASES) {
    const env = new FakeEnvironment({ variables: { HOME: "/home/ann", FLEET_HOST: agent.host } });
    const asked = agent.writes.length;
    const code = await runCli(["stack", ...line.split(" ")], env);
    text += `$ fleet stack ${line}\n${env.out.text}${env.err.text && `[stderr] ${env.err.text}`}`;
    for (const { method, path, body } of agent.writes.slice(asked)) {
      text += `[asks] ${method} ${path} ${JSON.stringify(body ?? {})}\n`;
    }
    text += code === 0 ? "\n" : `[exit ${code}]\n\n`;
  }
  assertGolden("stack_data.txt", text);
});

Deno.test("one command brings the stacks home, and names those that stay away", async () => {
  const app = (Name: string, Machine: string, Kind = "away") => (
    { Name, Kind: "stack", Home: { Kind, Machine } }
  );
  const Machines = [["h1", "down"], ["h1", "ready"], ["h2", "down"]]
    .map(([Name, State]) => ({ Name, State }));
  const Apps = [app("blog", "h2"), app("notes", "h1", "at-home"), app("wiki", "h1")];
  const answers: Readonly<Record<string, unknown>> = {
    ...ANSWERS,
    "/fleet/status": { Machines, Apps: [...Apps, app("shop", "h1")] },
  };
  await using agent = new FakeAgent((request) =>
    answers[request.path.replace("/fleet/stacks/", "")] ?? answerMore(request)
  );
  const home = async (...args: string[]) => {
    const env = new FakeEnvironment({ variables: { HOME: "/home/ann", FLEET_HOST: agent.host } });
    const code = await runCli(["stack", "home", ...args], env);
    return `${env.out.text}${env.err.text}exit ${code}`;
  };
  const moves = () =>
    agent.writes.filter(({ body }) => (body as { DryRun?: boolean })?.DryRun === false)
      .map(({ path, body }) => `${path} ${(body as { Node: string }).Node}`);
  assert.equal(await home("notes"), "notes is at home on h1\nexit 0");
  assert.match(await home("nope"), /there is no stack nope.*exit 1/s);
  assert.match(await home("--dry-run", "shop"), /shop would return to h1.*exit 0/s);
  assert.deepEqual(moves(), []);
  assert.match(
    await home("--yes"),
    /blog stays away, because its home h2 is down.*wiki_db cannot move.*exit 1/s,
  );
  assert.deepEqual(moves(), ["/fleet/stacks/shop/move h1"]);
});

Deno.test("a backup of all stacks takes those with data, also if they are down", async () => {
  const answers: Readonly<Record<string, unknown>> = {
    ...ANSWERS,
    "/services": [{ Spec: { Labels: { "com.docker.stack.namespace": "shop" } } }],
    "/fleet/stacks": ["shop", "notes", "site"].map((Name) => ({ Name })),
    "notes/data": { ...STATUS, Name: "notes" },
    "site/data": { Name: "site", Data: [] },
    "notes/backup": { ID: "job" },
  };
  await using agent = new FakeAgent((request) =>
    answers[request.path.replace("/fleet/stacks/", "")] ?? answerMore(request)
  );
  const env = new FakeEnvironment({ variables: { HOME: "/home/ann", FLEET_HOST: agent.host } });
  assert.equal(await runCli(["stack", "backup", "--all", "-d"], env), 0);
  assert.equal(env.out.text, "notes\nshop\n");
  assert.equal(env.err.text, "");
});
