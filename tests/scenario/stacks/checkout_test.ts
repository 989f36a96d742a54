/** `fleet stack checkout`, and `fleet up` from a folder that a newer deployment has left behind. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import { needing } from "../../support/needs.ts";
import { type Files, World } from "./world.ts";

const app = (settings: string, rest = ""): string =>
  `# Mine\nservices:\n  app:\n    image: postgres:17\n    ${settings}\n${rest}`;
const SHOP = {
  "compose.yaml": app(
    `environment: ["A=$A"]
    env_file: app.env
    volumes: ["./conf:/conf:ro", "./data:/data"]
    secrets: [key]`,
    "secrets: {key: {file: secrets/key}}\n",
  ),
  ".env": "# Prices\nA=5\n",
  "app.env": "B=2\n",
  "conf/site.conf": "listen 80\n",
  "secrets/key": "hush",
  "data/rows": "precious",
};
const COPY = { at: "copy" };

async function deployed(files: Files = SHOP, line = "up"): Promise<World> {
  const world = new World();
  world.write(files);
  await world.fleet(line, { variables: { HOME: `${world.root}/ann`, PWD: `${world.root}/shop` } });
  return world;
}

const checkOut = (world: World, place = {}) =>
  world.fleet("stack checkout shop copy", { at: "", ...place });
const text = ({ root }: World, name: string) => Deno.readTextFileSync(`${root}/copy/${name}`);

Deno.test("a checkout has the project's files, and none of its data", async () => {
  await using world = await deployed();
  const said = await checkOut(world);
  for (const [name, content] of Object.entries(SHOP)) {
    if (name === "data/rows") assert(!existsSync(`${world.root}/copy/data`));
    else assert(text(world, name).startsWith(content), name);
  }
  assert.match(said, /\.\/data is the app's data, and stays in \S+\/shop\/data/);
  assert.equal(Deno.statSync(`${world.root}/copy`).mode! & 0o077, 0);
});

const PROJECTS: Record<string, Files> = {
  "every kind of file": SHOP,
  "paths from the shell": { "compose.yaml": app('volumes: ["~/a:/a", "$PWD/b:/b", "$HOME/c:/c"]') },
  "a read-only $PWD": { "compose.yaml": app('volumes: ["$PWD/html:/h:ro"]'), "html/a": "page" },
  "data in a read-only folder": {
    "compose.yaml": app('volumes: ["./src:/s:ro", "./src/up:/s/up"]'),
    "src/a": "code",
    "src/up/b": "photo",
  },
  "its whole folder mounted": {
    "compose.yaml": app('volumes: [".:/app:ro"]', "name: shop"),
    a: "",
  },
  "its whole folder as its data": {
    "compose.yaml": app('volumes: [".:/app"]\n    environment: ["A=$A"]', "name: shop"),
    ".env": "A=1",
    a: "",
  },
  "an override": { "compose.yaml": app("user: '4'"), "compose.override.yaml": app("user: '5'") },
  "its variables as env_file": {
    "compose.yaml": app("env_file: .env", "name: shop"),
    ".env": "A=1",
  },
};

for (const [name, files] of Object.entries(PROJECTS)) {
  Deno.test(`up in a checkout changes nothing, on the node and on a laptop: ${name}`, async () => {
    await using world = await deployed(files);
    const before = { services: world.services(), versions: world.versions() };
    await checkOut(world);
    for (const remote of [false, true]) {
      const variables = { HOME: "/home/bob", PWD: `${world.root}/copy` };
      await world.fleet("up", { ...COPY, remote, variables });
      assert.deepEqual({ services: world.services(), versions: world.versions() }, before);
    }
  });
}

Deno.test("edits in a checkout deploy, and ./data stays the app's data, also after down", async () => {
  await using world = await deployed();
  await checkOut(world);
  world.write({ "app.env": "B=3\n" }, "copy");
  assert.doesNotMatch(await world.fleet("up", COPY), /undo/);
  assert(world.container("app").Env!.includes("B=3"));
  await world.fleet("down", COPY);
  await world.fleet("up", COPY);
  assert.equal(world.mount("app", "/data")!.Source, `${world.root}/shop/data`);
});

needing("root").test("mounted files keep their owners", async () => {
  await using world = await deployed();
  await checkOut(world);
  Deno.chownSync(`${world.root}/copy/conf/site.conf`, 1234, 1234);
  const before = world.services();
  await world.fleet("up", COPY);
  assert.deepEqual(world.services(), before);
});

Deno.test("a checkout replaces no file, and can be repeated", async () => {
  await using world = await deployed();
  world.write({ "app.env": "B=mine\n" }, "copy");
  assert.match(
    await world.refused("stack checkout shop copy", { at: "" }),
    /copy has another app\.env: choose a new folder/,
  );
  assert.deepEqual([...Deno.readDirSync(`${world.root}/copy`)].map(({ name }) => name), [
    "app.env",
  ]);
  Deno.removeSync(`${world.root}/copy/app.env`);
  await checkOut(world);
  await checkOut(world);
  assert.match(await world.refused("stack checkout shop app.env"), /app\.env is no folder/);
});

const own = ({ root }: World, name: string) => Deno.readTextFileSync(`${root}/shop/${name}`);
const originals = (world: World) => world.store.byName("service", "shop_app")!.Originals;
const mountedInPlace = (world: World) =>
  matchingOriginals(originals(world), world.container("app")).map(({ Target }) => Target).sort();

Deno.test("a checkout brings the project's own folder up to date, and keeps what it replaces", async () => {
  await using world = await deployed({ ...SHOP, ".env": "A=5\nUNUSED=1\n", "conf/old.conf": "x" });
  const inPlace = mountedInPlace(world);
  assert.doesNotMatch(await world.fleet("stack checkout shop ."), /replaces|removes/);
  await checkOut(world);
  const newer = { "conf/site.conf": "listen 81\n", "conf/new.conf": "y", "secrets/key": "new" };
  world.write({ ...newer, ".env": text(world, ".env").replace("A=5", "A=6") }, "copy");
  Deno.removeSync(`${world.root}/copy/conf/old.conf`);
  await world.fleet("up", COPY);
  const { ino } = Deno.statSync(`${world.root}/shop/secrets/key`);

  assert.match(await world.refused("stack checkout shop ."), /replaces conf\/site.conf.*--yes/s);
  assert.equal(own(world, "conf/site.conf"), "listen 80\n");
  const said = await world.fleet("stack checkout --yes shop .");
  assert.match(said, /removes conf\/old.conf/);
  for (const [name, content] of Object.entries(newer)) assert.equal(own(world, name), content);
  assert.match(own(world, ".env"), /^A=.?6.*^UNUSED=.?1/ms);
  assert.equal(own(world, "data/rows"), "precious");
  assert.equal(Deno.statSync(`${world.root}/shop/secrets/key`).ino, ino);
  assert(!existsSync(`${world.root}/shop/.fleet-checkout`));
  const [, kept] = /kept in (\S+)/.exec(said)!;
  assert.equal(Deno.readTextFileSync(`${kept}/conf/site.conf`), "listen 80\n");
  assert.equal(Deno.readTextFileSync(`${kept}/conf/old.conf`), "x");

  assert.doesNotMatch(await world.fleet("up"), /would undo/);
  assert.deepEqual(mountedInPlace(world), inPlace);
  assert.doesNotMatch(await world.fleet("stack checkout shop ."), /replaces|removes/);
});

Deno.test("a project that is its app's data gets its compose file back, unless that data is lost", async () => {
  const files = { "compose.yaml": app('volumes: [".:/app"]'), rows: "precious" };
  await using world = await deployed(files);
  Deno.removeSync(`${world.root}/shop/compose.yaml`);
  await world.fleet("stack checkout shop .");
  for (const [name, content] of Object.entries(files)) assert.equal(own(world, name), content);

  Deno.removeSync(`${world.root}/shop/compose.yaml`);
  const lost = { ID: `${world.root}/shop`, Places: [], Awaited: [{ Node: "h1", Slots: [] }] };
  world.change((tx) => {
    if (tx.get("volume", lost.ID)) tx.remove("volume", lost.ID);
    tx.create("volume", lost);
  });
  assert.match(await world.refused("stack checkout shop ."), /lost data.*new folder/);
  assert(!existsSync(`${world.root}/shop/compose.yaml`));
  await checkOut(world);
  assert.equal(text(world, "compose.yaml"), files["compose.yaml"]);
});

Deno.test("a checkout at the project's old path mounts its files in place again", async () => {
  await using world = await deployed();
  const inPlace = mountedInPlace(world);
  assert(inPlace.includes("/conf"));
  await checkOut(world);
  world.write({ "app.env": "B=3\n" }, "copy");
  await world.fleet("up", COPY);
  assert.deepEqual(mountedInPlace(world), []);
  const { mode } = Deno.statSync(`${world.root}/shop/secrets/key`);
  Deno.removeSync(`${world.root}/shop`, { recursive: true });
  await world.fleet("stack checkout shop", { at: "" });
  await world.fleet("up");
  assert.deepEqual(mountedInPlace(world), inPlace);
  assert.equal(Deno.statSync(`${world.root}/shop/secrets/key`).mode, mode);
  assert.equal(world.mount("app", "/data")!.Source, `${world.root}/shop/data`);
});

Deno.test("a checkout that has deployed does not become the project's own folder", async () => {
  await using world = await deployed();
  await checkOut(world);
  world.write({ "app.env": "B=3\n" }, "copy");
  await world.fleet("up", COPY);
  Deno.removeSync(`${world.root}/copy`, { recursive: true });
  await checkOut(world);
  await world.fleet("down", COPY);
  await world.fleet("up", COPY);
  assert.equal(world.mount("app", "/data")!.Source, `${world.root}/shop/data`);
});

Deno.test("the own folder gets its files beside it, and nothing through a link", async () => {
  const mounts = 'volumes: ["../conf:/conf:ro", "./certs:/certs:ro"]';
  await using world = await deployed({
    "compose.yaml": app(mounts),
    "../conf/a": "1",
    "certs/pem": "old",
  });
  world.write({ a: "other" }, "conf");
  world.write({ pem: "renewed" }, "live");
  Deno.removeSync(`${world.root}/shop/certs`, { recursive: true });
  Deno.symlinkSync("../live", `${world.root}/shop/certs`);
  assert.match(await world.fleet("stack checkout --yes shop ."), /cd \. .*certs is a link/s);
  assert.equal(own(world, "../conf/a"), "1");
  assert.equal(own(world, "certs/pem"), "renewed");
});

Deno.test("only administrators get a checkout, and a deployer's files only in a new folder", async () => {
  await using world = await deployed({ "compose.yaml": app("user: '4'") });
  for (const as of ["dora", "vera"]) {
    await world.refused("stack checkout shop copy", { at: "", as });
  }
  assert(!existsSync(`${world.root}/copy`));
  const request = await world.editor();
  await world.deploy({ ...request, File: request.File.replace(":17", ":18") }, "dora");
  world.write({ mine: "" }, "copy");
  assert.match(await world.refused("stack checkout shop copy", { at: "" }), /new folder/);
});

Deno.test("files beside the project's folder get a place inside the checkout", async () => {
  const files = { "compose.yaml": app('volumes: ["../conf:/conf:ro"]'), "../conf/a": "1" };
  await using world = await deployed(files);
  assert.match(await checkOut(world), /cd copy\/shop && fleet up/);
  assert.equal(text(world, "conf/a"), "1");
  const before = world.services();
  await world.fleet("up", { at: "copy/shop" });
  assert.deepEqual(world.services(), before);
});

Deno.test("a stack from the dashboard or from Git can be checked out", async () => {
  const File = app(
    'environment: ["A=$A"]\n    volumes: ["./data:/data"]',
    "x-fleet-rules: compose\n",
  );
  const Project = { Variables: [{ Name: "A", Value: "hush", Secret: true }], Files: [] };
  const ways = [
    (world: World) => world.deploy({ File, Project }),
    (world: World) => world.commit({ "compose.yaml": File, ".env": "A=hush\n" }),
  ];
  for (const deploy of ways) {
    await using world = new World();
    await deploy(world);
    const { Source } = world.mount("app", "/data")!;
    await checkOut(world);
    assert.match(text(world, ".env"), /A=.?hush/);
    const task = world.spec("app").TaskTemplate;
    await world.fleet("up", COPY);
    assert.deepEqual(world.spec("app").TaskTemplate, task);
    assert.equal(world.mount("app", "/data")!.Source, Source);
  }
});

Deno.test("history names the files beside the compose file", async () => {
  await using world = await deployed();
  assert.match(
    await world.fleet("stack history shop 1"),
    /also has \.env \(A\), app\.env.*checkout/,
  );
});

const NEWER: Record<string, readonly [Files, RegExp]> = {
  "a variable": [{ ".env": "COMPOSE_PROJECT_NAME=shop\nA=6\n" }, /\.env/],
  "a mounted file": [{ "conf/site.conf": "listen 81\n" }, /of conf\/site\.conf/],
  "a secret": [{ "secrets/key": "new" }, /secret shop_key/],
  "the compose file": [
    { "compose.yaml": `${SHOP["compose.yaml"]}`.replace(":17", ":18") },
    /compose/,
  ],
};

for (const [name, [files, named]] of Object.entries(NEWER)) {
  Deno.test(`up from an older folder names the deployment that it would undo: ${name}`, async () => {
    await using world = await deployed();
    await checkOut(world);
    world.write(files, "copy");
    await world.fleet("up", { ...COPY, as: "bob" });
    const asked = await world.refused("up", { types: "n\n" });
    assert.match(asked, /would undo version 2, which bob deployed at \S+ .*UTC from \S+\/copy/);
    assert.match(asked, named);
    assert.match(asked, /shop_app/);
    assert.match(await world.refused("up"), /would undo version 2[^]*add --yes/);
    assert.match(await world.fleet("up --yes"), /would undo version 2/);
    assert.doesNotMatch(await world.fleet("up"), /would undo/);
  });
}

Deno.test("a folder that has the newer changes undoes nothing, and an old checkout does", async () => {
  await using world = await deployed();
  await checkOut(world);
  world.write({ "app.env": "B=3\n" });
  await world.fleet("up");
  world.write({ "conf/site.conf": "listen 81\n" }, "copy");
  assert.match(await world.refused("up", { ...COPY, types: "n\n" }), /would undo version 2/);
  world.write({ "app.env": "B=3\n" }, "copy");
  assert.doesNotMatch(await world.fleet("up", COPY), /would undo/);
});

Deno.test("a secret that keeps its updated data is no reason to ask", async () => {
  await using world = await deployed();
  await checkOut(world);
  await world.rotate("secret", "shop_key", "fresh", "ann");
  world.write({ "app.env": "B=3\n" }, "copy");
  await world.fleet("up", COPY);
  world.write({ "app.env": "B=4\n" });
  assert.doesNotMatch(await world.fleet("up --dry-run"), /would undo/);
});

Deno.test("another folder's profile is no change of .env", async () => {
  const file = `${app("env_file: app.env")}  debug: {image: "postgres:17", profiles: [debug]}\n`;
  await using world = await deployed({ "compose.yaml": file, "app.env": "B=2\n" });
  await checkOut(world);
  await world.fleet("up --profile debug", COPY);
  world.write({ "app.env": "B=3\n" });
  assert.doesNotMatch(await world.fleet("up --dry-run"), /would undo/);
});

Deno.test("the plan of up names the flag of up that removes an orphan", async () => {
  await using world = await deployed({
    "compose.yaml": `${app("")}  old: {image: "postgres:17"}\n`,
  });
  world.write({ "compose.yaml": app("") });
  assert.match(await world.fleet("up --dry-run"), /shop_old: .* --remove-orphans removes it/);
});

Deno.test("a folder without a kept deployment is compared with the oldest version", async () => {
  await using world = await deployed();
  world.write(SHOP, "old/shop");
  world.write({ "app.env": "B=3\n" });
  await world.fleet("up");
  const place = { at: "old/shop", remote: true };
  assert.match(await world.fleet("up --dry-run", place), /would undo version 2.* of app\.env$/m);
  world.write({ "app.env": "B=3\nC=4\n" }, "old/shop");
  assert.doesNotMatch(await world.fleet("up --dry-run", place), /would undo/);
});

Deno.test("the same rule names a deployment from Git and an edit in the dashboard", async () => {
  const File = app("user: '4'");
  await using world = await deployed({ "compose.yaml": File });
  const request = await world.editor();
  await world.deploy({ ...request, File: request.File.replace("'4'", "'5'") }, "bob");
  assert.match(
    await world.fleet("up --dry-run"),
    /version 2, which bob .* as an edit in the cluster/,
  );
  await world.commit({ "compose.yaml": `${app("user: '6'")}x-fleet-rules: compose\n` });
  assert.match(await world.fleet("up --dry-run"), /version 3, which repo .* from Git/);
});
