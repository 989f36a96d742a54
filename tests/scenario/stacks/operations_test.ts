/** Stop, start, restart and down, with real control loops and agents in virtual time. */
import assert from "node:assert/strict";
import { StartError } from "@/src/core/task/controller.ts";
import {
  findOperation,
  type Operation,
  operationsOf,
} from "@/src/features/stacks/operations/operation.model.ts";
import { Operator } from "@/ui/operate.ts";
import { LiveWorld } from "./live_world.ts";
import { newsOf } from "@/src/features/history/core/news.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { stackRestorer } from "@/src/features/stacks/deploy/core/restore_stack.ts";

const APP = { image: "app:1", restart: "unless-stopped" };
const shop = (web: object = {}, db: object = {}) => (
  { db: { ...APP, ...db }, web: { ...APP, depends_on: ["db"], ...web } }
);
const STOPS = ["stop web", "end web", "stop db", "end db"];
const EVENTS = {
  stop: STOPS,
  start: ["run db", "run web"],
  restart: ["stop db", "end db", "run db", "stop web", "end web", "run web"],
  down: STOPS,
};
type Kind = keyof typeof EVENTS;

/** @throws the output of a command that fails */
async function fleet(world: LiveWorld, line: string): Promise<string> {
  const { code, text } = await world.fleet(line);
  assert.equal(code, 0, text);
  return text;
}

const compose = (world: LiveWorld, line: string) => fleet(world, `compose -p shop ${line}`);

const SURFACES: Record<string, (world: LiveWorld, kind: Kind) => Promise<unknown>> = {
  "short commands": (world, kind) =>
    fleet(world, kind === "down" ? "down -p shop" : `${kind} shop_db shop_web`),
  "fleet compose": compose,
  async "the dashboard"(world, kind) {
    if (kind === "down") return await world.send("DELETE", "/api/fleet/stacks/shop");
    await new Operator(world.send).run(kind, ["db", "web"].map((key) => world.service(key).ID));
  },
};

async function walk(
  world: LiveWorld,
  ask: typeof SURFACES[string],
  more = () => {},
): Promise<void> {
  const containers = world.containers();
  for (const kind of ["stop", "start", "restart", "down"] as const) {
    more();
    await ask(world, kind);
    assert.deepEqual(world.events.splice(0), EVENTS[kind], kind);
    assert.deepEqual(world.containers(), kind.endsWith("start") ? containers : [], kind);
  }
  assert.equal(world.sim.store.count("service"), 0);
}

for (const [surface, ask] of Object.entries(SURFACES)) {
  Deno.test(`${surface}: each operation has its order, and keeps the containers and the rollback's target`, async () => {
    await using world = await LiveWorld.start(shop({ image: "app:0" }));
    await world.deploy(shop());
    const { PreviousSpec } = world.service("web");
    await walk(world, ask, () => assert.deepEqual(world.service("web").PreviousSpec, PreviousSpec));
  });

  Deno.test(`${surface}: a start runs what has ended or is stopped at its engine, and fails if the engine refuses`, async () => {
    await using world = await LiveWorld.start(shop({ restart: "no" }));
    const [{ executor }, containers] = [world.sim.nodes[0]!, world.containers()];
    for (
      const exit of [{ code: 0 }, { code: 1 }, {
        code: 143,
        interrupted: true,
        byPerson: true,
      }] as const
    ) {
      for (const { ID } of world.sim.store.tasksOfService(world.service("web").ID)) {
        executor.end(ID, exit);
      }
      await world.sim.pass(20);
      assert.equal(world.containers().length, 1);
      await ask(world, "start");
      assert.deepEqual(world.containers(), containers);
    }
    await ask(world, "stop");
    executor.beforeStart = () => {
      throw new StartError("port is already allocated", {});
    };
    await assert.rejects(ask(world, "start"), /db.*port is already allocated/);
    executor.beforeStart = () => {};
    await ask(world, "start");
    assert.equal(world.containers().length, 2);
  });
}

for (const [surface, ask] of Object.entries(SURFACES)) {
  Deno.test(`${surface}: a start leaves the replicas alone that run`, async () => {
    await using world = await LiveWorld.start(shop({ restart: "no", deploy: { replicas: 3 } }));
    const [{ executor }, containers] = [world.sim.nodes[0]!, world.containers()];
    const [first, second] = world.sim.store.tasksOfService(world.service("web").ID);
    executor.end(first!.ID, { code: 143, interrupted: true, byPerson: true });
    executor.end(second!.ID, { code: 1 });
    await world.sim.pass(20);
    await ask(world, "start");
    assert.deepEqual(world.containers(), containers);
    await world.sim.pass(60);
    assert.deepEqual(world.events, ["run web", "run web"]);
  });
}

/** `app` needs `db` only through a migration, and comes first by its name. */
async function withMigration(more: object = {}, condition = "service_started"): Promise<LiveWorld> {
  const world = await LiveWorld.start({ db: APP });
  world.sim.programs["migrate:1"] = () => ({ ends: 1, code: 0 });
  await world.deploy({
    app: {
      ...{ ...APP, ...more },
      depends_on: { migrate: { condition: "service_completed_successfully" } },
    },
    db: { ...APP, ...more },
    migrate: { image: "migrate:1", depends_on: { db: { condition } } },
  });
  return world;
}
const RESTARTS_OF_APP = EVENTS.restart.map((event) => event.replace("web", "app"));

Deno.test("the order holds through a service that the operation leaves out", async () => {
  {
    await using world = await withMigration();
    await compose(world, "restart app db");
    assert.deepEqual(world.events.splice(0), RESTARTS_OF_APP);
    await fleet(world, "stop shop_app shop_db");
    assert.deepEqual(world.events, ["stop app", "end app", "stop db", "end db"]);
  }
  await using world = await withMigration({ deploy: { labels: { "fleet.schedule": "@hourly" } } });
  await world.sim.pass(3_700, () => world.events.length === RESTARTS_OF_APP.length);
  assert.deepEqual(world.events, RESTARTS_OF_APP);
});

Deno.test("a start waits for a database that it needs through a finished migration", async () => {
  await using world = await withMigration({ healthcheck: { test: "ok" } }, "service_healthy");
  await fleet(world, "stop shop_app shop_db");
  world.events.length = 0;
  world.sim.programs["app:1"] = () => ({ health: "starting" });
  await fleet(world, "start -d shop_app shop_db");
  await world.sim.pass(20);
  assert.deepEqual(world.events, ["run db"]);
});

Deno.test("a restart does not wait for a dependency that is stopped at its engine", async () => {
  await using world = await LiveWorld.start(shop());
  const [db] = world.sim.store.tasksOfService(world.service("db").ID);
  world.sim.nodes[0]!.executor.end(db!.ID, { code: 143, interrupted: true, byPerson: true });
  await world.sim.pass(20);
  await compose(world, "restart web");
  assert.deepEqual(world.events, ["stop web", "end web", "run web"]);
});

Deno.test("a start says that its dependency is stopped", async () => {
  await using world = await LiveWorld.start(shop());
  await compose(world, "stop");
  await assert.rejects(fleet(world, "start shop_web"), /waiting for shop_db \(stopped\)/);
});

Deno.test("a stop calls no container stopped whose node is down", async () => {
  for (const line of ["stop shop_web", "compose -p shop stop"]) {
    await using world = await LiveWorld.start({ web: { ...APP, deploy: { mode: "global" } } }, 2);
    world.sim.nodes[1]!.connected = false;
    await world.sim.pass(60);
    const said = await fleet(world, line);
    assert.match(said, /node n2 is down: it stops its tasks when it is back/);
    assert.match(said, /stopping/i);
    assert.doesNotMatch(said, /stopped/i);
  }
});

Deno.test("stack rm has the order of a down", async () => {
  await using world = await LiveWorld.start(shop());
  await fleet(world, "stack rm -y shop");
  assert.deepEqual([world.events, world.sim.store.count("version")], [STOPS, 0]);
});

Deno.test("a restore has the order of a stop, also under a new leader", async () => {
  await using world = await LiveWorld.start(shop());
  const { sim } = world;
  await sim.passWhile(
    sim.managers.write((tx) => stackRestorer.stop({ tx } as ControlContext, "shop")),
  );
  await sim.passWhile(sim.managers.elect(true));
  await sim.pass(60);
  assert.deepEqual(world.events, STOPS);
});

Deno.test("starts that wait hold up no stop and no down, and end with it", async () => {
  for (const line of ["stop", "down"]) {
    await using world = await LiveWorld.start(shop({}, { healthcheck: { test: "ok" } }));
    world.sim.programs["app:1"] = () => ({ stop: 3, health: "starting" });
    await compose(world, "restart");
    const Services = [{ ID: "shop_db", Goal: "healthy" }];
    const start = () => world.send("POST", "/fleet/operations", { Kind: "start", Services });
    for (let i = 0; i < 100; i++) await start();
    await assert.rejects(start(), /100 stops and starts/);
    await compose(world, line);
    assert.deepEqual(world.events.slice(-4), STOPS);
    assert.ok(operationsOf(world.sim.store).every(({ Result }) => Result !== "running"));
  }
});

Deno.test("a rollback neither stops a service nor follows a failed restart", async () => {
  const deploy = { update_config: { failure_action: "rollback" } };
  await using world = await LiveWorld.start(shop({ image: "app:0", deploy }));
  await compose(world, "stop web");
  await world.deploy(shop({ deploy }));
  await compose(world, "start");
  world.sim.programs["app:1"] = () => ({ ends: 1 });
  assert.equal((await world.fleet("restart shop_web")).code, 3);
  await world.sim.pass(30);
  assert.ok(!world.sim.running("shop_web").includes("app:0"));
  await fleet(world, "service rollback -d shop_web");
  await world.sim.pass(30);
  assert.deepEqual(world.sim.running("shop_web"), ["app:0"]);
});

Deno.test("a global service stays stopped through a deployment, and gets its containers back", async () => {
  const services = { agent: { ...APP, deploy: { mode: "global" } } };
  await using world = await LiveWorld.start(services, 2);
  const containers = world.containers();
  await compose(world, "stop");
  await world.deploy(services);
  assert.deepEqual(world.containers(), []);
  assert.ok([...world.sim.store.all("deployment")].every(({ Result }) => Result === "converged"));
  await fleet(world, "start shop_agent");
  assert.deepEqual([containers.length, world.containers()], [2, containers]);
});

Deno.test("a timeout counts for one stop, and a kill ends a slow one", async () => {
  await using world = await LiveWorld.start({ web: APP });
  for (const line of ["restart -t 1", "restart"]) await compose(world, line);
  world.sim.programs["app:1"] = () => ({ stop: 25 });
  await fleet(world, "stop -d shop_web");
  await world.sim.pass(5);
  for (const line of ["kill", "start", "down -t 30"]) await compose(world, line);
  assert.deepEqual(
    world.events.filter((line) => line.startsWith("stop")),
    ["within 1 s ", "", "", "within 0 s ", "within 30 s "].map((how) => `stop ${how}web`),
  );
});

Deno.test("a new leader continues a stop, and a start ends it", async () => {
  await using world = await LiveWorld.start(shop());
  await fleet(world, "stop -d shop_db shop_web");
  await world.sim.passWhile(world.sim.managers.elect(true));
  await world.sim.pass(60);
  assert.deepEqual(world.events, STOPS);
  for (const line of ["start", "stop -d", "start"]) await fleet(world, `${line} shop_db shop_web`);
  await world.sim.pass(400);
  assert.deepEqual([world.containers().length, operationsOf(world.sim.store).length], [2, 0]);
});

Deno.test("the history has one entry for all turns of a down", async () => {
  await using world = await LiveWorld.start(shop());
  const [{ store }, kinds] = [world.sim, [] as string[]];
  store.onApply((changes) => kinds.push(...newsOf(changes, store, 0).map(({ Kind }) => Kind)));
  await compose(world, "down");
  assert.deepEqual(kinds, ["taken-down"]);
});

Deno.test("a deployment ends a down before its next turn", async () => {
  await using world = await LiveWorld.start(shop());
  await world.sim.client.down("shop");
  await world.deploy(shop());
  assert.equal(world.containers().length, 2);
});

Deno.test("an operation needs the rights to all its changes before it makes one", async () => {
  await using world = await LiveWorld.start(shop());
  const Files = {
    Secrets: [{ SecretID: "x", SecretName: "bank_key", File: { Name: "key" } }],
    Configs: [],
  };
  for (
    const [role, stacks, more] of [
      ["viewer", undefined, {}],
      ["deployer", ["blog"], {}],
      ["maintainer", undefined, { NodeID: "n1" }],
      ["maintainer", undefined, { Files }],
    ] as const
  ) {
    world.person = { id: "eve", name: "eve", role, ...(stacks && { stacks }) };
    const Services = [{ ID: "shop_db" }, { ID: "shop_web", ...more }];
    await assert.rejects(
      world.send("POST", "/fleet/operations", { Kind: "restart", Services }),
      /eve .*may/,
    );
  }
  await assert.rejects(compose(world, "down"), /eve is a maintainer/);
  assert.match(await compose(world, "kill"), /only an administrator may shorten/);
  assert.deepEqual(world.events, STOPS);
});

Deno.test("start --wait waits for health, and a restart for that of a dependency", async () => {
  await using world = await LiveWorld.start(
    shop({ depends_on: { db: { condition: "service_healthy" } } }, {
      image: "db:1",
      healthcheck: { test: "ok" },
    }),
  );
  world.sim.programs["db:1"] = () => ({ health: "unhealthy" });
  await assert.rejects(
    compose(world, "restart"),
    /Not restarted: shop_web.*shop-db-1 is unhealthy/s,
  );
  world.sim.programs["db:1"] = () => ({ health: "starting" });
  for (const line of ["stop db", "start db"]) await compose(world, line);
  await assert.rejects(
    compose(world, "start --wait --wait-timeout 9 db"),
    /has not passed its health check yet/,
  );
  await world.sim.setHealth("started");
  await compose(world, "start --wait");
});

Deno.test("compose restart takes independent services together, and finishes them after a failure", async () => {
  const services = { ...shop(), cache: { ...APP, image: "cache:1" } };
  await using world = await LiveWorld.start(services);
  await compose(world, "restart");
  const events = world.events.splice(0);
  assert.deepEqual(events.slice(0, 2).sort(), ["stop cache", "stop db"]);
  assert.ok(events.indexOf("run db") < events.indexOf("stop web"));

  world.sim.programs["cache:1"] = () => ({ stop: 8 });
  world.sim.nodes[0]!.executor.beforeStart = ({ ServiceAnnotations }) => {
    if (ServiceAnnotations?.Name === "shop_db") throw new StartError("no such user", {});
  };
  await assert.rejects(compose(world, "restart"), /cache-1 Started.*Not restarted: shop_web/s);
  assert.ok(!world.events.includes("stop web"));
});

Deno.test("a restart ends when the services in its network have followed, and names one that cannot", async () => {
  await using world = await LiveWorld.start({
    vpn: APP,
    client: { ...APP, network_mode: "service:vpn" },
  });
  await compose(world, "restart --no-deps vpn");
  assert.equal(world.events.at(-1), "run client");
  world.sim.nodes[0]!.executor.beforeStart = ({ Joins }) => {
    if (Joins) throw new StartError("no such user", {});
  };
  assert.match(
    await compose(world, "restart --no-deps vpn"),
    /shop-client-1 has not started: no such user/,
  );
});

Deno.test("restarts on one schedule have the order of a restart, and keep the containers", async () => {
  const hourly = { deploy: { labels: { "fleet.schedule": "0 * * * *" } } };
  for (const [first, last] of [["db", "web"], ["web", "db"]] as const) {
    await using world = await LiveWorld.start({
      [first]: { ...APP, ...hourly },
      [last]: { ...APP, ...hourly, depends_on: [first] },
    });
    const containers = world.containers();
    await world.sim.pass(3_700, () => world.service(last).Schedule!.Runs[0]?.State === "complete");
    const events = [first, last].flatMap((key) => [`stop ${key}`, `end ${key}`, `run ${key}`]);
    assert.deepEqual([world.events, world.containers()], [events, containers]);
  }
});

Deno.test("a wait after work on data takes no program that ends at once for running", async () => {
  for (
    const [restart, program, more, said] of [
      ["always", {}, {}, /^done $/],
      ["always", { ends: 1 }, {}, /^failed shop_web keeps ending/],
      ["no", { ends: 1 }, {}, /^failed shop_web has ended, and its restart policy/],
      ["no", { ends: 1, code: 0 }, {}, /^done shop_web has ended with exit code 0/],
      ["always", { health: "unhealthy" }, {}, /^failed shop_web is unhealthy/],
      ["always", { health: "unhealthy" }, { Goal: "started" }, /^done $/],
      ["always", {}, { NodeID: "n2" }, /^failed shop_web runs on another node/],
    ] as const
  ) {
    await using world = await LiveWorld.start({ web: { ...APP, restart } });
    await compose(world, "stop");
    world.sim.programs["app:1"] = () => program;
    await fleet(world, "start -d shop_web");
    const Services = [{ ID: "shop_web", Goal: "stable", ...more }];
    const { ID } = await world.send<Operation>("POST", "/fleet/operations", {
      Kind: "wait",
      Services,
    });
    await world.sim.pass(90);
    const { Result, Services: [web] } = findOperation(world.sim.store, ID)!;
    assert.match(`${Result} ${web!.Reason ?? ""}`, said);
  }
});

Deno.test("the dashboard's retry after a lost answer restarts nothing twice", async () => {
  await using world = await LiveWorld.start(shop());
  world.events.splice(0);
  let isLost = true;
  const operator = new Operator(async <T>(method: string, path: string, body?: unknown) => {
    const answer = await world.send<T>(method, path, body);
    if (isLost) throw new Error("lost");
    return answer;
  });
  const restart = () => operator.run("restart", ["db", "web"].map((key) => world.service(key).ID));
  await assert.rejects(restart, /lost/);
  await assert.rejects(restart, /lost/);
  isLost = false;
  await restart();
  assert.equal(operationsOf(world.sim.store).length, 1);
  assert.deepEqual(world.events.splice(0), EVENTS.restart);
  await restart();
  assert.deepEqual(world.events, EVENTS.restart, "a later restart is a new one");
});
