import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { FakeEnvironment, runFleet } from "../testing/fake_environment.ts";

const fleet = (agent: FakeAgent, line: string) => runFleet(["-H", agent.host, ...line.split(" ")]);

Deno.test("a list of files has one row a file, and says how many it leaves out", async () => {
  const Time = "2026-01-02T03:04:05.123456789Z";
  await using agent = new FakeAgent(() => ({
    Backup: { ID: "4f2a91c0", Time },
    Entry: { Name: "data", Type: "folder", Path: "./data" },
    Entries: [{ Name: "a\nb", Path: "./data/a\nb", Type: "file", Size: 3, Time }],
    Total: 5,
  }));
  const { out, err } = await fleet(agent, "stack backups --files shop ./data");
  assert.match(out, /^PATH.*\n\.\/data\/a.+b +file +3B +2026-01-02 03:04:05 .*\n$/);
  assert.match(err, /4 more are not shown/);
  const json = await fleet(agent, "stack backups --files shop ./data --format json");
  assert.equal(JSON.parse(json.out).Path, "./data/a\nb");
});

Deno.test("--to without --path starts no whole restore", async () => {
  await using agent = new FakeAgent(() => undefined);
  assert.match((await fleet(agent, "stack restore shop --yes --to out")).err, /--to needs --path/);
});

Deno.test("--to puts no database beside the log of another one", async () => {
  const Entry = { Name: "app.db", Type: "file", Path: "./data/app.db" };
  const Backup = { ID: "4f2a91c0", Time: "2026-01-02T03:04:05Z" };
  await using agent = new FakeAgent(() => ({ Backup, Entry, Entries: [Entry], Total: 1 }));
  const words = "stack restore shop --dry-run --path ./data/app.db --to /out".split(" ");
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host } });
  env.exists = (path) => Promise.resolve(path === "/out/app.db-wal");
  await runCli(words, env);
  assert.match(env.err.text, /\/out\/app.db-wal exists/);
});

/** An agent whose backup has these files, and which restores any of them. */
function agentWith(paths: readonly string[], below: Record<string, string[]> = {}): FakeAgent {
  const Backup = { ID: "4f2a91c0", Time: "2026-01-02T03:04:05Z" };
  return new FakeAgent(({ method, query, body }) => {
    if (method === "POST") return { ...body as object, Node: "h1", Added: 1 };
    const Path = query["path"] ?? "";
    if (!paths.includes(Path)) return refusal(404, `no backup of shop has ${Path}`);
    const Entry = { Name: Path.split("/").at(-1), Type: "file", Path };
    return { Backup, Entry, Entries: [Entry], Total: 1, MountedBelow: below[Path] };
  });
}

const restoredBy = (agent: FakeAgent): string[] =>
  agent.writes.map(({ body }) => (body as { Path: string }).Path);

/** Runs a command in `data/invoices` of the project `name`. */
async function inSubfolder(agent: FakeAgent, name: string, line: string): Promise<FakeEnvironment> {
  const files = { "/app/compose.yaml": `name: ${name}\nservices: {web: {image: x}}` };
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host }, files });
  env.cwd = () => "/app/data/invoices";
  await runCli(line.split(" "), env);
  return env;
}

Deno.test("in a subfolder of the project, a relative path means the file that the shell means", async () => {
  const saved = ["./a.pdf", "./data/a.pdf", "./data/invoices/a.pdf", "uploads/b", "web:/b"];
  for (
    const [project, given, expected] of [
      ["shop", "a.pdf", "./data/invoices/a.pdf"],
      ["shop", "./a.pdf", "./data/invoices/a.pdf"],
      ["shop", "../a.pdf", "./data/a.pdf"],
      // The paths that a list prints work in every folder.
      ["shop", "./data/a.pdf", "./data/a.pdf"],
      ["shop", "uploads/b", "uploads/b"],
      ["shop", "web:/b", "web:/b"],
      ["blog", "./a.pdf", "./a.pdf"],
    ] as const
  ) {
    await using agent = agentWith(saved);
    await inSubfolder(agent, project, `stack restore shop --yes --path ${given}`);
    assert.deepEqual(restoredBy(agent), [expected]);
    const { out } = await inSubfolder(agent, project, `stack backups --files -q shop ${given}`);
    assert.equal(out.text, `${expected}\n`);
  }
  await using agent = agentWith(saved);
  const { err } = await inSubfolder(agent, "shop", "stack restore shop --yes --path c.pdf");
  assert.match(err.text, /no backup of shop has \.\/data\/invoices\/c\.pdf/);
});

Deno.test("in a project's folder, files need no app's name, but a whole restore does", async () => {
  await using agent = agentWith(["", "./a.pdf", "./data/invoices", "./data/invoices/b"]);
  await inSubfolder(agent, "shop", "stack restore --yes --path b");
  assert.deepEqual(agent.writes.map(({ path }) => path), ["/fleet/stacks/shop/restore-path"]);
  for (
    const [given, path] of [["", ""], [" shop", ""], [" b", "./data/invoices/b"], [
      " ./a.pdf",
      "./a.pdf",
    ], [" *.pdf", "./data/invoices"]]
  ) {
    await inSubfolder(agent, "shop", `stack backups --files${given}`);
    const last = agent.requests.at(-1)!;
    assert.deepEqual([last.path, last.query["path"]], ["/fleet/stacks/shop/backup-files", path]);
  }
  assert.match((await inSubfolder(agent, "shop", "stack restore --yes")).err.text, /name the app/);
  assert.match((await fleet(agent, "stack backups --files ./a.pdf")).err, /name the app/);
});

Deno.test("a list shows people each version of a file, and programs the newest", async () => {
  const Time = "2026-01-02T03:04:05Z";
  const file = (Name: string, Size: number) => ({ Name, Path: `./${Name}`, Type: "file", Size });
  const old = { Backup: "9b07d3e1", BackupTime: Time };
  await using agent = new FakeAgent(() => ({
    Backup: { ID: "4f2a91c0", Time },
    Entry: { Name: "shop", Type: "folder", Path: "." },
    Entries: [file("a", 3)],
    Total: 1,
    Older: { Files: [{ ...file("gone", 1), ...old }, { ...file("a", 2), ...old }], IsCut: true },
  }));
  const { out, err } = await fleet(agent, "stack backups --files shop ./*");
  assert.match(out, /\n\.\/a +3B +4f2a91c0 .*\n\.\/a +2B +9b07d3e1 .*\n\.\/gone +1B +9b07d3e1 /);
  assert.match(err, /may have more[^]*restore shop --backup BACKUP --path PATH/);
  assert.equal((await fleet(agent, "stack backups --files -q shop ./*")).out, "./a\n./gone\n");
});

Deno.test("each --path is restored, and none if the backups lack one", async () => {
  await using agent = agentWith(["./a", "./b"]);
  assert.equal((await fleet(agent, "stack restore shop --yes --path ./a --path ./c")).code, 1);
  assert.deepEqual(restoredBy(agent), []);
  await fleet(agent, "stack restore shop --yes --path ./a --path ./b");
  assert.deepEqual(restoredBy(agent), ["./a", "./b"]);
});

Deno.test("a container's folder comes back with the mounts below it, each once", async () => {
  await using agent = agentWith(["/www", "shop_up", "./logs"], { "/www": ["shop_up", "./logs"] });
  await fleet(agent, "stack restore shop --yes --path /www --path ./logs");
  assert.deepEqual(restoredBy(agent), ["/www", "shop_up", "./logs"]);
  const { err } = await fleet(agent, "stack backups --files shop /www");
  assert.match(err, /Mounted below it, and not listed here: shop_up, \.\/logs\n/);
});

Deno.test("a failure that all apps share is printed once", async () => {
  await using agent = new FakeAgent(({ method }) =>
    method === "POST" ? refusal(409, "the cluster has no backup repository") : []
  );
  const { err, code } = await fleet(agent, "stack backup shop blog");
  assert.equal(err, "Error response from daemon: the cluster has no backup repository\n");
  assert.equal(code, 1);
});

Deno.test("a restore of a pattern does not claim that the backups lack its files", async () => {
  await using agent = agentWith(["./a.pdf", "./b*"]);
  const { err } = await fleet(agent, "stack restore shop --yes --path ./*.pdf");
  assert.match(err, /--path takes no pattern/);
  await fleet(agent, "stack restore shop --yes --path ./b*");
  assert.deepEqual(restoredBy(agent), ["./b*"]);
});

Deno.test("a mistyped app is not said to have the common schedule", async () => {
  const status = { Name: "shp", Data: [], IsCommon: true, Plan: { Schedule: "@daily" } };
  await using agent = new FakeAgent(({ path }) => path.endsWith("/backups") ? [] : status);
  const { err } = await fleet(agent, "stack backups shp");
  assert.equal(err, "shp has no backups, and no data to back up: see fleet stack ls\n");
});
