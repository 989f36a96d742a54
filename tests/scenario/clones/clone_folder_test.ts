/** `fleet stack clone`, and the commands in the folder that it writes. No task runs here. */
import assert from "node:assert/strict";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { silentLogger } from "@/src/base/log.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { VolumeBackups } from "@/src/features/backups/leader/run_jobs.ts";
import { deleteLeftovers } from "@/src/features/clones/removal/delete_leftovers.leader.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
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
    stopLeading: () => leading.abort(),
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

Deno.test("a deployer gets a clone's folder, and deploys from it", async () => {
  const file = 'services: {db: {image: "app:1", volumes: ["db:/db"], environment: ["A=$A"]}}';
  const files = { "compose.yaml": `${file}\nvolumes: {db: {}}`, ".env": "A=live\n" };
  await using shop = await shopWorld(files);
  const { world, specsOf } = shop;
  const said = await world.fleet("stack clone shop shop-test", { as: "dora" });
  assert.match(said, /shop-test runs, sealed\nIts project is in .\/shop-test\n/);
  const inClone = { as: "dora", at: "shop/shop-test" };
  const cloned = specsOf("shop-test");
  await world.fleet("up -d", inClone);
  assert.deepEqual(specsOf("shop-test"), cloned);
  world.write({ ".env": "A=test\n" }, inClone.at);
  await world.fleet("up -d", inClone);
  const envOf = (stack: string) => specsOf(stack)[0]!.TaskTemplate!.ContainerSpec!.Env;
  assert.deepEqual([envOf("shop"), envOf("shop-test")], [["A=live"], ["A=test"]]);
  for (const as of ["sam", "vera"]) await world.refused("stack checkout shop-test b", { as });
});

Deno.test("a deployer's folder has no value that only administrators may read", async () => {
  await using shop = await shopWorld({
    "compose.yaml": `services:
  web: {image: "app:1", environment: ["A=$A", "B=$B"], secrets: [key, word]}
  off: {image: "app:1", profiles: [off], environment: ["C=$C"]}
secrets: {key: {file: ./key}, word: {environment: WORD}}`,
    ".env": "# hush0\nA=plain\nB=hush1\nC=hush2\nWORD=hush3\n",
    key: "hush4",
  });
  const { world } = shop;
  const request = await world.editor();
  const Variables = request.Project.Variables
    .map((entry) => ({ ...entry, Secret: entry.Secret || entry.Name === "B" }));
  await world.deploy({ ...request, Project: { ...request.Project, Variables } });
  const said = await world.fleet("stack clone shop shop-test", { as: "dora" });
  assert.match(said, /only administrators get key, .*B.*: add your own/);
  assert.match(said, /only administrators get .*WORD/);
  const textOf = (folder: string): string =>
    [...Deno.readDirSync(`${world.root}/shop/${folder}`)]
      .map(({ name }) => Deno.readTextFileSync(`${world.root}/shop/${folder}/${name}`)).join();
  assert.match(textOf("shop-test"), /plain/);
  assert.doesNotMatch(textOf("shop-test") + said, /hush/);
  await world.fleet("stack checkout shop-test whole");
  for (const n of [1, 3, 4]) assert.match(textOf("whole"), new RegExp(`hush${n}`));
});

Deno.test("Ctrl-C during the copy says how to get the folder that is not written", async () => {
  await using shop = await shopWorld();
  shop.stopLeading();
  const { code, text } = await shop.world.run("stack clone shop trial", { leavesAt: /trial: / });
  assert.equal(code, 130);
  assert.match(text, /The clone trial continues in the background/);
  assert.match(text, /To get its project once it is made: fleet stack checkout trial/);
});

Deno.test("a sealed clone is opened later, and keeps its own data", async () => {
  await using shop = await shopWorld();
  const { world, specsOf } = shop;
  await world.fleet("stack clone shop trial");
  const mounts = () => specsOf("trial").flatMap(mountsOf).map(({ Source }) => Source);
  const before = mounts();
  const original = specsOf("shop");
  assert.match(await world.refused("stack open --yes shop"), /shop is no clone/);
  await assert.rejects(world.ask("POST", "/fleet/stacks/trial/clone/open"), /trial is in use/);
  await world.refused("stack open --yes trial", { as: "dora" });
  await world.refused("stack open trial", { types: "n\n" });

  assert.match(await world.fleet("stack open --yes trial"), /trial runs, with a way out/);
  assert.ok(!world.store.byName("network", "trial_default")!.Spec.Internal);
  assert.deepEqual(mounts(), before);
  assert.deepEqual(specsOf("shop"), original);
  assert.match(await world.fleet("status"), /open clone of shop/);
  assert.doesNotMatch(await world.fleet("stack history trial"), /rollback/);
  assert.doesNotMatch(await world.fleet("up -d", TRIAL), /undoes that/);
  assert.match(await world.fleet("stack open trial"), /has a way out already/);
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

Deno.test("a restored cluster keeps the data of clones whose services are gone", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  const Labels = { "com.docker.stack.namespace": "blog" };
  const Mounts = [{ Type: "volume", Source: "blog_db", Target: "/db" }];
  const TaskTemplate = { ContainerSpec: { Image: "app:1", Mounts } };
  await world.backend.call("service.create", { spec: { Name: "blog_web", Labels, TaskTemplate } });
  await world.fleet("stack clone shop trial");
  await world.fleet("stack rm --yes trial");
  await world.fleet("stack clone blog draft");
  await world.backend.call("service.remove", {
    id: world.store.byName("service", "draft_web")!.ID,
  });

  world.change((tx) => controlFeatures(tx).forEach((feature) => feature.afterRestore?.(tx)));
  assert.deepEqual([...world.store.all("leftover")], []);
  for (const name of ["trial", "draft"]) {
    assert.match(await world.fleet(`stack rm --yes --volumes ${name}`), /Removed the clone/);
  }
});

Deno.test("a clone's start is judged as that of a plain fleet up", async () => {
  await using shop = await shopWorld();
  await shop.world.fleet("stack clone shop trial");
  await shop.world.fleet("up");
  const goalOf = (stack: string) => currentDeployment(shop.world.store, stack)!.Goal;
  assert.equal(goalOf("trial"), goalOf("shop"));
});

Deno.test("a clone that has not shown that it works is not said to run", async () => {
  await using shop = await shopWorld();
  const { world } = shop;
  const stop = world.store.onApply(() => {
    const deployment = currentDeployment(world.store, "trial");
    if (deployment?.Result !== "converged") return;
    const early = { ...deployment, Result: "deploying", ReachedAt: deployment.CreatedAt } as const;
    queueMicrotask(() => world.change((tx) => tx.update("deployment", early)));
  });
  assert.match(await world.fleet("stack clone shop trial"), /trial has started, sealed/);
  stop();
});
