/** What `fleet compose run` creates. No task runs here: `tests/scenario/services/one_off_test.ts` has the rest. */
import assert from "node:assert/strict";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { takeStep } from "@/src/features/stacks/one_offs/life_cycle.core.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { forgetSuperseded } from "@/src/core/orchestrator/superseded.ts";
import { STACK, World } from "./world.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

const FILES = {
  "compose.yaml": `services:
  db: {image: "postgres:17", volumes: ["rows:/rows"]}
  web:
    image: app:1
    command: serve
    restart: always
    container_name: site
    depends_on: [db]
    ports: ["8080:80"]
    environment: {A: file, B: file}
    healthcheck: {test: "true"}
    labels: {traefik.enable: "true", traefik.http.routers.a.rule: "Host(\`b.test\`)"}
    deploy: {labels: {fleet.domain: a.test}, resources: {reservations: {memory: 8M}}}
    volumes: ["files:/files", "/modules", "./conf:/conf:ro"]
    secrets: [key]
  tool: {image: app:1, profiles: [tools], depends_on: [cache]}
  cache: {image: app:1, profiles: [tools]}
volumes: {rows: , files: }
secrets: {key: {file: ./key}}
`,
  key: "one",
  "conf/a": "one",
};

function shop(): World {
  const world = new World();
  world.write(FILES);
  return world;
}

/** This world's socket refuses to upgrade a connection, so the command ends there, and the service stays. */
async function run(world: World, line: string, place?: Parameters<World["run"]>[1]) {
  const { text } = await world.run(`compose run ${line}`, place);
  assert.match(text, /^Error response from daemon: HTTP status 400\n$/m);
  assert.doesNotMatch(text, /label/);
  const one = world.services().findLast(({ OneOff }) => OneOff)!;
  return { ...one, container: one.Spec.TaskTemplate!.ContainerSpec! };
}

const names = (world: World) =>
  world.services().filter(({ OneOff }) => !OneOff).map(({ Spec }) => Spec.Name).sort();

Deno.test("before the first up, run starts the dependencies and not the service", async () => {
  await using world = shop();
  const { Spec, Domains, container } = await run(world, "--rm web migrate --to $5");
  assert.deepEqual(names(world), ["shop_db"]);
  assert.match(Spec.Name!, /^shop_web-run-\w{6}$/);
  assert.deepEqual(container.Args, ["migrate", "--to", "$5"]);
  assert.deepEqual(container.Secrets!.at(-1)!.File!.Name, "key");
  assert.deepEqual(mountsOf(Spec).map(({ Source, Target }) => [Source, Target]).slice(0, 2), [
    ["shop_files", "/files"],
    [undefined, "/modules"],
  ]);
  assert.deepEqual(Spec.TaskTemplate!.RestartPolicy, { Condition: "none" });
  assert.deepEqual([Spec.EndpointSpec!.Ports, Domains], [undefined, undefined]);
  assert.deepEqual(Spec.TaskTemplate!.Networks!.map(({ Aliases }) => Aliases), [undefined]);
  assert.deepEqual(Object.keys(container.Labels!).filter((one) => /traefik|-name/.test(one)), []);
  await run(world, "tool");
  assert.deepEqual(names(world), ["shop_cache", "shop_db"]);
});

Deno.test("the flags mean what the file's keys mean", async () => {
  await using world = shop();
  const { Spec, container } = await run(
    world,
    "--no-deps -e A=flag -e C -u 5 -w /w --entrypoint sh -v rows:/r:ro -v other:/o -p 81:80 web",
    { variables: { C: "shell" } },
  );
  assert.deepEqual(names(world), []);
  const { Env, User, Dir, Command, Args } = container;
  assert.deepEqual({ Env, User, Dir, Command, Args }, {
    ...{ Env: ["A=flag", "B=file", "C=shell"], User: "5", Dir: "/w" },
    ...{ Command: ["sh"], Args: undefined },
  });
  const sourceAt = (path: string) => mountsOf(Spec).find(({ Target }) => Target === path)?.Source;
  assert.deepEqual(["/files", "/r", "/o"].map(sourceAt), ["shop_files", "shop_rows", "other"]);
  assert.deepEqual(Spec.EndpointSpec!.Ports!.map(({ PublishedPort }) => PublishedPort), [81]);
  assert.equal(Spec.Labels!["io.fleet.depends-on"], undefined);
});

Deno.test("run with changed files changes no service, and stores no version", async () => {
  await using world = shop();
  await world.fleet("up");
  const before = [world.services(), world.versions()];
  world.write({ key: "two", "conf/a": "two" });
  const { ID, container } = await run(world, "web true");
  assert.deepEqual([world.services().filter((one) => one.ID !== ID), world.versions()], before);
  const key = world.store.get("secret", container.Secrets!.at(-1)!.SecretID!)!;
  assert.equal(key.Spec.Data, btoa("two"));
  assert.match(await world.refused("compose run -P web"), /8080/);
  assert.match(await world.fleet("up"), /Updating service shop_web/);
});

Deno.test("a one-off container is no orphan, is in no backup, runs once, and goes with down", async () => {
  await using world = shop();
  await world.fleet("up");
  const { Spec: { Name } } = await run(world, "-d web true");
  assert.doesNotMatch(await world.fleet("up --remove-orphans"), /-run-/);
  assert.doesNotMatch(await world.fleet("stack export shop"), /-run-/);
  assert.equal(stateOf(world.store, "shop").Services.length, 2);
  assert.match(await world.refused(`service update -d --force ${Name}`), /runs only once/);
  await world.fleet("down");
  assert.deepEqual(world.services().map(({ Spec }) => Spec.Name), ["fleet-proxy"]);
});

Deno.test("the files that were sent for a one-off container go with it", async () => {
  await using world = shop();
  await world.fleet("up", { remote: true });
  const secrets = () => [...world.store.all("secret")].map(({ ID }) => ID);
  const before = secrets();
  for (const text of ["one", "two"]) {
    world.write({ "conf/a": text });
    const { ID } = await run(world, "web true", { remote: true });
    assert.equal(secrets().length, before.length + Number(text === "two"));
    world.change((tx) => takeStep(tx, ID, "remove"));
    assert.deepEqual(secrets(), before);
  }
});

Deno.test("a deployer runs only in her stacks, and gets no host access", async () => {
  await using world = shop();
  const dora = { as: "dora", remote: true };
  await run(world, "web true", dora);
  assert.match(await world.refused("compose run -v /etc:/e web", dora), /amounts to root/);
  assert.match(
    await world.refused("compose run -v other:/e --cap-add SYS_ADMIN web", dora),
    /SYS_ADMIN/,
  );
  assert.match(await world.refused("compose -p bank run --no-deps web", dora), /may only change/);
  await world.run("compose -p bank run --no-deps web");
  const { ID } = world.services().findLast(({ Spec }) => Spec.Name!.startsWith("bank_"))!;
  await assert.rejects(
    world.ask("POST", `${STACK}/runs/${ID}`, {}, "dora"),
    /no one-off container/,
  );
  await assert.rejects(world.ask("POST", `/fleet/stacks/bank/runs/${ID}`, {}, "dora"), /may only/);
});

Deno.test("run refuses lost data, and a node that cannot attach", async () => {
  await using world = new World({ hasDisk: true });
  world.write(FILES);
  await world.fleet("up");
  world.change((tx) => {
    const node = tx.get("node", "node1")!;
    const Levels = { ...node.Description!.Levels, kernel: 2 };
    const Spec = { ...node.Spec, Role: "worker" } as const;
    tx.update("node", {
      ...node,
      Role: "worker",
      Spec,
      Description: { ...node.Description, Levels },
    });
  });
  assert.match(await world.refused("compose run db psql"), /another version of fleet/);
  world.change((tx) => {
    const node = tx.get("node", "node1")!;
    tx.update("node", { ...node, Description: { ...node.Description, Levels: OWN_LEVELS } });
  });
  await run(world, "-d db psql");
  world.disk.delete("shop_rows");
  assert.match(await world.refused("compose run -d db psql"), /volume shop_rows .* is missing/);
});

Deno.test("only its creator attaches to a one-off container, and only once", async () => {
  await using world = shop();
  const Folder = { Path: "/", Home: "/" };
  const create = async (Name: string, as: string, volumes = "") => {
    const File = `services: {web: {image: "app:1", volumes: [${volumes}]}}`;
    const { Services } = await world.deploy({ File, Folder, Run: { Service: "web", Name } }, as);
    return Services[0]!.ID;
  };
  const attach = (id: string, as: string) => world.ask("POST", `${STACK}/runs/${id}`, {}, as);
  const [roots, doras] = [await create("a", "root", "/:/host"), await create("b", "dora")];
  await assert.rejects(attach(roots, "dora"), /no one-off container/);
  await assert.rejects(attach(doras, "root"), /no one-off container/);
  for (const [id, as] of [[roots, "root"], [doras, "dora"]] as const) {
    await attach(id, as);
    await assert.rejects(attach(id, as), /no one-off container/);
  }
  for (const line of ["POST exec", "POST attach", "GET archive", "PUT archive"]) {
    const [method, what] = line.split(" ") as [string, string];
    const asked = world.ask(method, `/containers/shop_a/${what}`, undefined, "dora");
    await assert.rejects(asked, /dora is a deployer and may not send .*: ask an administrator/);
  }
});

const WITH_FILES = `services:
  db: {image: "postgres:17", secrets: [key], configs: [conf]}
  web: {image: app:1, secrets: [key], configs: [conf], depends_on: [db]}
secrets: {key: {file: ./key}}
configs: {conf: {file: ./conf/a}}
`;

const filesOf = (world: World) => [...world.store.all("secret"), ...world.store.all("config")];

Deno.test("a one-off container has its own copies of differing secrets and configs", async () => {
  for (const as of ["root", "dora"]) {
    await using world = shop();
    const place = { as, remote: true };
    world.write({ "compose.yaml": WITH_FILES });
    await world.fleet("up", place);
    const before = filesOf(world);
    world.write({ key: "stale", "conf/a": "stale" });
    const { Spec, container } = await run(world, "web true", place);
    const own = [
      ["secret", container.Secrets![0]!.SecretID!],
      ["config", container.Configs![0]!.ConfigID!],
    ] as const;
    const sweep = () =>
      world.change((tx) => {
        for (const [kind, id] of own) if (forgetSuperseded(tx, kind, id)[0]) tx.remove(kind, id);
      });
    sweep();
    for (const [kind, id] of own) assert.equal(world.store.get(kind, id)!.Spec.Data, btoa("stale"));
    assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
    await world.fleet(`service rm ${Spec.Name}`);
    sweep();
    assert.deepEqual(filesOf(world), before);
  }
});

for (const line of ["run web true", "up -d --no-recreate", "up -d --no-recreate cache"]) {
  Deno.test(`compose ${line} adds a service, and leaves the running ones alone`, async () => {
    await using world = shop();
    const file = (more: string) => WITH_FILES.replace("services:", `services:\n  ${more}`);
    world.write({ "compose.yaml": file("old: {image: app:1}") });
    await world.fleet("up");
    await world.fleet("stack update --always-safe shop");
    const before = [world.services(), filesOf(world)];
    world.write({
      "compose.yaml": file("cache: {image: app:1, secrets: [key]}").replace("[db]", "[db, cache]"),
      ...{ key: "stale", "conf/a": "stale" },
    });
    const calls: string[] = [];
    world.beforeCall = (method) => {
      calls.push(method);
      assert.notEqual(method, "stack.deploy-safely");
    };
    const variables = line.startsWith("run") ? { COMPOSE_REMOVE_ORPHANS: "1" } : {};
    const { text } = await world.run(`compose ${line}`, { variables });
    assert(calls.includes("stack.deploy"), text);
    assert.match(text, /secret shop_key differs from its file, and stays/);
    const others = world.services().filter((one) => !one.OneOff && one.Spec.Name !== "shop_cache");
    const files = filesOf(world).filter(({ Spec }) => !Spec.Name!.includes("run-"));
    assert.deepEqual([others, files], before);
  });
}

Deno.test("down -v deletes the volumes that only run has used, and no external one", async () => {
  for (const line of ["compose down -v", "down -v"]) {
    await using world = new World({ hasDisk: true });
    world.write({
      "compose.yaml": `services: {web: {image: "app:1", volumes: ["data:/d", "far:/f"]}}
volumes: {data: , far: {external: true}}`,
    });
    world.put("far");
    const { ID } = await run(world, "-v other:/o web generate");
    world.change((tx) => takeStep(tx, ID, "remove"));
    assert.match(await world.fleet(line), /Removing volume shop_data on h1/);
    assert.deepEqual([...world.disk.keys()].sort(), ["far", "other"]);
  }
});
