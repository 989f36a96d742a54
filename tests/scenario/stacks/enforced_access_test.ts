/** A command that restricts a domain returns only when the proxies enforce that. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { accessMarks } from "@/src/features/domains/core/access_marks.ts";
import { untilEnforced } from "@/src/features/domains/enforced_access.handlers.ts";
import { wantedWeb } from "@/src/features/domains/core/web_assignments.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { clusterOf } from "@/src/model/view.ts";
import { World } from "./world.ts";

const LOGIN = `ann:$2y$05$${"a".repeat(53)}`;
const file = (domain: string, labels = "{}") => ({
  "compose.yaml": `services:
  web: {image: "nginx:1", x-domains: ["${domain}"], deploy: {labels: ${labels}}}`,
});
const OPEN = "shop.example.com:80,http-only";
const WITH_LOGIN = file(OPEN, `{fleet.domain.logins: "${LOGIN.replaceAll("$", "$$$$")}"}`);

/** The proxy on h1. It gets a change only after it was asked `lag` times. */
class Proxy {
  lag = 2;
  #marks: unknown;

  constructor(readonly world: World) {
    const ServiceID = clusterOf(world.store)!.Web!.ServiceID;
    const task = { ID: "proxy1", ServiceID, NodeID: "node1", DesiredState: "running", Spec: {} };
    world.change((tx) => tx.create("task", { ...task, Status: { State: "running" } } as Task));
    this.#marks = this.#wanted();
    world.proxyAccess = () => {
      if (this.lag-- <= 0) this.#marks = this.#wanted();
      return this.#marks;
    };
  }

  #wanted = () => accessMarks(wantedWeb(this.world.store, "node1")!);

  get isCurrent(): boolean {
    return JSON.stringify(this.#marks) === JSON.stringify(this.#wanted());
  }
}

async function openShop(): Promise<World> {
  const world = new World();
  world.write(file(OPEN));
  await world.fleet("up");
  return world;
}

const CHANGES: Readonly<Record<string, (world: World) => Promise<unknown>>> = {
  "up with a new login": (world) => {
    world.write(WITH_LOGIN);
    return world.fleet("up -q -d");
  },
  "stack deploy with allowed addresses": (world) => {
    world.write(file(`${OPEN},allow=10.0.0.0/8`));
    return world.fleet("stack deploy -d shop");
  },
  "service update with a new login": (world) =>
    world.fleet(`service update -d --label-add fleet.domain.logins=${LOGIN} shop_web`),
};

for (const [name, change] of Object.entries(CHANGES)) {
  Deno.test(`${name} returns when the proxy enforces it`, async () => {
    await using world = await openShop();
    const proxy = new Proxy(world);
    await change(world);
    assert.ok(proxy.isCurrent);
    assert.ok(proxy.lag < 0);
  });
}

Deno.test("a change of a domain that is open to everybody asks no proxy", async () => {
  await using world = await openShop();
  const proxy = new Proxy(world);
  world.write(file("other.example.com:80,http-only"));
  await world.fleet("up");
  assert.equal(proxy.lag, 2);
});

Deno.test("a node that keeps the old access, or does not answer, is named after the limit", async () => {
  await using world = await openShop();
  const proxy = new Proxy(world);
  const stale = world.proxyAccess();
  proxy.lag = 0;
  await CHANGES["up with a new login"]!(world);
  const silent = () => {
    throw new FleetError("unavailable", "no answer");
  };
  for (const answer of [() => stale, silent]) {
    world.proxyAccess = answer;
    const { signal } = new AbortController();
    const failure = await untilEnforced(world.backend, ["shop_web"], { signal, limitMs: 0 });
    assert.match(failure!, /the proxy on h1 has not confirmed the logins .* of shop_web/);
  }
});

Deno.test("a node that is down is named with the change, and holds up no command", async () => {
  await using world = await openShop();
  new Proxy(world).lag = Infinity;
  world.change((tx) => {
    const node = tx.get("node", "node1")!;
    tx.update("node", { ...node, Status: { ...node.Status, State: "down" } });
  });
  const text = await CHANGES["service update with a new login"]!(world);
  assert.match(String(text), /h1 cannot confirm the logins .* of shop_web/);
});
