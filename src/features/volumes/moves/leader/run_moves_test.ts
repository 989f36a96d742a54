import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { storeWith, task } from "@/tests/support/problem_state.ts";
import { until } from "@/tests/support/until.ts";
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { perform } from "@/src/core/control/perform.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { runMoves } from "./run_moves.ts";
import { type LeaderVolumesOptions, VolumeWork } from "../../jobs/volume_work.leader.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { moveOf } from "../move_job.model.ts";

const OFFER = {
  port: 1,
  ticket: "",
  certificate: "",
  sizes: [1],
  strangers: [],
};

const FETCHED = { Bytes: 1, Labels: [], PauseMs: 0, Patch: { Sizes: [], AfterMs: 0, WorkMs: 0 } };

/** Sets up a leader, its store and two nodes. `node1` holds the volumes with these `names`. */
function world(
  answer: (nodeId: string, what: string, name: string, query: URLSearchParams) => Promise<unknown>,
  names: readonly string[] = ["data"],
) {
  const clock = new ManualClock();
  const store = new MemoryStore(FEATURES);
  /** Set `refusal.isOn` to make the managers reject all writes. */
  const refusal = { isOn: false };
  let ids = 0;
  const newId = () => `id${++ids}`;
  const call = ((method, args) =>
    Promise.resolve().then(() => {
      if (refusal.isOn) throw new FleetError("unavailable", "no space left for the log");
      const tx = new Transaction(store, clock.now());
      const result = perform({ ...controlContext(), tx, newId, nowMs: clock.now() }, method, args);
      if (tx.size > 0) store.apply(store.index + 1, tx.changes());
      return result;
    })) as LeaderVolumesOptions["perform"];
  const tx = new Transaction(store, clock.now());
  for (const ID of ["node1", "node2"]) {
    const Description = {
      Hostname: ID,
      Levels: OWN_LEVELS,
      Volumes: {},
    };
    tx.create("node", { ID, Spec: {}, Status: { State: "ready" }, Description } as Node);
  }
  for (const ID of names) tx.create("volume", { ID, Places: [{ NodeID: "node1" }] });
  store.apply(store.index + 1, tx.changes());

  const ask = (nodeId: string, path: string) =>
    Promise.resolve(resultLines(async () => {
      const [what = "", query] = path.split("?");
      const asked = new URLSearchParams(query);
      const name = asked.get("name") ??
        JSON.parse(asked.get("names") ?? "null")?.[0] ??
        JSON.parse(asked.get("parts") ?? "null")?.[0].name;
      const result = await answer(nodeId, what, name, asked);
      if (what === "data-offer") return OFFER;
      if (what === "data-present") return result ?? [];
      if (what === "data-replace" || what === "data-tasks") return [];
      return what === "data-fetch" ? FETCHED : result ?? null;
    }));
  const lead = () => {
    const leading = new AbortController();
    const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform: call });
    runMoves(work, leading.signal);
    return () => leading.abort();
  };
  /** The record with its running move, as clients see it. */
  const volume = (name = "data") => {
    const stored = store.get("volume", name);
    const Move = moveOf(store, name);
    return stored && { ...stored, ...(Move && { Move }) };
  };
  const beginMove = (to: string, name = "data") =>
    call("volume.move" as "volume.moved", { name, to } as never);
  const beginDrain = () =>
    call("volume.move" as "volume.moved", { name: "data", to: "node2", isForDrain: true } as never);
  const moveTo = async (to: string) => {
    await beginMove(to);
    for (let turn = 0; turn < 50 && volume()?.Move; turn++) await clock.advance(1_000);
    assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), [to]);
  };
  return { clock, lead, volume, beginMove, beginDrain, moveTo, refusal, call, store };
}

Deno.test("a new leader has the source set its data aside, unless the data has moved back", async () => {
  let isLost = true;
  const leftOn: string[] = [];
  const { clock, lead, moveTo } = world((nodeId, what) => {
    if (what !== "data-leave") return Promise.resolve();
    return isLost ? Promise.reject(new Error("lost")) : Promise.resolve(leftOn.push(nodeId));
  });
  const stop = lead();
  await moveTo("node2");
  await moveTo("node1");
  stop();
  isLost = false;
  const stopNext = lead();
  for (let turn = 0; turn < 3; turn++) await clock.advance(60_000);
  assert.deepEqual(leftOn, ["node2"]);
  stopNext();
});

Deno.test("the pause of a move counts from the stop of the tasks, also after a change of leader", async () => {
  let isInUse = true;
  const { clock, lead, volume, beginMove, call } = world((_, what) =>
    what === "data-replace" && isInUse
      ? Promise.reject(new FleetError("conflict", "a container uses the data"))
      : Promise.resolve()
  );
  const stop = lead();
  await beginMove("node2");
  await clock.advance(20_000);
  assert.equal(volume()?.Move?.Phase, "switch");
  // A later write to the record is not the stop.
  await call("volume.progress", { id: volume()!.Move!.ID, move: { Bytes: 7 } });
  stop();
  const stopNext = lead();
  await clock.advance(20_000);
  isInUse = false;
  await clock.advance(1_000);
  const pauseMs = volume()?.LastMove?.PauseMs ?? 0;
  assert(pauseMs >= 39_000 && pauseMs <= 41_000, `${pauseMs} ms`);
  stopNext();
});

Deno.test("a move fails before any copy if the target cannot get a task's image", async () => {
  const asked: string[] = [];
  const { clock, lead, volume, beginMove, store } = world((_, what) => {
    asked.push(what);
    return what === "volume-image" ? Promise.reject(new Error("No such image")) : Promise.resolve();
  });
  const Mounts = [{ Type: "volume", Source: "data", Target: "/data" }];
  const running = task("running", {}, {
    ...{ NodeID: "node1", ServiceAnnotations: { Name: "web" } },
    Spec: { ContainerSpec: { Image: "own:1", Mounts } },
  });
  storeWith({ task: [running] }, store);
  const stop = lead();
  await beginMove("node2");
  await clock.advance(1_000);
  assert.match(volume()?.LastMove?.Problem ?? "", /^node2 cannot get the image of web; .*No such/);
  assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), ["node1"]);
  assert(!asked.includes("data-offer"));
  stop();
});

Deno.test("a move fails before the target changes if a mount outgrows the limits in the pause", async () => {
  const asked: string[] = [];
  const { lead, volume, beginMove, store, clock } = world((_, what) => {
    asked.push(what);
    if (what !== "project-content") return Promise.resolve();
    const hasGrown = volume()?.Move?.Phase === "switch";
    return Promise.resolve(
      hasGrown ? { State: "unfit", Obstacle: "is too large" } : { State: "known", Digest: "" },
    );
  });
  const Originals = { NodeID: "node1", Files: [{ Source: "/p/c", Target: "/c", CopyID: "c" }] };
  const TaskTemplate = { ContainerSpec: { Configs: [{ ConfigID: "c", File: { Name: "/c" } }] } };
  const Places = [{ NodeID: "node1", Users: [{ Slot: "web.1", At: "2026-01-01T00:00:00Z" }] }];
  storeWith({
    service: [{ ID: "web", Spec: { Name: "web", TaskTemplate }, Originals }],
    task: [task("shutdown", {}, { ServiceID: "web", NodeID: "node1", Originals })],
  }, store);
  const tx = new Transaction(store, clock.now());
  tx.update("volume", { ...volume()!, Places });
  store.apply(store.index + 1, tx.changes());
  const stop = lead();
  await beginMove("node2");
  // The digests of the files take real time.
  await until("the move ends", () => clock.advance(100).then(() => !volume()?.Move));
  stop();
  assert.match(volume()!.LastMove!.Problem ?? "", /^web would get an older \/p\/c, because it is/);
  assert.deepEqual([asked.includes("data-offer"), asked.includes("data-replace")], [true, false]);
});

Deno.test("a move goes on after its end could not be stored", async () => {
  let adoptions = 0;
  const { clock, lead, volume, beginMove, refusal } = world((_, what) => {
    if (what === "data-replace" && ++adoptions === 1) refusal.isOn = true;
    return Promise.resolve();
  });
  const stop = lead();
  await beginMove("node2");
  await clock.advance(20_000);
  assert.equal(volume()?.Move?.Phase, "switch");
  refusal.isOn = false;
  await clock.advance(20_000);
  assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), ["node2"]);
  stop();
});

/** Sets up 20 moves, requested in the order of `names`. No transfer ends before `finish`. */
async function manyMoves() {
  const names = Array.from({ length: 20 }, (_, at) => `data${99 - at}`);
  const slow = Promise.withResolvers<void>();
  const begun = new Set<string>();
  const cluster = world(async (_, what, name) => {
    if (what !== "data-fetch") return;
    begun.add(name);
    await slow.promise;
  }, names);
  for (const name of names) {
    await cluster.beginMove("node2", name);
    await cluster.clock.advance(1_000);
  }
  return { ...cluster, names, begun, finish: () => slow.resolve() };
}

Deno.test("eight moves run at once, and the others wait their turn without a time limit", async () => {
  const { clock, lead, volume, names, begun, finish } = await manyMoves();
  const stop = lead();
  await clock.advance(24 * 3_600_000);
  assert.deepEqual([...begun], names.slice(0, 8));
  finish();
  for (let turn = 0; turn < 100; turn++) await clock.advance(1_000);
  for (const name of names) {
    assert.deepEqual(volume(name)?.Places.map(({ NodeID }) => NodeID), ["node2"], name);
  }
  stop();
});

Deno.test("a waiting move can be cancelled, and never starts", async () => {
  const { clock, lead, volume, call, names, begun, finish } = await manyMoves();
  const stop = lead();
  const name = names[8]!;
  await call("job.cancel", { name, of: "volume", kinds: ["move"] });
  finish();
  for (let turn = 0; turn < 100; turn++) await clock.advance(1_000);
  assert.deepEqual(volume(name)?.Places.map(({ NodeID }) => NodeID), ["node1"]);
  assert.deepEqual([...begun].sort(), names.filter((other) => other !== name).sort());
  stop();
});

Deno.test("a new leader does not make a move wait whose tasks are stopped", async () => {
  const { clock, lead, volume, call, names, begun } = await manyMoves();
  const stopped = names.slice(10);
  for (const name of stopped) {
    await call("volume.progress", { id: volume(name)!.Move!.ID, move: { Phase: "switch" } });
  }
  const stop = lead();
  await clock.advance(1_000);
  assert.deepEqual([...begun], stopped);
  stop();
});

Deno.test("a waiting move fails when its node is lost, so that a failover can begin", async () => {
  const names = Array.from({ length: 9 }, (_, at) => `data${at}`);
  const { clock, lead, volume, beginMove, store } = world((_, what, name) => {
    if (name === "data8") return Promise.reject(new FleetError("unavailable", "node1 is down"));
    return what === "data-fetch" ? new Promise(() => {}) : Promise.resolve();
  }, names);
  const stop = lead();
  for (const name of names) await beginMove("node2", name);
  await clock.advance(30_000);
  assert.equal(volume("data8")?.Move?.Phase, "copy");
  const tx = new Transaction(store, clock.now());
  tx.update("node", { ...store.get("node", "node1")!, Status: { State: "down" } });
  store.apply(store.index + 1, tx.changes());
  await clock.advance(30_000);
  assert.equal(volume("data8")?.Move, undefined);
  assert.match(volume("data8")?.LastMove?.Problem ?? "", /node1 is down/);
  stop();
});

Deno.test("a move does not take a removed target for an old node", async () => {
  const { clock, lead, volume, beginMove, store } = world(
    (nodeId) =>
      store.get("node", nodeId)
        ? Promise.resolve()
        : Promise.reject(new FleetError("not-found", `${nodeId} was removed`)),
    ["/srv/data"],
  );
  await beginMove("node2", "/srv/data");
  const tx = new Transaction(store, clock.now());
  tx.remove("node", "node2");
  store.apply(store.index + 1, tx.changes());
  const stop = lead();
  await clock.advance(30_000);
  assert.equal(volume("/srv/data")?.LastMove?.Problem, "node2 was removed");
  stop();
});

Deno.test("a move to a node of another version is refused", async () => {
  const { beginMove, store, clock } = world(() => Promise.resolve());
  const tx = new Transaction(store, clock.now());
  const Description = { Hostname: "node2", Levels: { kernel: 4, volumes: 4 }, Volumes: {} };
  tx.update("node", { ...store.get("node", "node2")!, Description });
  store.apply(store.index + 1, tx.changes());
  await assert.rejects(beginMove("node2"), /node node2 has a version .*fleet upgrade --all/);
});

Deno.test("a stored move to a node of another version fails, and its data stays", async () => {
  const { beginMove, store, clock, lead, volume } = world(() => Promise.resolve());
  await beginMove("node2");
  const tx = new Transaction(store, clock.now());
  tx.update("node", {
    ...store.get("node", "node2")!,
    Description: { Hostname: "node2", Levels: { kernel: 4 }, Volumes: {} },
  });
  store.apply(store.index + 1, tx.changes());
  const stop = lead();
  for (let turn = 0; turn < 30; turn++) await clock.advance(1_000);
  assert.match(volume()?.LastMove?.Problem ?? "", /node node2 has a version .*fleet upgrade --all/);
  assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), ["node1"]);
  stop();
});

Deno.test("a move that fails after its tasks have stopped keeps the target's copy, unless it has begun to replace the data", async () => {
  const copiesAfterFailureOf = async (failingCall: string) => {
    const { clock, lead, volume, beginMove, call } = world((_, what) =>
      what === failingCall
        ? Promise.reject(new FleetError("unavailable", "the node is lost"))
        : Promise.resolve()
    );
    const copy = { NodeID: "node2", From: "node1", At: "2026-01-01T00:00:00Z", Bytes: 1 };
    await call("volume.copied", { name: "data", copy });
    const stop = lead();
    await beginMove("node2");
    for (let turn = 0; turn < 200 && volume()?.Move; turn++) await clock.advance(1_000);
    stop();
    assert.match(volume()?.LastMove?.Problem ?? "", /the node is lost/);
    return volume()?.Copies?.length;
  };
  assert.equal(await copiesAfterFailureOf("data-sent"), 1);
  assert.equal(await copiesAfterFailureOf("data-replace"), 0);
});

Deno.test("a move fails before any copy if a plain container uses the data's path on the target", async () => {
  const asked: string[] = [];
  const { clock, lead, volume, beginMove } = world((nodeId, what) => {
    asked.push(what);
    return Promise.resolve(what === "data-stranger" && nodeId === "node2" ? { name: "mine" } : {});
  });
  const stop = lead();
  await beginMove("node2");
  await clock.advance(1_000);
  stop();
  assert.match(volume()?.LastMove?.Problem ?? "", /^container mine on node2, which belongs to no/);
  assert(!asked.includes("data-offer"));
});

Deno.test("a move takes no folder from a plain container that has stopped", async () => {
  const asked: string[] = [];
  const inner = { container: "pad", path: "/srv/pad" };
  const { clock, lead, volume, beginMove } = world((nodeId, what) => {
    asked.push(what);
    if (what !== "data-stranger") return Promise.resolve();
    return Promise.resolve(nodeId === "node1" ? { inner } : {});
  }, ["/srv"]);
  const stop = lead();
  await beginMove("node2", "/srv");
  await clock.advance(1_000);
  stop();
  assert.match(volume("/srv")?.LastMove?.Problem ?? "", /^container pad on node1, .* \/srv\/pad/);
  assert(!asked.includes("data-offer"));
});

Deno.test("a move fails before any copy if a program on the target has a task's port", async () => {
  const problemWith = async (program: string) => {
    const { clock, lead, volume, beginMove, store } = world((_, what) =>
      Promise.resolve(what === "port-users" ? { "tcp/80": program } : undefined)
    );
    const running = task("running", {}, {
      NodeID: "node1",
      ServiceAnnotations: { Name: "web" },
      Spec: { ContainerSpec: { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] } },
      Publishing: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] },
    });
    storeWith({ task: [running] }, store);
    const stop = lead();
    await beginMove("node2");
    await clock.advance(1_000);
    stop();
    return volume()?.LastMove?.Problem;
  };
  assert.equal(
    await problemWith("nginx (pid 7)"),
    "nginx (pid 7) on node2 has port 80/tcp, which web needs: stop it, or publish another port",
  );
  assert.equal(await problemWith("fleet itself"), undefined);
});

Deno.test("a move fails before any copy if the target's engine has lost its chains", async () => {
  const asked: string[] = [];
  const { clock, lead, volume, beginMove, store } = world((_, what) => {
    asked.push(what);
    return Promise.resolve(what === "lacks-engine-chains" ? true : undefined);
  });
  const running = task("running", {}, {
    NodeID: "node1",
    Spec: { ContainerSpec: { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] } },
    NetworksAttachments: [{ NetworkID: "n", Name: "back" }],
  });
  storeWith({ task: [running] }, store);
  const stop = lead();
  await beginMove("node2");
  await clock.advance(1_000);
  stop();
  assert.match(volume()?.LastMove?.Problem ?? "", /Engine on node2 has lost its firewall chains/);
  assert(!asked.includes("data-offer"));
});

const IN_THE_WAY = "node2 has files in volume data that may exist nowhere else: take them away, " +
  "or set them aside with fleet volume move data node2";

Deno.test("only a move to a named node replaces data that may exist nowhere else", async () => {
  const asked: string[] = [];
  const { clock, lead, volume, beginMove, beginDrain } = world((_, what, __, query) => {
    asked.push(what === "data-replace" ? query.get("request")! : what);
    return Promise.resolve(what === "data-present" ? [{ name: "data", state: "unique" }] : null);
  });
  const stop = lead();
  await beginDrain();
  await clock.advance(1_000);
  assert.equal(volume()?.LastMove?.Problem, IN_THE_WAY);
  assert.ok(!asked.includes("data-offer"));
  await beginMove("node2");
  await clock.advance(1_000);
  assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), ["node2"]);
  assert.ok(asked.some((request) => request.includes('"sparesUnique":false')));
  stop();
});

Deno.test("files that reach the target during a move fail it at once", async () => {
  const { clock, lead, volume, beginDrain } = world((_, what, __, query) => {
    if (what !== "data-replace" || !JSON.parse(query.get("request")!).sparesUnique) {
      return Promise.resolve();
    }
    return Promise.reject(new FleetError("invalid", "", { facts: { dataInTheWay: ["data"] } }));
  });
  const stop = lead();
  await beginDrain();
  await clock.advance(1_000);
  assert.equal(volume()?.LastMove?.Problem, IN_THE_WAY);
  stop();
});

Deno.test("the old data of a move stops expiring once the app has gone back to an older copy", async () => {
  const kept: string[] = [];
  const { clock, lead, moveTo, volume, store } = world((nodeId, what) =>
    Promise.resolve(what === "moved-keep" ? kept.push(nodeId) : null)
  );
  const stop = lead();
  const timeNow = () => new Date(clock.now()).toISOString();
  const beforeMove = timeNow();
  await clock.advance(1_000);
  await moveTo("node2");
  const failOverTo = async (copyAt: string) => {
    await clock.advance(1_000);
    const tx = new Transaction(store, clock.now());
    const Places = [{ NodeID: "node2", FromCopy: { At: copyAt, LostAt: timeNow() } }];
    tx.update("volume", { ...volume()!, Places });
    store.apply(store.index + 1, tx.changes());
    await clock.advance(120_000);
  };
  await failOverTo(timeNow());
  assert.deepEqual(kept, []);
  await failOverTo(beforeMove);
  assert.deepEqual(kept, ["node1"]);
  stop();
});
