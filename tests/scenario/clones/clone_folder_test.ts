/** `fleet stack clone`, and the commands in the folder that it writes. No task runs here. */
import assert from "node:assert/strict";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { silentLogger } from "@/src/base/log.ts";
import { VolumeBackups } from "@/src/features/backups/leader/run_jobs.ts";
import { deleteLeftovers } from "@/src/features/clones/removal/delete_leftovers.leader.ts";
import { dropUnfinishedClones } from "@/src/features/clones/removal/remove_clone.core.ts";
import { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { standIn } from "../../support/stand_in_program.ts";
import { type Files, World } from "../stacks/world.ts";

const TRIAL = { at: "shop/trial" };

const SHOP: Files = {
  "compose.yaml": `name: shop
services:
  db:
    image: postgres:17
    environment: {PASSWORD: "\${PASSWORD}"}
    volumes: ["db:/db", "fixed:/fixed", "./files:/files", "$PWD/logs:/logs", /unnamed]
  web:
    image: app:1
    depends_on: [db]
    secrets: [key]
    volumes: ["./conf:/conf:ro", "./files/public:/public:ro"]
secrets: {key: {name: the-key, file: ./key}}
volumes: {db: {}, fixed: {name: pgdata}}
`,
  ".env": "COMPOSE_PROJECT_NAME=shop\nPASSWORD=hunter2\n",
  "conf/site": "workers 4",
  "files/public/a": "1",
  "logs/a": "2",
  key: "live",
};

/** A world whose leader runs the jobs, and in which `shop` runs. */
async function shopWorld(files: Files = SHOP) {
  const world = new World({ hasDisk: true });
  world.answers.set("usage", { Cpu: 0, Memory: 0, Disk: 0, DiskTotal: 1, Services: [] });
  for (const call of ["data-replace", "clone-confine"]) world.answers.set(call, []);
  const leading = new AbortController();
  const leader = {
    store: world.store,
    clock: realClock,
    logger: silentLogger,
    ask: nodeLink(world.backend).ask,
    perform: world.backend.call,
  };
  new VolumeBackups(new VolumeWork(leader)).start(leading.signal);
  deleteLeftovers(leader, leading.signal);
  world.write(files);
  await world.fleet("up -d", { variables: { PWD: `${world.root}/shop` } });
  const specsOf = (stack: string) =>
    world.services().map(({ Spec }) => Spec).filter(({ Name }) => Name!.startsWith(`${stack}_`));
  return {
    world,
    specsOf,
    async [Symbol.asyncDispose]() {
      leading.abort();
      await world[Symbol.asyncDispose]();
    },
  };
}

Deno.test("in a clone's folder, fleet up finds nothing to change, and edits reach only the clone", async () => {
  await using shop = await shopWorld();
  const { world, specsOf } = shop;
  const original = specsOf("shop");
  assert.match(
    await world.fleet("stack clone shop trial"),
    /trial runs, sealed\nIts project is in .\/trial\n/,
  );
  assert.match(await world.fleet("status"), /trial.*\n.*clone of shop/);
  const cloned = specsOf("trial");
  await world.fleet("up -d", { ...TRIAL, variables: { COMPOSE_PROJECT_NAME: "shop" } });
  assert.deepEqual(specsOf("trial"), cloned);
  assert.match(
    await Deno.readTextFile(`${world.root}/shop/trial/.env`),
    /^COMPOSE_PROJECT_NAME=.?trial/,
  );

  const edited = SHOP["compose.yaml"]!.replace("postgres:17", "app:1");
  world.write({ "compose.yaml": edited, ".env": SHOP[".env"]!, key: "test" }, TRIAL.at);
  assert.doesNotMatch(await world.fleet("up -d", TRIAL), /undoes that/);
  assert.match(specsOf("trial")[0]!.TaskTemplate!.ContainerSpec!.Image!, /^app:1/);
  assert.match(await world.refused("up -d -p shop", TRIAL), /deploys only under that name/);
  await Deno.remove(`${world.root}/shop/trial/compose.yaml`);
  assert.match(await world.refused("down", TRIAL), /the folder of the clone trial/);
  assert.deepEqual(specsOf("shop"), original);
  assert.equal(world.store.byName("secret", "the-key")!.Spec.Data, btoa("live"));
});

Deno.test("a clone's folder lies outside the data of a project that mounts itself", async () => {
  const file = 'services: {web: {image: "app:1", volumes: [".:/app"]}}';
  await using shop = await shopWorld({ "compose.yaml": file });
  const { world } = shop;
  assert.match(await world.fleet("stack clone shop trial"), /Its project is in \.\.\/trial\n/);
  const namesIn = (folder: string) =>
    [...Deno.readDirSync(`${world.root}/${folder}`)].map(({ name }) => name);
  assert.deepEqual(namesIn("shop"), ["compose.yaml"]);
  assert(namesIn("trial").includes("compose.yaml"));
});

Deno.test("a clone's folder never deploys unsealed, and no existing folder is written", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  assert.match(await world.refused("stack clone shop conf"), /.\/conf exists/);
  const before = world.state();
  await world.fleet("stack clone shop trial");
  assert.match(await world.fleet("stack rm --yes --volumes trial"), /Removed the clone trial/);
  assert.deepEqual(world.state(), before);
  assert.match((await world.run("up -d", TRIAL)).text, /the clone trial was removed/);
  assert.deepEqual(shop.specsOf("trial"), []);
});

Deno.test("a deployer clones an app with volumes, and gets no folder with its secrets", async () => {
  const file = 'services: {db: {image: "app:1", volumes: ["db:/db"]}}\nvolumes: {db: {}}';
  await using shop = await shopWorld({ "compose.yaml": file });
  const said = await shop.world.fleet("stack clone shop shop-test", { as: "dora" });
  assert.match(said, /shop-test runs, sealed\nOnly administrators get its files/);
});

Deno.test("a clone keeps the image that its original has built", async () => {
  await using shop = await shopWorld({ "compose.yaml": "services: {web: {image: app:1}}" });
  const { world, specsOf } = shop;
  const Digest = `sha256:${"a".repeat(64)}`;
  const MediaType = "application/vnd.oci.image.manifest.v1+json";
  const image = {
    Name: "shop/web",
    Tag: "latest",
    Digest,
    MediaType,
    Size: 1,
    Blobs: [],
    Manifests: [],
  };
  await world.backend.call("image.put", { image, nodeId: "node1" });
  world.images.name(Digest, `127.0.0.1:2378/shop/web@${Digest}`);
  const Built = { shop_web: { Descriptor: { digest: Digest } } };
  const Folder = { Path: `${world.root}/shop`, Home: "/root", Paths: [], Built };
  await world.deploy({ File: "x-fleet-rules: compose\nservices: {web: {build: .}}", Folder });
  await world.fleet("stack clone shop trial");
  await world.fleet("up -d", TRIAL);
  assert.match(
    specsOf("trial")[0]!.TaskTemplate!.ContainerSpec!.Image!,
    /\/shop\/web:latest@sha256:a/,
  );
});

Deno.test("in a clone's folder, no other compose file means the original", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  await world.fleet("stack clone shop trial");
  world.write({ "deploy/compose.yaml": "name: shop\nservices: {db: {image: app:1}}" }, TRIAL.at);
  const variables = { COMPOSE_FILE: `${world.root}/shop/compose.yaml` };
  for (
    const [line, place] of [
      ["down", { ...TRIAL, variables }],
      ["compose down", { at: `${TRIAL.at}/conf`, variables }],
      ["up -d -f deploy/compose.yaml", TRIAL],
      ["down -f trial/deploy/compose.yaml", {}],
      ["down", { at: `${TRIAL.at}/deploy` }],
    ] as const
  ) assert.match(await world.refused(line, place), /the clone trial/, line);
  await world.fleet("compose ps", { at: `${TRIAL.at}/conf` });
});

Deno.test("a clone moves and removes none of the tags from which its original deploys", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  await world.fleet("stack clone shop trial");
  assert.match(await world.refused("compose pull db", TRIAL), /fleet up --pull always/);
  assert.match(await world.refused("compose down --rmi all", TRIAL), /--rmi local/);

  using _ = standIn("docker", "exit 1");
  const file = 'services: {web: {image: "app:1", build: {context: ., tags: ["app:new"]}}}';
  const namesOfBuild = async (at: string): Promise<string[]> => {
    world.write({ "compose.yaml": file, Dockerfile: "FROM scratch" }, at);
    const given: string[] = [];
    const program = (args: readonly string[]): string => {
      given.push(...args);
      return "";
    };
    const { text } = await world.run("compose build", { at, program });
    assert.ok(given.includes("build"), text);
    return given.filter((word) => word.startsWith("app:"));
  };
  assert.deepEqual(await namesOfBuild("shop"), ["app:1", "app:new"]);
  assert.deepEqual(await namesOfBuild(TRIAL.at), []);
});

Deno.test("the folder of a removed clone builds, pulls and removes nothing", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  await world.fleet("stack clone shop trial");
  await world.fleet("stack rm --yes --volumes trial");
  using _ = standIn("docker", "exit 1");
  const file = 'services: {web: {image: "app:1", build: .}, db: {provider: {type: cloud}}}';
  world.write({ "compose.yaml": file, Dockerfile: "FROM scratch" }, TRIAL.at);
  const program = (args: readonly string[]): string => assert.fail(`it has run ${args}`);
  const lines = [
    "up -d",
    "compose build",
    "compose run web",
    "compose pull",
    "compose down --rmi all",
  ];
  for (const line of lines) {
    const { text } = await world.run(line, { ...TRIAL, program });
    assert.match(text, /the clone trial was removed/, line);
  }
});

Deno.test("the clone of a stopped app is not said to run", async () => {
  await using shop = await shopWorld();
  await shop.world.fleet("compose stop");
  assert.match(await shop.world.fleet("stack clone shop trial"), /trial is stopped/);
});

Deno.test("the advice on a clone's data names no way to its original's", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  await world.fleet("stack clone shop trial");
  const Users = [{ Slot: "trial_db.1", Stack: "trial", At: "2025-01-01T00:00:00Z" }];
  const elsewhere = [{ NodeID: "node2", Users }];
  world.change((tx) => {
    if (tx.get("volume", "trial_db")) tx.remove("volume", "trial_db");
    tx.create("volume", { ID: "trial_db", Places: elsewhere });
  });
  const said = await world.fleet("down", TRIAL);
  assert.match(said, /Kept for the next fleet up/);
  assert.doesNotMatch(said, /docker compose|eject/);
  assert.match(await world.fleet("stack rm --yes trial"), /fleet stack rm --volumes trial\n/);
});

Deno.test("no provider runs for a clone", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  await world.fleet("stack clone shop trial");
  const file = SHOP["compose.yaml"]!.replace(
    "  web:",
    "  queue: {provider: {type: cloud}}\n  web:",
  );
  world.write({ "compose.yaml": file }, TRIAL.at);
  const program = (args: readonly string[]): string => assert.fail(`it has run ${args}`);
  for (const line of ["up -d", "compose down"]) {
    assert.match(await world.fleet(line, { ...TRIAL, program }), /Leaving out queue/, line);
  }
});

Deno.test("a restored cluster keeps the clone of an app that has no version", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  const Labels = { "com.docker.stack.namespace": "blog" };
  const spec = { Name: "blog_web", Labels, TaskTemplate: { ContainerSpec: { Image: "app:1" } } };
  await world.backend.call("service.create", { spec });
  await world.fleet("stack clone blog trial");
  world.change(dropUnfinishedClones);
  assert.equal(world.store.get("leftover", "trial"), undefined);
});
