/** A lost project's folder comes back from what the cluster has, on real files. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { readProject } from "@/src/core/stack/load/pasted_project.ts";
import { isEdited } from "@/src/features/stacks/project_files/adapters/read_content.ts";
import { ProjectFolders } from "@/src/features/backups/restore/adapters/write_project.ts";
import { returnProject } from "@/src/features/backups/restore/write_project.calls.ts";
import { isTrusted, restoredFolder } from "@/src/features/backups/restore/core/project_trust.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { editedOriginals, lacksOf } from "@/src/features/backups/save/leader/backup_lacks.ts";
import type { JobRun } from "@/src/features/backups/jobs/job_run.leader.ts";
import { BACKUP_CALLS } from "@/src/features/backups/repository/model/backup_calls.ts";
import type { StackState } from "@/src/features/backups/records/model/stack_backup.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import { isMountable } from "@/src/model/project_files/originals.ts";
import { needing } from "../../support/needs.ts";
import { type Files, STACK, World } from "./world.ts";
import { planProject } from "@/src/features/backups/restore/core/project_plan.ts";
import { FILE_CALLS } from "@/src/features/stacks/project_files/model/file_calls.ts";

/** The files in the spare folder belong to root. */
const asRoot = needing("root");
const { signal } = new AbortController();
const app = (settings: string, rest = ""): string =>
  `# Mine\nservices:\n  app: {image: "postgres:17", ${settings}}\n${rest}`;
const SHOP = {
  "compose.yaml": app(
    'environment: ["A=$A"], env_file: app.env, volumes: ["./conf:/conf:ro"], secrets: [key], configs: [site]',
    "secrets: {key: {file: secrets/key}}\nconfigs: {site: {file: site.ini}}\n",
  ),
  ".env": '# Prices\n\nexport A="it\'s \\$5" # net\n',
  "app.env": "B=2\n",
  "conf/sites/a.conf": "long\n".repeat(120_000),
  "secrets/key": "hush",
  "site.ini": "[site]",
};

async function deployed(files: Files = SHOP, line = "up", as = "root"): Promise<World> {
  const world = new World();
  world.write(files);
  await world.fleet(line, { as });
  return world;
}

const lose = ({ root }: World, path = "shop") =>
  Deno.removeSync(`${root}/${path}`, { recursive: true });
const text = ({ root }: World, name: string) => Deno.readTextFileSync(`${root}/shop/${name}`);
const spare = ({ root }: World, version = 1) => `${root}/spare/shop.${version}${root}`;

async function restore(world: World, state?: StackState): Promise<string> {
  return (await returned(world, state)).note ?? "";
}

function returned(world: World, state: StackState = stateOf(world.store, "shop")) {
  const folders = new ProjectFolders(
    `${world.root}/spare`,
    async (path) => path.startsWith(world.root),
  );
  const ask = async (_: string, path: string) =>
    resultLines(() =>
      folders.receive(
        decodeArgs(BACKUP_CALLS["project-write"], new URL(`http://h1/${path}`).searchParams),
      )
    );
  const wish = { stack: "shop", state, managerId: "node1", isRecovery: true };
  return returnProject(
    { link: { ask, clock: realClock }, signal },
    state.Version,
    async (version) => planProject(world.store, wish, (await readProject("shop", version)).file),
  );
}

/** Makes the versions those of 0.3.0 or 0.4.0. */
const makeOld = (world: World, Author: string, Output = "") =>
  world.change((tx) => {
    for (const version of [...tx.all("version")]) {
      const { Origin: _, ...Folder } = version.Folder!;
      tx.update("version", { ...version, Folder, Author, Output });
    }
  });

const PROJECTS: Record<string, readonly [Files, string?]> = {
  "every kind of file": [SHOP],
  "an override": [{
    "docker-compose.yml": app(""),
    "docker-compose.override.yml": app("user: '5'"),
  }],
  "other names": [
    { "a.yml": app("", "name: other"), "b.yml": app("user: '5'") },
    "up -p shop -f a.yml -f b.yml",
  ],
  "an override in a folder": [{
    "compose.yaml": app("env_file: .env"),
    "prod/compose.yaml": app("user: '5'"),
    ".env": "COMPOSE_FILE=compose.yaml:prod/compose.yaml",
  }],
  "an override of the same name from elsewhere": [
    { "compose.yaml": app("hostname: a"), "../prod/compose.yaml": app("user: '5'") },
    "up -f compose.yaml -f ../prod/compose.yaml",
  ],
  "a profile": [{ "compose.yaml": app("profiles: [x]") }, "up --profile x"],
  "its variables as env_file": [{
    "compose.yaml": app("env_file: .env"),
    ".env": "A=1\nB='a b'\n",
  }],
  "a secret from a variable": [{
    "compose.yaml": app("secrets: [key]", "secrets: {key: {environment: KEY}}"),
    ".env": "KEY=hush",
  }],
  "an included file": [{
    "compose.yaml": "include: [more/app.yaml]\n",
    "more/app.yaml": app("volumes: ['./a:/a:ro']"),
    "more/a": "a",
  }],
  "a mount of itself": [{
    "docker-compose.yml": app("volumes: ['.:/app:ro']"),
    "index.html": "hi",
  }],
  "a merged text": [{
    "compose.yaml": app("env_file: ../all.env, volumes: ['./a:/a:ro']"),
    "../all.env": "A=1",
    "a": "a",
  }],
};

for (const [name, [files, line]] of Object.entries(PROJECTS)) {
  Deno.test(`a project with ${name} comes back, and fleet up changes nothing`, async () => {
    for (const isOld of [false, true]) {
      await using world = await deployed(files, line);
      if (isOld) makeOld(world, "root (uid 0)");
      assert.equal(await restore(world).then(() => existsSync(`${world.root}/spare`)), false);
      assert.equal(existsSync(`${world.root}/shop/compose.yaml`), "compose.yaml" in files);
      const before = world.state().slice(0, 4);
      lose(world);
      assert.match(await restore(world), /are back in \S+shop on h1, for fleet up/);
      await world.fleet("up");
      assert.deepEqual(world.state().slice(0, 4), before);
      assert.equal(await restore(world), "");
    }
  });
}

Deno.test("a restore notes where the files that it has not written are, to compare them", async () => {
  await using world = await deployed();
  lose(world, "shop/site.ini");
  const { written } = await returned(world);
  const files = written!["shop_app"]!.Files.map((file) => [file.Target, isMountable(file)]);
  assert.deepEqual(files, [["/conf", false], ["/run/secrets/key", false], ["/site", true]]);
});

Deno.test("the named command deploys a project whose compose file is in a folder", async () => {
  const files = { "docker/compose.yaml": app("volumes: ['./a:/a:ro']"), a: "a" };
  await using world = await deployed(files, "up --project-directory . -f docker/compose.yaml");
  lose(world);
  const [, line] = (await restore(world)).split("for fleet ");
  assert.match(await world.fleet(line!), /Stack shop is unchanged/);
});

Deno.test("the mounts of a merged text keep their meaning", async () => {
  await using world = await deployed({
    "compose.yaml": app("env_file: ../env, volumes: ['./a #$$:/a:ro', './data:/data:z']"),
    "../env": "A=0o7\nB=yes\nC=1:20\nD=010\nE=2020-01-01",
    "a #$": "a",
  });
  lose(world);
  world.write({ "data/rows": "restored" });
  await restore(world);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
});

Deno.test("a merged text does not begin to create a folder that was there at first", async () => {
  await using world = await deployed({
    "compose.yaml": app("env_file: ../env, volumes: ['./data:/data', './b #$$:/b:z,rslave']"),
    "../env": "A=1",
    "data/rows": "old",
    "b #$/rows": "old",
  });
  lose(world, "shop/compose.yaml");
  await restore(world);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
});

Deno.test("files come back as they were, and replace none", async () => {
  await using world = await deployed();
  lose(world);
  world.write({ "site.ini": "mine" });
  await restore(world);
  for (const [name, then] of Object.entries({ ...SHOP, "site.ini": "mine" })) {
    assert.equal(text(world, name), then);
  }
  world.write({ "conf/b.conf": "b" });
  lose(world, "shop/conf/sites");
  assert.equal(await restore(world), "");
});

const modeOf = ({ root }: World, name: string): number =>
  Deno.statSync(`${root}/shop/${name}`).mode! & 0o777;

Deno.test("files and folders get their owners and modes back, and no more readers than they had", async () => {
  await using world = await deployed();
  const modes = { secrets: 0o700, "secrets/key": 0o444, ".env": 0o640, "site.ini": 0o600 };
  const [key, uid] = [`${world.root}/shop/secrets/key`, Deno.uid() || 1234];
  Deno.chmodSync(world.root, 0o755);
  for (const [name, mode] of Object.entries(modes)) {
    Deno.chmodSync(`${world.root}/shop/${name}`, mode);
  }
  Deno.chownSync(key, uid, null);
  await world.fleet("up");
  lose(world);
  assert.doesNotMatch(await restore(world), /only their owner/);
  for (const [name, mode] of Object.entries(modes)) assert.equal(modeOf(world, name), mode, name);
  assert.equal(Deno.statSync(key).uid, uid);
  lose(world, "shop/secrets/key");
  Deno.chmodSync(`${world.root}/shop/secrets`, 0o755);
  assert.match(await restore(world), /only their owner/);
  assert.equal(modeOf(world, "secrets/key"), 0o400);
  makeOld(world, "root (uid 0)");
  lose(world);
  assert.match(await restore(world), /only their owner/);
  for (const name of ["secrets/key", ".env", "app.env", "compose.yaml"]) {
    assert.equal(modeOf(world, name), 0o600, name);
  }
});

Deno.test(".env keeps its comments through an edit, and names the values that no version has", async () => {
  await using world = await deployed({
    "compose.yaml": app(
      'environment: ["A=$A", "B=$B"], secrets: [key]',
      "secrets: {key: {environment: KEY}}",
    ),
    ".env": '# remark\nA=one # first\nB=${A}s\nKEY=hush\nSPARE="sword\n# fish"\n# end\n',
  });
  assert.doesNotMatch(JSON.stringify(world.versions()), /hush|sword|fish/);
  const rest = "KEY=hush\n# Not in the backup: SPARE=\n# end\n";
  lose(world);
  await restore(world);
  assert.equal(text(world, ".env"), `# remark\nA=one # first\nB=\${A}s\n${rest}`);
  for (
    const path of ["", "/versions", "/versions/1", "/versions/1/record", "/versions/1/project"]
  ) {
    assert.doesNotMatch(JSON.stringify(await world.ask("GET", STACK + path)), /remark/);
  }
  const Variables = [{ Name: "A", Value: "two", Secret: true }, { Name: "B" }];
  await world.deploy({ ...await world.editor(), Project: { Variables, Files: [] } });
  lose(world);
  await restore(world);
  assert.equal(text(world, ".env"), `# remark\nA=two # first\nB=ones\n${rest}`);
  assert.equal(modeOf(world, ".env"), 0o600);
});

Deno.test("a value from the shell does not come back in a file that all can read", async () => {
  for (const dotEnv of ["A=example\n", "# none\n"]) {
    await using world = await deployed({
      "compose.yaml": app('environment: ["A=$A"]'),
      ".env": dotEnv,
    });
    await world.fleet("up", { variables: { A: "hush" } });
    lose(world);
    await restore(world);
    assert.deepEqual([text(world, ".env").endsWith("A=hush\n"), modeOf(world, ".env")], [
      true,
      0o600,
    ]);
  }
});

Deno.test("a partly rebuilt folder takes no files from an app, and a restore completes it", async () => {
  await using world = await deployed();
  lose(world, "shop/conf");
  assert.match(await world.refused("up"), /app would lose its files in \.\/conf/);
  await restore(world);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
  lose(world, "shop/conf/sites");
  assert.match(await world.fleet("up"), /Updating service shop_app/);
});

asRoot.test("a restore writes no file of a deployer to a path of the host", async () => {
  const files = { "compose.yaml": app("") };
  const edit = async (world: World, as: string) =>
    world.deploy({ ...await world.editor(), File: `${app("user: '5'")}` }, as);
  const cases: readonly (readonly [string, (world: World) => unknown])[] = [
    ["dora", () => {}],
    ["dora", (world) => edit(world, "root")],
    ["root", (world) => edit(world, "dora")],
    ["dora", (world) => makeOld(world, "dora (token a (uid 0)")],
    // The history has dropped the deployer's version, and has only an administrator's edit of it.
    ["dora", async (world) => {
      await edit(world, "root");
      makeOld(world, "root (uid 0)");
      world.change((tx) => tx.remove("version", "shop.1"));
    }],
    // An administrator has restored it with 0.4.0.
    ["dora", (world) => makeOld(world, "root (uid 0)", "Version 1, from backup 1234abcd.\n")],
  ];
  for (const [as, then] of cases) {
    await using world = await deployed(files, "up", as);
    await then(world);
    lose(world);
    assert.match(await restore(world), /may not write to their old paths/);
    assert(!existsSync(`${world.root}/shop`));
    assert(existsSync(`${spare(world, world.versions().at(-1)!.Number)}/shop/compose.yaml`));
    assert.equal(Deno.statSync(`${world.root}/spare`).mode! & 0o777, 0o700);
    assert.equal(
      restoredFolder(world.store, "shop", stateOf(world.store, "shop"))!.Origin!.IsTrusted,
      false,
    );
  }
});

Deno.test("an administrator's edit does not vouch for a config that a deployer has replaced", async () => {
  await using world = await deployed();
  const mayWrite = () =>
    isTrusted(world.store, "shop", stateOf(world.store, "shop"), ["/etc/site.ini"]);
  const edit = async (user: number) => {
    const { File, Project } = await world.editor();
    await world.deploy({
      Project,
      File: File.replace(/(user: '.', )?image/, `user: '${user}', image`),
    });
  };
  await edit(1);
  assert(mayWrite());
  await world.rotate("config", "shop_site", "other", "dora");
  for (const user of [2, 3]) {
    await edit(user);
    assert(!mayWrite());
  }
});

asRoot.test("a project's files follow no link, and do not leave its folder", async () => {
  await using world = await deployed();
  const [{ root }, state] = [world, stateOf(world.store, "shop")];
  const { Project, File } = state.Version!;
  const Version = {
    ...state.Version!,
    File: File.replace("site.ini", `${root}/outside/site.ini`),
    Project: { ...Project!, Files: [...Project!.Files, { Name: "../outside/up", Value: "x" }] },
  };
  lose(world);
  for (const name of ["shop", "outside"]) Deno.mkdirSync(`${root}/${name}`);
  for (const name of ["conf", "secrets"]) Deno.symlinkSync("../outside", `${root}/shop/${name}`);
  Deno.symlinkSync("../outside/env", `${root}/shop/.env`);
  await restore(world, { ...state, Version });
  assert.deepEqual([...Deno.readDirSync(`${root}/outside`)], []);
  for (const name of ["outside/site.ini", "outside/up", "shop/secrets/key"]) {
    assert(existsSync(`${spare(world)}/${name}`), name);
  }
});

Deno.test("a restore writes nothing into data, and nothing for a laptop or Git", async () => {
  await using world = await deployed({
    "compose.yaml": app("env_file: data/env, volumes: ['./data:/data']"),
    "data/env": "A=1",
  });
  lose(world);
  await restore(world);
  assert(!existsSync(`${world.root}/shop/data`));
  world.write({ "compose.yaml": app("") });
  await world.fleet("up", { remote: true });
  lose(world);
  assert.equal(await restore(world), "");
  await world.commit({ "compose.yaml": app("") });
  lose(world, "repos");
  assert.equal(await restore(world), "");
});

Deno.test("a backup names the mounts, build sources and images that it lacks", async () => {
  await using world = new World();
  const key = `${world.root}/key.pem`;
  const mounts = [
    `${key}:/key:ro`,
    "/etc/localtime:/etc/localtime:ro",
    "./a:/a:ro",
    "./data:/data",
    "./data/b:/b:ro",
    "./films:/films:ro",
  ];
  world.write({
    "compose.yaml": app(`volumes: ${JSON.stringify(mounts)}`),
    "../key.pem": "k",
    a: "a",
    "data/b": "b",
  });
  // People fill such a folder after the deployment.
  Deno.mkdirSync(`${world.root}/shop/films`);
  await world.fleet("up");
  const state = stateOf(world.store, "shop");
  // A merged text has only the image of a build.
  const File = `${app("build: .")}  saved: {build: data}\n  tool: {image: a, profiles: [x]}\n` +
    `  merged: {image: "${IMAGE_REGISTRY}/shop/merged"}\n`;
  for (const images of [[], ["postgres:17"]]) {
    const ask = async () => resultLines(async () => "nowhere");
    const run = { store: world.store, clock: realClock, ask, readProject };
    const lacks = await lacksOf(run as unknown as JobRun, {
      ...{ stack: "shop", state: { ...state, Version: { ...state.Version!, File } }, named: [] },
      parts: [{ Name: `${world.root}/shop/data`, NodeID: "node1", Slots: [] }],
      images,
    });
    assert.deepEqual(lacks.map(({ Name }) => Name), [
      key,
      `${world.root}/shop/films`,
      "shop_app",
      "shop_merged",
      "shop_tool",
      ...images,
    ]);
  }
});

Deno.test("a backup names the files that were edited in place since their copies were made", async () => {
  await using world = await deployed();
  const ask = async (_: string, path: string) =>
    resultLines(() => {
      const query = new URL(`http://h1/${path}`).searchParams;
      const args = decodeArgs(FILE_CALLS["project-edited"], query);
      return isEdited(args.path, args.digest);
    });
  const edits = async () => {
    const run = { store: world.store, clock: realClock, ask } as unknown as JobRun;
    const paths = await editedOriginals(run, stateOf(world.store, "shop"));
    return paths.map((path) => path.replace(`${world.root}/shop/`, "")).sort();
  };
  world.write(SHOP);
  assert.deepEqual(await edits(), []);
  world.write({ "conf/new.conf": "new", "secrets/key": "renewed", "site.ini": "[new]" });
  assert.deepEqual(await edits(), ["conf", "secrets/key", "site.ini"]);
  await world.fleet("up");
  assert.deepEqual(await edits(), []);
  world.write({ "conf/film": "x".repeat(5 << 20) });
  lose(world, "shop/site.ini");
  assert.deepEqual(await edits(), ["conf"]);
});

Deno.test("a project that was deployed through a link keeps the folder that $PWD named", async () => {
  await using world = new World();
  world.write({
    "compose.yaml": app("volumes: ['${PWD}/a:/a', '$PWD/b:/b'], command: [echo, $$PWD]"),
    "a/rows": "old",
    "b/rows": "old",
  });
  Deno.symlinkSync("shop", `${world.root}/link`);
  await world.fleet("up", { variables: { PWD: `${world.root}/link` } });
  lose(world, "shop/compose.yaml");
  await restore(world);
  const variables = { PWD: `${world.root}/shop` };
  assert.match(await world.fleet("up", { variables }), /Stack shop is unchanged/);
});

async function lacks({ store }: World): Promise<string[]> {
  const ask = async () => resultLines(async () => "nowhere");
  const run = { store, clock: realClock, ask, readProject, work: { options: {} } };
  const parts = [{ Name: "shop_data", NodeID: "node1", Slots: [] }];
  const backup = { stack: "shop", state: stateOf(store, "shop"), named: [], parts, images: [] };
  return (await lacksOf(run as unknown as JobRun, backup)).map(({ Kind }) => Kind);
}

async function checkUnshown(world: World, secret: RegExp): Promise<void> {
  for (
    const path of ["", "/versions", "/versions/1", "/versions/1/record", "/versions/1/project"]
  ) {
    assert.doesNotMatch(JSON.stringify(await world.ask("GET", STACK + path)), secret);
  }
}

const MERGED = {
  "compose.yaml": app('env_file: ../all.env, environment: ["B=$B"]', "include: [more/db.yaml]\n"),
  "compose.override.yaml": app("extends: {file: base.yaml, service: app}"),
  "base.yaml": app("user: '5'"),
  "more/db.yaml": "services: {db: {image: postgres:17}} # remark\n",
  ".env": "B=2 # mine\n",
};

Deno.test("the files behind a merged text come back as they were written", async () => {
  await using world = await deployed({ ...MERGED, "../all.env": "A=1 # remark\n" });
  assert.deepEqual(await lacks(world), []);
  await checkUnshown(world, /remark/);
  lose(world);
  await restore(world);
  for (const [name, then] of Object.entries(MERGED)) assert.equal(text(world, name), then);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
});

asRoot.test("a lost file outside the project waits in the spare folder", async () => {
  await using world = await deployed({ ...MERGED, "../all.env": "A=1\n" });
  lose(world);
  lose(world, "all.env");
  assert.match(await restore(world), /copy them there/);
  assert.equal(Deno.readTextFileSync(`${spare(world)}/all.env`), "A=1\n");
});

Deno.test("after an edit of a merged text, that text comes back, and a backup says so", async () => {
  await using world = await deployed({ ...MERGED, "../all.env": "A=1\n" });
  const edit = await world.editor();
  await world.deploy({ ...edit, File: edit.File!.replaceAll("postgres:17", "postgres:18") });
  assert.deepEqual(await lacks(world), ["merged"]);
  lose(world);
  await restore(world);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
});

Deno.test("the env files and variables of an inactive profile come back, also after an edit", async () => {
  const tool =
    '{image: "tool:1", profiles: [x], env_file: tool.env, environment: ["T=$T", "U=$U"]}';
  const files = {
    "compose.yaml": app('environment: ["A=$A"]', `  tool: ${tool}\n`),
    "tool.env": "# remark\nKEY=hush\n",
    ".env": "A=1\nT=token\n",
  };
  await using world = new World();
  world.write(files);
  await world.fleet("up", { variables: { U: "of the shell" } });
  assert.deepEqual(await lacks(world), []);
  await checkUnshown(world, /hush|token/);
  const edit = await world.editor();
  await world.deploy({ ...edit, File: edit.File!.replace("postgres:17", "postgres:18") });
  lose(world);
  await restore(world);
  for (const name of ["tool.env", ".env"] as const) assert.equal(text(world, name), files[name]);
});
