/** Deployments that cannot heal by themselves fail within seconds, in virtual time. */
import assert from "node:assert/strict";
import { StartError } from "@/src/core/task/controller.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Fault } from "@/src/model/tasks/task.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";

const file = (services: Record<string, object>, rules = "compose") =>
  JSON.stringify({ "x-fleet-rules": rules, services });
const APP = { image: "app:1", restart: "unless-stopped" };
const UP = { Goal: "healthy", Selection: { Services: [], Inactive: [], Scale: {} } } as const;
const ON_SSD = { placement: { constraints: ["node.labels.disk==ssd"] } };
const NO_COMMAND = 'exec: "serve": executable file not found in $PATH';

async function run(world: StackWorld, File: string, more: object = UP) {
  const first = await world.deploy(File, more);
  return { ...await world.follow(first), reason: world.record(first).Reason ?? "" };
}

async function failsSoon(world: StackWorld, File: string, cause: RegExp, more?: object) {
  const { ok, seconds, reason } = await run(world, File, more);
  assert(!ok && seconds <= 20, `${ok} after ${seconds} s: ${reason}`);
  assert.match(reason, cause);
}

/** Lets these nodes refuse the image `app:1`, until the returned set is cleared. */
function refuse(world: StackWorld, step: "beforeStart" | "beforePrepare", fault?: Fault) {
  const ids = new Set(world.nodes.map(({ id }) => id));
  for (const { id, executor } of world.nodes) {
    executor[step] = (task) => {
      if (ids.has(id) && task.Spec.ContainerSpec?.Image === "app:1") {
        throw new StartError(NO_COMMAND, fault);
      }
      return Promise.resolve();
    };
  }
  return ids;
}

const change = (world: StackWorld, id: string, spec: Partial<Node["Spec"]>) =>
  world.passWhile(world.managers.write((tx) => {
    const node = tx.get("node", id)!;
    tx.update("node", { ...node, Spec: { ...node.Spec, ...spec } });
  }));

Deno.test("a refused start fails with its cause alone, also beside a slow service", async () => {
  for (const [nodes, rules] of [[1, "compose"], [2, "swarm"], [7, "compose"]] as const) {
    for (const step of ["beforeStart", "beforePrepare"] as const) {
      for (const restart of ["always", "no"]) {
        await using world = await StackWorld.start(nodes);
        refuse(world, step);
        world.programs["slow:1"] = () => ({ health: "starting" });
        const File = file({ web: { ...APP, restart }, slow: { image: "slow:1" } }, rules);
        await failsSoon(world, File, /^shop_web: exec: "serve": [^:\n]* \$PATH$/, {});
      }
    }
  }
});

Deno.test("one refusal, or one refusing node, fails nothing", async () => {
  await using world = await StackWorld.start(2);
  refuse(world, "beforeStart").delete("n2");
  assert((await run(world, file({ web: { ...APP, deploy: { replicas: 2 } } }))).ok);
});

Deno.test("the same file succeeds once the project's node has the port free", async () => {
  await using world = await StackWorld.start(2);
  const refusing = refuse(world, "beforePrepare", { NodeOnly: true });
  await failsSoon(world, file({ web: APP }), /not found/);
  const home = world.managers.truth.get("stack", "shop")!.Home!.NodeID;
  refusing.delete(home === "n1" ? "n2" : "n1");
  await failsSoon(world, file({ web: APP }), /not found/);
  refusing.clear();
  assert.equal((await run(world, file({ web: APP }))).reason, "");
});

Deno.test("the same file tries a refused service at once, however long its back-off is", async () => {
  await using world = await StackWorld.start();
  const refusing = refuse(world, "beforeStart");
  await run(world, file({ web: APP }));
  await world.pass(1_000);
  await failsSoon(world, file({ web: APP }), /not found/);
  await world.pass(1_000);
  refusing.clear();
  assert.deepEqual(await run(world, file({ web: APP })), { ok: true, seconds: 1, reason: "" });
});

Deno.test("a commit waits for its image, but for no other refusal, and a person for none", async () => {
  const [File, commit] = [file({ web: APP }), { Repo: "home" }];
  for (const [fault, more] of [[{ Pull: true }, {}], [{}, commit]] as const) {
    await using world = await StackWorld.start();
    refuse(world, "beforePrepare", fault);
    await failsSoon(world, File, /^shop_web: exec/, more);
  }
  await using world = await StackWorld.start();
  const refusing = refuse(world, "beforePrepare", { Pull: true });
  const first = await world.deploy(File, commit);
  await world.pass(120);
  assert.equal(world.record(first).Result, "deploying");
  refusing.clear();
  assert((await world.follow(first)).ok);
});

Deno.test("a path that no node has fails the deployment", async () => {
  await using world = await StackWorld.start();
  refuse(world, "beforePrepare", { Path: "/media" });
  const volumes = [{ type: "bind", source: "/media", target: "/m", read_only: true }];
  await failsSoon(world, file({ web: { ...APP, volumes } }, "swarm"), /^shop_web: exec/, {});
});

Deno.test("fleet up changes nothing for a service that fits no node, and other clients fail at once", async () => {
  for (const deploy of [ON_SSD, { resources: { reservations: { cpus: "900" } } }]) {
    await using world = await StackWorld.start(2);
    await run(world, file({ web: APP }));
    const File = file({ web: { ...APP, image: "app:2", deploy } });
    await assert.rejects(world.deploy(File, UP), /shop_web cannot start task 1: no suitable node/);
    assert.equal(world.store.count("version"), 1);
    await failsSoon(world, File, /^shop_web: no suitable node/, {});
  }
});

Deno.test("replicas, a global service and a drained cluster without nodes fail at once", async () => {
  const few = { replicas: 2, placement: { max_replicas_per_node: 1 } };
  for (
    const [deploy, cause, Availability] of [
      [few, /max replicas/, "active"],
      [{ mode: "global", ...ON_SSD }, /no active node meets its constraints/, "active"],
      [{}, /not available for new tasks \(drain\)/, "drain"],
    ] as const
  ) {
    await using world = await StackWorld.start();
    await change(world, "n1", { Availability });
    await failsSoon(world, file({ web: { ...APP, deploy } }), cause);
  }
});

Deno.test("a deployment waits for a suitable node that is down", async () => {
  await using world = await StackWorld.start(2);
  await change(world, "n2", { Labels: { disk: "ssd" } });
  world.nodes[1]!.connected = false;
  await world.pass(60);
  const first = await world.deploy(file({ web: { ...APP, deploy: ON_SSD } }), UP);
  await world.pass(120);
  world.nodes[1]!.connected = true;
  assert((await world.follow(first)).ok);
});

Deno.test("a dependency without replicas ends the wait", async () => {
  await using world = await StackWorld.start();
  const db = { image: "db:1", deploy: { replicas: 0 } };
  const { seconds } = await run(world, file({ web: { ...APP, depends_on: ["db"] }, db }));
  assert(seconds <= 5, `${seconds} s`);
});

Deno.test("a crash loop ends the wait under Swarm's rules, and beside a database that has failed", async () => {
  for (const [others, rules] of [[{}, "swarm"], [{ db: { image: "db:1" } }, "compose"]] as const) {
    await using world = await StackWorld.start();
    world.programs["app:1"] = world.programs["db:1"] = () => ({ ends: 0.1 });
    await failsSoon(world, file({ web: APP, ...others }, rules), /shop_web: its tasks keep/, {});
  }
});

Deno.test("fleet up refuses a new service with an unknown dependency, and keeps an old one", async () => {
  await using world = await StackWorld.start();
  const File = file({ web: { ...APP, depends_on: ["database"] } });
  await assert.rejects(world.deploy(File, UP), /service web depends on a service that the file/);
  const Selection = { ...UP.Selection, Inactive: ["database"] };
  await assert.rejects(world.deploy(File, { ...UP, Selection }), /database, whose profile is not/);
  assert((await run(world, File, {})).ok);
  assert((await run(world, File)).ok);
});

Deno.test("a program that keeps ending with 0 at once is no success", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ ends: 0.1, code: 0 });
  await failsSoon(world, file({ web: { ...APP, restart: "always" } }), /its tasks keep/, UP);
});

Deno.test("a port at an address that is on no node's network fails fleet up, and is named once", async () => {
  await using world = await StackWorld.start();
  await world.passWhile(world.managers.write((tx) => {
    const node = tx.get("node", "n1")!;
    const Overlay = { ...node.Description?.Overlay, Subnets: ["192.168.1.0/24"] };
    tx.update("node", { ...node, Description: { ...node.Description, Overlay } });
  }));
  const at = (address: string) =>
    world.client.deploy("shop", {
      ...UP,
      File: file({ web: { ...APP, ports: [`${address}:8080:80`] } }),
    });
  const { Failures, Warnings } = await at("192.168.2.5");
  assert.match(`${Failures}`, /no node has the address 192.168.2.5/);
  assert.doesNotMatch(`${Warnings}`, /192.168.2.5/);
  assert.deepEqual((await at("192.168.2.5")).Failures, Failures);
  assert.equal((await at("192.168.1.5")).Failures, undefined);
});
