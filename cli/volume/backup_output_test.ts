import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { type Answer, FakeAgent, refusal } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import { answerMore } from "../testing/more_fixture.ts";
import { assertGolden } from "../testing/golden.ts";

const AT = "2026-11-20T03:00:05Z";
const SNAPSHOT = { ID: "4f2a91c0", Volume: "db_data", Node: "h2", Time: "2026-11-20T03:00:00.5Z" };
const OLD = {
  ...SNAPSHOT,
  Slots: ["db.1"],
  With: ["db_wal"],
  ID: "0c1d2e3f",
  Time: "2026-11-19T03:00:00Z",
  Bytes: 12_345_678,
};
const RESULT = { NodeID: "n1", At: AT, Snapshot: SNAPSHOT.ID, Bytes: 12_345_678 };
const DONE = {
  LastBackup: { ...RESULT, ID: "job-backup", Added: 345_678, PauseMs: 312 },
  LastRestore: { ...RESULT, ID: "job-restore", PauseMs: 2_100 },
  LastCheck: { ...RESULT, ID: "job-check" },
};
const FAILED = "the password of the repository at /mnt/nas is wrong";

/** Commands that run in order. The golden file contains their combined output. */
const CASES: readonly (readonly string[])[] = [
  ["repository"],
  ["repository", "-e", "AWS_ACCESS_KEY_ID", "s3:https://s3.example.com/backup"],
  ["repository", "-e", "B2_ACCOUNT_KEY", "b2:bucket:backup"],
  ["repository", "--password-file", "/work/pass", "/mnt/nas"],
  ["repository", "--password-file", "/work/none", "/mnt/nas"],
  ["repository", "--remove"],
  ["repository", "--new-password"],
  ["repository", "--new-password", "/mnt/nas"],
  ["backup", "db_data"],
  ["backup", "-d", "db_data"],
  ["backup", "broken", "none"],
  ["backup", "--cancel", "db_data"],
  ["snapshots"],
  ["snapshots", "-q", "db_data"],
  ["restore", "--yes", "db_data"],
  ["restore", "--yes", "--all"],
  ["backup", "shop_data", "shop_wal"],
  ["restore", "--yes", "shop_data"],
  ["restore", "--yes", "shop_data@2026-11-20T09:30:00.000Z"],
  ["restore", "--yes", "stuck"],
  ["restore"],
  ["restore", "--snapshot", "4f2a91c0", "db_data", "wiki"],
  ["check", "db_data"],
  ["check"],
  ["check", "--all"],
  ["check", "--daily-limit", "1g"],
  ["repair", "--forget"],
  ["update", "--backup", "0 3 * * *", "--keep-daily", "7", "db_data"],
  ["update", "--backup", "@daily", "wiki_data"],
  ["update", "--backup-every", "1m", "db_data"],
  ["update", "--backup-every", "6h", "--backup", "@daily", "db_data"],
];

const SHOP = ["shop_data", "shop_wal"];

function planFor(volumes: string) {
  if (!volumes.includes("shop_data")) {
    const [Name = "db_data"] = JSON.parse(volumes) as string[];
    const Parts = [{ Name, Snapshot: SNAPSHOT.ID, Time: SNAPSHOT.Time, Slots: [] }];
    return { Restores: [{ NodeID: "n1", Node: "h1", Parts, Warnings: [] }], Problems: [] };
  }
  const source = volumes.includes("@")
    ? { Time: "2026-11-20T09:30:00.000Z" }
    : { Snapshot: SNAPSHOT.ID, Time: SNAPSHOT.Time };
  const on = (slot: number) => ({
    NodeID: `n${slot}`,
    Node: `h${slot}`,
    Parts: SHOP.map((Name) => ({ Name, ...source, Slots: [`shop_db.${slot}`] })),
    Warnings: [],
  });
  return volumes.includes("@")
    ? { Restores: [{ ...on(1), Warnings: ["a warning of the plan"] }], Problems: [] }
    : { Restores: [on(1), on(2)], Problems: ["too few nodes for volume shop_data of shop_db.3"] };
}

const answer: Answer = (request) => {
  const { method, path } = request;
  const [, name, what] = /^\/fleet\/volumes\/([^/]+)(?:\/(.+))?$/.exec(path) ?? [];
  if (path === "/fleet/repository" && method === "GET") {
    return { URL: "s3:https://s3.example.com/backup", Variables: ["AWS_ACCESS_KEY_ID"] };
  }
  if (path === "/fleet/repository" && method === "POST") {
    const { Password } = request.body as { Password?: string };
    return Password
      ? { Created: false, Problems: ["h2: there is no backup repository at /mnt/nas on this node"] }
      : { Created: true, Password: "generated-password", Problems: [] };
  }
  if (path === "/fleet/repository/password") return { Password: "another-password", Problems: [] };
  if (path === "/fleet/repository/check" || path === "/fleet/repository/repair") {
    const Affected = [{ Of: "stack", Name: "shop", Count: 3, Backups: [SNAPSHOT.ID], Whole: OLD }];
    const Last = { Damage: { Files: [{ Flaw: "missing" }], Affected } };
    return method === "POST" ? { ID: "request" } : { Answer: { ID: "request" }, Last };
  }
  if (path === "/fleet/repository/snapshots") return [SNAPSHOT, OLD];
  if (path === "/fleet/repository/restore-plan") return planFor(request.query.volumes!);
  if (name === "shop_data" && what === "backup") return { ID: "job-backup", Names: SHOP };
  if (name === "shop_data" && what === undefined) {
    return { ...DONE, LastBackup: { ...DONE.LastBackup, Names: SHOP } };
  }
  if (name === "stuck" && what === undefined) {
    return { Job: { ID: "job-restore", Phase: "stop", Problem: "the disk is read-only" } };
  }
  if (name === "wiki_data" && what === undefined) return { BackupPlan: { Schedule: "@daily" } };
  if (name === "none") return refusal(404, "no node has data of volume none");
  if (name === "broken" && what === undefined) {
    return { LastBackup: { ...RESULT, ID: "job-backup", Problem: FAILED } };
  }
  if (what === undefined && name !== undefined) return DONE;
  if (what === "backup" || what === "restore" || what === "check") {
    return { ID: `job-${what}`, Snapshot: SNAPSHOT, Names: [name] };
  }
  if (name !== undefined || path.startsWith("/fleet/repository")) {
    return new Response(null, { status: 204 });
  }
  return answerMore(request);
};

Deno.test("the output of verbs for backups matches the golden file", async () => {
  await using agent = new FakeAgent(answer);
  const env = new FakeEnvironment({
    files: { "/work/pass": "a long password\n" },
    variables: { HOME: "/home/ann", FLEET_HOST: agent.host, AWS_ACCESS_KEY_ID: "key" },
  });
  let text = "";
  for (const args of CASES) {
    const [out, err, asked] = [env.out.text.length, env.err.text.length, agent.writes.length];
    const code = await runCli(["volume", ...args], env);
    const said = env.err.text.slice(err);
    text += `$ fleet volume ${args.join(" ")}\n${env.out.text.slice(out)}`;
    if (said !== "") text += `[stderr] ${said}`;
    for (const { method, path, body } of agent.writes.slice(asked)) {
      text += `[asks] ${method} ${path} ${body === undefined ? "" : JSON.stringify(body)}\n`;
    }
    text += code === 0 ? "\n" : `[exit ${code}]\n\n`;
  }
  assertGolden("volume_backups.txt", text);
});

Deno.test("a restore of all volumes from an empty repository is an error", async () => {
  await using agent = new FakeAgent(({ path }) =>
    path === "/fleet/repository/restore-plan" ? { Restores: [], Problems: [] } : undefined
  );
  const env = new FakeEnvironment({ variables: { HOME: "/home/ann", FLEET_HOST: agent.host } });
  assert.equal(await runCli(["volume", "restore", "--yes", "--all"], env), 1);
  assert.equal(env.err.text, "error: the repository has no backups of volumes\n");
});

Deno.test("Ctrl-C cancels a restore, so that it replaces no data later", async () => {
  let isCancelled = false;
  await using agent = new FakeAgent((request) => {
    if (request.path.endsWith("/cancel-job")) isCancelled = true;
    if (request.path !== "/fleet/volumes/db_data") return answer(request);
    if (isCancelled) return { LastRestore: { ID: "job-restore", Problem: "it was cancelled" } };
    env.interrupt();
    return { Job: { ID: "job-restore", Phase: "run" } };
  });
  const env = new FakeEnvironment({ variables: { HOME: "/home/ann", FLEET_HOST: agent.host } });
  assert.equal(await runCli(["volume", "restore", "--yes", "db_data"], env), 130);
  assert.match(env.err.text, /it was cancelled/);
});
