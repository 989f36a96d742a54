/** `up` repeats a finished service, and `restart` brings edited files and restarts dependents. */
import assert from "node:assert/strict";
import { newTask } from "@/src/core/orchestrator/new_task.ts";
import { waitsFor } from "@/src/core/scheduler/dependencies.ts";
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { shopFile, withShop } from "../updates/update_world.ts";
import { World } from "./world.ts";

/** Gives the service one task of its current spec, as its node would report it now. */
function report(world: World, key: string, State: Task["Status"]["State"]): void {
  world.change((tx) => {
    const service = tx.byName("service", `shop_${key}`)!;
    for (const { ID } of [...tx.tasksOfService(service.ID)]) tx.remove("task", ID);
    const situation = { view: tx, nowMs: tx.nowMs, newId: () => `t${world.store.index}` };
    const more: Partial<Task> = {
      NodeID: "node1",
      DesiredState: State === "running" ? State : "shutdown",
      Status: { State, Timestamp: timeText(Date.now()) },
    };
    tx.create("task", newTask(situation, service, { slot: 1 }, more));
  });
}

const runs = (world: World, key: string) => 1 + (world.spec(key).TaskTemplate!.ForceUpdate ?? 0);

Deno.test("up repeats a finished service if it is named, or its folder has changed", async () => {
  await using world = new World();
  world.write({
    "compose.yaml": `services:
  migrate: {image: app:1, volumes: ["./steps:/steps"]}
  app:
    image: app:1
    depends_on: {migrate: {condition: service_completed_successfully, restart: true}}`,
    "steps/1": "a",
  });
  const after = async (line: string) => {
    await world.fleet(line);
    const counts = [runs(world, "migrate"), runs(world, "app")];
    report(world, "migrate", "complete");
    report(world, "app", "running");
    return counts;
  };
  assert.deepEqual(await after("up"), [1, 1]);
  assert.deepEqual(await after("up"), [1, 1]);
  assert.deepEqual(await after("up app"), [1, 1]);
  assert.deepEqual(await after("up migrate"), [2, 1]);
  // The kernel's clock for files is some milliseconds coarse.
  const endMs = Date.now();
  do world.write({ "steps/2": "b" }); while (
    Deno.statSync(`${world.root}/shop/steps/2`).ctime!.getTime() <= endMs
  );
  assert.match(await world.fleet("up --dry-run"), /\.\/steps has changed/);
  assert.deepEqual(await after("up"), [3, 1]);
  assert.deepEqual(await after("up"), [3, 1]);
  const Selection = { Services: [], Inactive: [], Start: true };
  const { Plan } = await world.deploy({ ...await world.editor(), Selection, DryRun: true });
  assert.deepEqual(Plan.Services.map(({ Step }) => Step), ["update", "none"]);
  report(world, "migrate", "running");
  assert.deepEqual(await after("up migrate"), [3, 1]);
});

Deno.test("a failed migration holds up an update of the app, but not its restart", async () => {
  await using world = new World();
  world.write({
    "compose.yaml": `services:
  migrate: {image: app:1}
  app: {image: app:1, depends_on: {migrate: {condition: service_completed_successfully}}}`,
  });
  await world.fleet("up");
  report(world, "migrate", "failed");
  report(world, "app", "running");
  const { ID } = world.store.byName("service", "shop_app")!;
  world.change((tx) => {
    for (const task of [...tx.tasksOfService(ID)]) {
      tx.update("task", { ...task, RunningAt: task.CreatedAt });
    }
  });
  const waitAfter = async (change: object, query: string) => {
    const edit = (spec: ServiceSpec) => ({
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, ...change },
    });
    await world.update("app", edit, "root", query);
    return waitsFor(world.store, ID)?.Services;
  };
  assert.equal(await waitAfter({ ForceUpdate: 1 }, "&order=stop-first"), undefined);
  assert.deepEqual(await waitAfter({ ForceUpdate: 2 }, ""), ["shop_migrate"]);
});

Deno.test("a repeat stores no version, and its deployment waits for the new run", async () => {
  await using world = new World();
  world.write({ "compose.yaml": "services: {migrate: {image: app:1}}" });
  await world.fleet("up");
  for (const State of ["complete", "failed"] as const) {
    report(world, "migrate", State);
    await world.fleet("up migrate");
  }
  assert.deepEqual([runs(world, "migrate"), world.versions().length], [3, 1]);
  const { Services: [run] } = world.store.get("deployment", "shop.1")!;
  const { SpecVersion } = world.store.byName("service", "shop_migrate")!;
  assert.deepEqual([run!.Changed, run!.Spec], [true, SpecVersion!.Index]);
  report(world, "migrate", "complete");
  await world.fleet("up --scale migrate=2 migrate");
  assert.equal(world.versions().length, 2);
});

Deno.test("a safe update that only restarts services stores no version", async () => {
  using world = await withShop();
  const Selection = { Services: ["app"], Inactive: [], ForceRecreate: true };
  const again = async () => {
    await world.deploy(shopFile(), { Safe: true, Selection });
    return [await world.ended(), [...world.store.all("version")].length];
  };
  // The first one adds the warnings of a safe update.
  assert.deepEqual([await again(), await again()], [["updated", 2], ["updated", 2]]);
});

const SHOP = {
  "compose.yaml": `services:
  db: {image: app:1, volumes: ["./motd:/motd:ro"], secrets: [key], configs: [conf]}
  web: {image: app:1, depends_on: {db: {condition: service_started, restart: true}}, configs: [conf]}
  edge: {image: app:1, depends_on: {web: {condition: service_started, restart: true}}}
  cron: {image: app:1, depends_on: [db]}
secrets: {key: {file: ./key}}
configs: {conf: {file: ./conf}}`,
  ...{ motd: "one", key: "one", conf: "one" },
};

/** No task runs here, so the services have no replicas to wait for. */
async function shop(): Promise<World> {
  const world = new World();
  world.write(SHOP);
  await world.fleet("up --scale db=0 --scale web=0 --scale edge=0 --scale cron=0");
  world.store.onApply((changes) => {
    for (const { table, object } of changes) {
      if (table !== "service" || object.UpdateStatus?.State !== "updating") continue;
      const done = { ...object, UpdateStatus: { State: "completed" } } as const;
      queueMicrotask(() => world.change((tx) => tx.update("service", done)));
    }
  });
  return world;
}

/** The ends of the contents of the service's secrets and configs. */
function contents(world: World, key: string): string[] {
  const { Secrets = [], Configs = [] } = world.container(key);
  return [
    ...Secrets.map(({ SecretID }) => world.store.get("secret", SecretID!)!),
    ...Configs.map(({ ConfigID }) => world.store.get("config", ConfigID!)!),
  ].map(({ Spec }) => atob(Spec.Data!).slice(-3));
}

Deno.test("restart goes on to the services that depend on it with restart: true", async () => {
  await using world = await shop();
  const restarted = async (line: string) =>
    (await world.fleet(`restart -q ${line}`)).match(/(?<=shop_)\w+(?= restarted)/g);
  assert.deepEqual(await restarted("shop_db"), ["db", "web", "edge"]);
  assert.deepEqual(await restarted("--no-deps shop_db"), ["db"]);
  assert.deepEqual(await restarted("shop_edge shop_web"), ["web", "edge"]);
});

Deno.test("restart brings edited files to its services, and no other change", async () => {
  await using world = await shop();
  const versions = world.versions();
  for (const text of ["two", "six", "ten", "end"]) {
    const file = SHOP["compose.yaml"].replaceAll("app:1", "app:2");
    world.write({ motd: text, conf: text, "compose.yaml": file });
    assert.match(await world.fleet("restart -q --no-deps shop_db"), /gets the edited \/motd/);
    assert.deepEqual([contents(world, "db"), contents(world, "web")], [[text, "one", text], [
      "one",
    ]]);
  }
  assert.match(world.container("db").Image!, /^app:1/);
  assert.deepEqual(world.versions(), versions);
  const copies = [...world.store.all("secret")].filter(({ Spec }) => PACKED_LABEL in Spec.Labels!);
  assert.equal(copies.length, 4, "the version's, the last two specs', and one for the next sweep");
  await world.fleet("restart -q --no-deps shop_web");
  assert.deepEqual(contents(world, "web"), ["end"]);
});

Deno.test("restart says what it cannot bring, and restarts anyway", async () => {
  await using world = await shop();
  await world.rotate("secret", "shop_key", "new", "root");
  assert.match(await world.fleet("restart -q shop_db"), /secret shop_key differs from its file/);
  world.write({ ...SHOP, motd: "old" }, "copy/shop");
  world.write({ "compose.yaml": "services: [", motd: "two" });
  for (
    const [at, why] of [["", "/motd:"], ["copy/shop", "another folder"], ["shop", "compose.yaml"]]
  ) {
    const said = await world.fleet("restart -q --no-deps shop_db", { at: at! });
    assert.match(said, new RegExp(`shop_db restarted.*keeps its copy of .*${why}.*fleet up`, "s"));
  }
  assert.deepEqual(contents(world, "db"), ["one", "new", "one"]);
});

Deno.test("a reload says that it sees no edited file", async () => {
  await using world = await shop();
  for (const line of ["kill -s HUP db", "exec db nginx -s reload"]) {
    const { text } = await world.run(`compose ${line}`);
    assert.match(text, /db has a copy of \/motd: .*"fleet compose restart db"/);
  }
  assert.doesNotMatch((await world.run("compose exec db ls")).text, /a copy/);
});
