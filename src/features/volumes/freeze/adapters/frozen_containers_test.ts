import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { EngineVolumes } from "../../inventory/adapters/engine_volumes.ts";
import { FrozenContainers } from "./frozen_containers.ts";
import { watchFreezes } from "@/src/adapters/docker/freeze_times.ts";

Deno.test("no container stays frozen when another one cannot be frozen", async () => {
  const clock = new ManualClock();
  const folder = await Deno.makeTempDir({ prefix: "fleet-frozen-" });
  try {
    const frozen = new Set<string>();
    const engine = {
      inspect: () => Promise.resolve(undefined),
      async freeze(id: string, verb: "pause" | "unpause") {
        if (verb === "unpause") return void frozen.delete(id);
        if (id === "broken") throw new Error("cannot pause container broken");
        await clock.settle();
        frozen.add(id);
      },
    } as unknown as EngineVolumes;
    const containers = new FrozenContainers(engine, `${folder}/frozen.json`, silentLogger);
    const work = containers.during(["broken", "slow"], () => Promise.resolve());
    await assert.rejects(work, /cannot pause container broken/);
    await clock.settle();
    assert.deepEqual([...frozen], []);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

/**
 * Creates an `EngineVolumes` on a fake engine that tracks its paused containers in `paused`.
 * Without `isInspected`, an inspection shows no pause, as if the pause came just after it.
 */
function engineWith(paused: Set<string>, { isInspected = false } = {}): EngineVolumes {
  const request: EngineApi["request"] = (_method, path) => {
    if (path.startsWith("/containers/json")) {
      return Promise.resolve(Response.json([...paused].map((Id) => ({ Id }))));
    }
    const [, , id = "", verb] = path.split("/");
    const State = { Pid: 0, ...(isInspected && paused.has(id) && { Status: "paused" }) };
    if (verb === "json") return Promise.resolve(Response.json({ Id: id, State }));
    if (paused.has(id) === (verb === "pause")) {
      const state = paused.has(id) ? "already paused" : "not paused";
      return Promise.reject(new EngineError(409, `Container ${id} is ${state}`));
    }
    if (!paused.delete(id)) paused.add(id);
    return Promise.resolve(new Response(null, { status: 204 }));
  };
  return new EngineVolumes({ socket: "", version: () => Promise.resolve("1.41"), request });
}

Deno.test("a container that a person has paused stays paused", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-frozen-" });
  const path = `${folder}/frozen.json`;
  const paused = new Set(["by-hand"]);
  const containers = new FrozenContainers(engineWith(paused), path, silentLogger);
  // A container that mounts the volume twice appears twice in the list.
  const during = (work: () => Promise<void>) => containers.during(["by-hand", "db", "db"], work);
  try {
    await t.step("and its pause is not taken for fleet's", async () => {
      const watches = ["by-hand", "db"].map(watchFreezes);
      const engine = engineWith(paused, { isInspected: true });
      await new FrozenContainers(engine, path, silentLogger)
        .during(["by-hand", "db"], () => Promise.resolve());
      assert.deepEqual(watches.map((wasFrozen) => wasFrozen()), [false, true]);
    });
    await t.step("after the work", async () => {
      await during(() => Promise.resolve(assert.deepEqual([...paused], ["by-hand", "db"])));
      assert.deepEqual([...paused], ["by-hand"]);
    });
    await t.step(
      "if the agent is killed during the work",
      () => during(async () => assert.deepEqual(JSON.parse(await Deno.readTextFile(path)), ["db"])),
    );
    await t.step("and is told from the containers that fleet has frozen", () =>
      during(async () => {
        const found = await containers.pausedByPeople(new AbortController().signal);
        assert.deepEqual(found, ["by-hand"]);
      }));
    await t.step("if the list cannot be written", async () => {
      const failing = new FrozenContainers(engineWith(paused), `${folder}/no/list`, silentLogger);
      await assert.rejects(failing.during(["by-hand", "db"], () => Promise.resolve()));
      await failing.close();
      assert.deepEqual([...paused], ["by-hand"]);
    });
    await t.step("if the agent ends during the work", () =>
      during(async () => {
        await containers.close();
        assert.deepEqual([...paused], ["by-hand"]);
      }));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("a freeze that runc gives up on a busy machine is tried again, a few times", async () => {
  const freeze = (failures: number) => {
    const request = () =>
      failures-- > 0
        ? Promise.reject(new EngineError(500, "OCI runtime pause failed: unable to freeze"))
        : Promise.resolve(new Response(null, { status: 204 }));
    return new EngineVolumes({ request } as unknown as EngineApi)
      .freeze("db", "pause", new AbortController().signal);
  };
  await freeze(3);
  await assert.rejects(freeze(100), /unable to freeze/);
});

Deno.test("a long freeze delays only the calls that share a container with it", async () => {
  const [folder, paused] = [await Deno.makeTempDir({ prefix: "fleet-frozen-" }), new Set<string>()];
  const containers = new FrozenContainers(engineWith(paused), `${folder}/list`, silentLogger);
  const [end, order] = [Promise.withResolvers<void>(), [] as string[]];
  const long = containers.during(["db"], () => end.promise);
  const same = containers.during(["web", "db"], async () => order.push([...paused].sort().join()));
  await containers.during(["other"], async () => order.push("other"));
  end.resolve();
  await Promise.all([long, same]).finally(() => Deno.remove(folder, { recursive: true }));
  assert.deepEqual([order, paused.size], [["other", "db,web"], 0]);
});
