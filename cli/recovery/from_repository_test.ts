import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";

const URL = "s3:https://s3.example.com/backup";
const Facts = { CreatedAt: "2026-11-20T03:00:00Z", AdvertiseAddr: "10.0.0.1:2377", Autolock: true };
const EMPTY = { Restores: [], Stacks: [], Notes: [], Running: [], Waiting: [], Lost: [] };

/** Runs `fleet restore`, and returns the exit code, the output and the paths of the writes. */
async function restore(answers: Record<string, unknown>, ...flags: string[]) {
  const all: Record<string, unknown> = {
    "/_ping": {},
    "/info": { Swarm: { LocalNodeState: "inactive" } },
    "/nodes": [],
    "/fleet/repository/state": { Snapshot: { ID: "4f2a91c0", Node: "h1" }, Facts, Warnings: [] },
    "/fleet/repository/recover": { Removed: ["h2"], Address: "10.0.0.9", Warnings: [] },
    "/fleet/repository/recovery": EMPTY,
    "/fleet/repository/projects": [],
    "/fleet/status": { Apps: [] },
    ...answers,
  };
  await using agent = new FakeAgent(({ path }) => {
    const answer = all[path];
    return typeof answer === "function" ? answer() : answer;
  });
  const env = new FakeEnvironment({
    variables: { FLEET_HOST: agent.host, AWS_ACCESS_KEY_ID: "key" },
    files: { "/pass": "a long password\n" },
  });
  const words = ["restore", "--password-file", "/pass", "-e", "AWS_ACCESS_KEY_ID", ...flags, URL];
  const code = await runCli(words, env);
  return { code, text: env.out.text + env.err.text, writes: agent.writes };
}

Deno.test("a recovery asks first, and a dry run changes nothing", async () => {
  for (const [flags, expected] of [[[], 2], [["--dry-run"], 0]] as const) {
    const { code, writes } = await restore({}, ...flags);
    assert.deepEqual([code, writes.map(({ path }) => path)], [expected, [
      "/fleet/repository/state",
    ]]);
  }
});

Deno.test("a recovery restores the state that it has shown, and names what is left", async () => {
  const plan = { ...EMPTY, Waiting: ["service a needs b"], Lost: ["volume c has no backup"] };
  const { code, text, writes } = await restore({ "/fleet/repository/recovery": plan }, "--yes");
  assert.equal(code, 1);
  const Env = { AWS_ACCESS_KEY_ID: "key" };
  assert.deepEqual(writes[1]!.body, {
    URL,
    Env,
    Password: "a long password",
    Snapshot: "4f2a91c0",
  });
  assert.match(text, /lost nodes: h2\n.*now 10\.0\.0\.9.*\n.*fleet unlock-key/);
  assert.match(
    text,
    /backups:\n {2}volume c has no backup\n\n.*machines:\n {2}service a needs b\n/,
  );
  assert.match(text, /then run: fleet restore s3:https:/);
});

Deno.test("a recovery replaces no running cluster", async () => {
  const active = { "/info": { Swarm: { LocalNodeState: "active" } } };
  for (const [repository, expected] of [[{ URL }, 0], [{}, 1]] as const) {
    const { code, text, writes } = await restore(
      { ...active, "/fleet/repository": repository },
      "-y",
    );
    assert.deepEqual([code, writes.map(({ path }) => path)], [
      expected,
      expected ? [] : ["/fleet/repository/projects"],
    ]);
    assert.match(text, /run "fleet leave --force" first/);
  }
});

Deno.test("a recovery fails while a project's files are not written", async () => {
  const projects = [{ Stack: "shop", Note: "the disk is full", HasFailed: true }];
  const { code, text } = await restore({ "/fleet/repository/projects": projects }, "--yes");
  assert.equal(code, 1);
  assert.match(text, /To try again: fleet restore [^]*shop: the disk is full/);
});

Deno.test("a dry run names each app with the date of its backup", async () => {
  const Apps = [
    {
      Name: "photos",
      Backups: [{ ID: "1a2b3c4d", Time: "2026-11-19T03:00:00Z" }],
      Unsaved: ["media"],
    },
    { Name: "web", Backups: [], Unsaved: [] },
  ];
  const Preview = { Apps, Notes: ["photos gets its last good backup"], Emptied: [] };
  const state = { Snapshot: { ID: "4f2a91c0", Node: "h1" }, Facts, Warnings: [], Preview };
  const { text } = await restore({ "/fleet/repository/state": state }, "--dry-run");
  assert.match(
    text,
    / {2}photos {2}backup 1a2b3c4d of 2026-11-19 .*; no backup of media\n {2}web {5}has no data/,
  );
  assert.match(text, /warning: photos gets its last good backup/);
});

Deno.test("a recovery says that all data is back only if it is", async () => {
  assert.match((await restore({}, "--yes")).text, /All data is back/);
  const plan = { ...EMPTY, Notes: ["photos gets its last good backup"] };
  const { code, text } = await restore({ "/fleet/repository/recovery": plan }, "--yes");
  assert.equal(code, 0);
  assert.match(text, /Not as it was last:\n {2}photos gets its last good backup\n\nThe other data/);
  assert.doesNotMatch(text, /All data/);
});

Deno.test("a recovery waits for the apps, and fails if one of them does not serve", async () => {
  const states = ["down", "starting", "starting"];
  const late = () => ({ Apps: [{ Name: "shop", State: states.shift() ?? "running" }] });
  const good = await restore({ "/fleet/status": late }, "--yes");
  assert.deepEqual([good.code, states], [0, []]);
  assert.match(good.text, /All data is back, and the apps run/);

  const Problems = [{ Subject: "blog_web", Cause: "its image cannot be pulled" }];
  const Next = { Aim: "To see why", Command: "fleet diagnose blog_web" };
  const Apps = [{ Name: "blog", State: "down", Problems, Next }, { Name: "old", State: "stopped" }];
  const bad = await restore({ "/fleet/status": { Apps } }, "--yes");
  assert.equal(bad.code, 3);
  assert.match(
    bad.text,
    /blog is down\n {2}blog_web: its image cannot be pulled\n {2}To see why: /,
  );
  assert.doesNotMatch(bad.text, /the apps run|old is/);
});
