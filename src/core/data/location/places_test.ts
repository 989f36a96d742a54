import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { META, NOW, VolumeWorld } from "@/tests/support/volume_world.ts";
import { schedule } from "../../scheduler/scheduler.ts";
import type { MemoryStore } from "../../store/memory_store.ts";
import { timeMs, timeText } from "../../../model/meta.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { Change } from "../../../model/view.ts";
import { sentenceOf } from "../../../model/tasks/wait.ts";
import { dueCopies } from "@/src/features/volumes/standby/core/due_copies.ts";
import { unwantedCopies } from "@/src/features/volumes/standby/core/unwanted_copies.ts";
import { dueFailovers as dueSets } from "../failover/failovers.ts";
import { placeOfSlot } from "./places.ts";
import { dataNote } from "../waits/data_flaws.ts";
import { waitsForData } from "../waits/reasons.ts";
import { Transaction } from "../../store/transaction.ts";
import type { Lapse } from "../../../model/data/lease.ts";
import { reservedMove } from "../jobs/reservation.ts";

Deno.test("a task returns to the node with its data, also when others are emptier", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  world.report(holder, "data");
  world.stopAll();
  for (const other of ["a", "b", "c"]) world.start(other, 1, "else");
  assert.equal(world.start("db"), holder);
  assert.equal(world.start("web"), holder, "another service with the same volume");
});

Deno.test("each replica has data of its own", () => {
  const world = new VolumeWorld("h1", "h2");
  world.stay();
  const [first, second] = [world.start("db", 1), world.start("db", 2)];
  assert.notEqual(first, second);
  for (const node of [first, second]) world.report(node, "data");
  world.stopAll();
  assert.deepEqual([world.start("db", 2), world.start("db", 1)], [second, first]);
});

Deno.test("with the policy, a task waits for its data, and starts empty only on request", () => {
  const world = new VolumeWorld("h1", "h2");
  world.stay();
  const holder = world.start("db");
  world.report(holder, "data");
  world.lose(holder);
  world.stopAll();
  assert.equal(
    world.start("db"),
    `waits for volume data on ${holder}, which is down since 14:02 UTC; start empty: fleet volume reset data`,
  );
  world.call("volume.reset", { name: "data" });
  world.apply(...schedule(world.store, world.nowMs + 20_000).changes);
  const [task] = [...world.store.all("task")].filter(({ Status }) => Status.State === "assigned");
  assert.notEqual(task?.NodeID, holder);
});

Deno.test("a task that waits for a stopped engine says so before it offers an empty start", () => {
  const world = new VolumeWorld("h1", "h2");
  world.stay();
  const holder = world.start("db");
  world.report(holder, "data");
  const node = world.store.get("node", holder)!;
  const Description = { ...node.Description, Faults: { "engine-stopped": "" } };
  world.apply({ op: "update", table: "node", object: { ...node, Description } });
  world.lose(holder);
  world.stopAll();
  assert.match(world.start("db"), /Engine is stopped .*systemctl start docker.*; start empty/);
});

Deno.test("without the policy, a task starts elsewhere, and a warning names the node with its data", () => {
  const world = new VolumeWorld("h1", "h2");
  const holder = world.start("db");
  world.report(holder, "data");
  world.lose(holder);
  world.stopAll();
  const other = world.start("db");
  assert.notEqual(other, holder);
  world.report(other, "data");
  const task = [...world.store.all("task")].find(({ Status }) => Status.State === "running")!;
  assert.equal(
    dataNote(world.store, task),
    `started without the data of volume data, which is on ${holder} (down)`,
    "a move from a lost node would fail",
  );
  const lost = world.store.get("node", holder)!;
  world.apply({ op: "update", table: "node", object: { ...lost, Status: { State: "ready" } } });
  assert.equal(
    dataNote(world.store, task),
    `started without the data of volume data, which is on ${holder}: fleet volume move --from ${holder} data ${other}`,
  );
  world.call("volume.reset", { name: "data" });
  assert.equal(dataNote(world.store, task), undefined);
});

Deno.test("shared volumes, and those of other drivers, do not bind a task to a node", () => {
  const world = new VolumeWorld("h1", "h2");
  world.stay();
  const mounts = (Options: Record<string, string>) => ({
    Mounts: [{
      Type: "volume",
      Source: "data",
      VolumeOptions: { DriverConfig: { Options } },
    }],
  });
  world.report("h1", "data");
  world.lose("h1");
  for (const container of [mounts({ type: "nfs", o: "addr=10.0.0.1" }), mounts({})]) {
    const { NodeID: _, ...task } = makeTask(`t${JSON.stringify(container).length}`, {
      Status: { State: "pending" },
      DataLook: world.store.index,
      container,
    });
    world.apply({ op: "create", table: "task", object: task });
  }
  const changes = schedule(world.store, NOW).changes as readonly { object: Task }[];
  assert.deepEqual(
    changes.map(({ object }) => object.NodeID ?? object.Status.Err?.slice(0, 16)).sort(),
    ["h2", "waits for volume"],
  );
});

Deno.test("no task can use a volume while its data is moved; afterwards tasks start on the new node", () => {
  const world = new VolumeWorld("h1", "h2");
  const holder = world.start("db");
  const other = holder === "h1" ? "h2" : "h1";
  world.report(holder, "data");
  const { id } = world.call("volume.move", { name: "data", to: other });
  assert.equal(
    world.call("volume.move", { name: "data", to: other }).id,
    id,
    "the same request again",
  );
  assert.throws(() => world.call("volume.move", { name: "data", to: holder }), /is being moved to/);
  assert.equal(
    world.call("volume.progress", { id, move: { Phase: "switch" } }),
    true,
  );
  world.stopAll();
  assert.equal(world.start("db"), `waits for volume data, which is being moved to ${other}`);
  world.call("volume.moved", { id, result: { PauseMs: 5 } });
  world.apply(...schedule(world.store, world.nowMs + 20_000).changes);
  const [task] = [...world.store.all("task")].filter(({ Status }) => Status.State === "assigned");
  assert.equal(task?.NodeID, other);
  assert.equal(world.call("volume.progress", { id, move: {} }), false);
});

Deno.test("copies are made when due, go to one node, and take over when the data is lost", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  world.report(holder, "data");
  world.call("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 60_000 } });
  const user = [...world.store.all("task")][0]!;
  const wanted = ["h3", "h2"].find((node) => node !== holder)!;
  const Placement = { Constraints: [`node.hostname != ${["h1", "h2"].find((n) => n !== holder)}`] };
  world.apply({
    op: "update",
    table: "task",
    object: { ...user, Spec: { ...user.Spec, Placement } },
  });
  const [due, ...others] = dueCopies(world.store, world.nowMs);
  assert.equal(due?.to, wanted, "where the task may run");
  assert.equal(others.length, 0);
  assert.equal(due?.from, holder);
  const copy = { NodeID: due.to, From: holder, At: timeText(world.nowMs), Bytes: 5 };
  world.call("volume.copied", { name: "data", copy });
  assert.deepEqual(dueCopies(world.store, world.nowMs), []);
  assert.deepEqual(dueCopies(world.store, world.nowMs + 5 * 60_000), [due]);
  world.nowMs += 90_000;
  world.lose(holder);
  world.stopAll();
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 59_000), []);
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 60_000), [
    { volume: "data", nodeId: due.to },
  ]);
  world.takeOver(due.to);
  assert.equal(world.start("db"), due.to);
  const task = [...world.store.all("task")].find(({ Status }) => Status.State === "running")!;
  assert.match(
    dataNote(world.store, task)!,
    /is a copy of 2026-01-01 14:02:01 UTC, so up to 90 s of later changes are lost/,
  );
});

Deno.test("volumes that the same tasks use move together, and to a node that may run them", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  const id = world.store.all("task")[Symbol.iterator]().next().value!.ID;
  const task = world.store.get("task", id)!;
  const Mounts = ["data", "config"].map((Source) => ({ Type: "volume", Source, Target: Source }));
  const [wrong, right] = ["h1", "h2", "h3"].filter((name) => name !== holder);
  const Placement = { Constraints: [`node.hostname!=${wrong}`] };
  const Spec = { ...task.Spec, Placement, ContainerSpec: { ...task.Spec.ContainerSpec, Mounts } };
  world.apply({ op: "update", table: "task", object: { ...task, Spec } });
  world.report(holder, "config", "data", "other");
  assert.throws(
    () => world.call("volume.move", { name: "data", to: wrong! }),
    new RegExp(`db.1 needs a node with node.hostname!=${wrong}, so it cannot run on ${wrong}`),
  );
  const { id: move, to } = world.call("volume.move", { name: "data" });
  assert.equal(to, right);
  const moving = [...world.store.all("volume")].filter(reservedMove).map(({ ID }) => ID);
  assert.deepEqual(moving.sort(), ["config", "data"]);
  assert.equal(world.call("volume.moved", { id: move, result: {} }), true);
  assert.equal(world.call("volume.moved", { id: move, result: {} }), false);
  for (const name of ["config", "data"]) {
    assert.deepEqual(world.store.get("volume", name)?.Places.map(({ NodeID }) => NodeID), [to]);
  }
});

Deno.test("replicas of a new service do not share data that was there before", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  for (const node of ["h1", "h2", "h3"]) world.report(node, "data");
  const places = [1, 2, 3].map((slot) => world.start("db", slot));
  assert.equal(new Set(places).size, 3, places.join());
});

Deno.test("a slot returns to the data that it used last, whatever others did with its older data", () => {
  const world = new VolumeWorld("h1", "h2");
  const first = world.start("db", 1);
  const second = first === "h1" ? "h2" : "h1";
  world.report(first, "data");
  world.lose(first);
  world.stopAll();
  assert.equal(world.start("db", 1), second);
  world.report(second, "data");
  const lost = world.store.get("node", first)!;
  world.apply({ op: "update", table: "node", object: { ...lost, Status: { State: "ready" } } });
  world.start("db", 2);
  world.report(first, "data");
  world.stopAll();
  assert.equal(world.start("db", 1), second);
});

Deno.test("a copy does not take over on a node where the volume's tasks may not run", () => {
  const world = new VolumeWorld("h1", "h2");
  const holder = world.start("db");
  world.report(holder, "data");
  world.call("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 60_000 } });
  const user = [...world.store.all("task")][0]!;
  const limitTo = (name: string) => {
    const Placement = { Constraints: [`node.hostname == ${name}`] };
    const object = { ...world.store.get("task", user.ID)!, Spec: { ...user.Spec, Placement } };
    world.apply({ op: "update", table: "task", object });
  };
  const [due] = dueCopies(world.store, world.nowMs);
  const copy = { NodeID: due!.to, From: holder, At: timeText(world.nowMs), Bytes: 5 };
  world.call("volume.copied", { name: "data", copy });
  world.lose(holder);
  limitTo(holder);
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 60_000), []);
  limitTo(due!.to);
  assert.equal(dueFailovers(world.store, world.nowMs + 60_000)[0]?.nodeId, due!.to);
  // The failover follows the service's current constraints. It ignores the outdated constraints of
  // the service's task on the lost node.
  limitTo(holder);
  const Spec = { Name: "db", TaskTemplate: {} };
  const object = { ...META, ID: user.ServiceID!, Spec };
  world.apply({ op: "create", table: "service", object });
  assert.equal(dueFailovers(world.store, world.nowMs + 60_000)[0]?.nodeId, due!.to);
});

Deno.test("a task whose volume has copies starts from a copy, never with an empty volume", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  world.report(holder, "data");
  world.call("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 0 } });
  const [due] = dueCopies(world.store, world.nowMs);
  const copy = { NodeID: due!.to, From: holder, At: timeText(world.nowMs), Bytes: 5 };
  world.call("volume.copied", { name: "data", copy });
  world.lose(holder);
  world.stopAll();
  assert.match(world.start("db"), /waits for volume data .*: fleet volume use-copy data;/);
  world.stay();
  // A removed node cannot return, so the volume fails over to a copy without a user's request.
  world.call("node.remove", { id: holder, force: true });
  assert.deepEqual(dueFailovers(world.store, world.nowMs), [{ volume: "data", nodeId: due!.to }]);
  assert.deepEqual(unwantedCopies(world.store), []);
  world.takeOver(due!.to);
  assert.equal(world.start("db"), due!.to);
});

Deno.test("when the node of a copy in use is lost, too, the next copy takes over", () => {
  const world = new VolumeWorld("h1", "h2", "h3", "h4");
  world.stay();
  const holder = world.start("db");
  world.report(holder, "data");
  world.call("volume.update", { name: "data", plan: { Count: 3 } });
  const [first, second] = dueCopies(world.store, world.nowMs).map(({ to }) => to);
  for (const NodeID of [first!, second!]) {
    const copy = { NodeID, From: holder, At: timeText(world.nowMs), Bytes: 5 };
    world.call("volume.copied", { name: "data", copy });
  }
  const remove = (id: string) => {
    world.lose(id);
    world.stopAll();
    world.call("node.remove", { id, force: true });
  };
  remove(holder);
  world.takeOver(first!);
  assert.equal(world.start("db"), first);
  remove(first!);
  assert.match(world.start("db"), /which was removed from the cluster; start from the copy/);
  assert.deepEqual(dueFailovers(world.store, world.nowMs), [{ volume: "data", nodeId: second! }]);
});

Deno.test("a misspelt label does not make a service start without its data", () => {
  const startsWith = (value: string) => {
    const world = new VolumeWorld("h1", "h2");
    world.stay();
    const Spec = { Name: "db", Labels: { "io.fleet.volumes": value } };
    const object = { ...META, ID: "service-of-db", Spec };
    world.apply({ op: "create", table: "service", object });
    const holder = world.start("db");
    world.report(holder, "data");
    world.lose(holder);
    world.stopAll();
    return world.start("db").startsWith("waits for volume data") ? "its data" : "any data";
  };
  const values = ["stay", "Stay", "", "anywhere"];
  assert.deepEqual(values.map(startsWith), ["its data", "its data", "its data", "any data"]);
});

Deno.test("a move does not replace the data of a replica that is just restarting", () => {
  const world = new VolumeWorld("h1", "h2");
  const [first, second] = [world.start("db", 1), world.start("db", 2)];
  for (const node of [first, second]) world.report(node, "data");
  const running = [...world.store.all("task")].find(({ Slot }) => Slot === 2)!;
  world.set(running.ID, "failed");
  const move = () => world.call("volume.move", { name: "data", to: second });
  const { NodeID: _, ...next } = { ...running, ID: "next", Status: { State: "pending" as const } };
  world.apply({ op: "create", table: "task", object: next });
  assert.throws(move, /db.2 uses other data of volume data on .*: stop it, or name the data/);
  world.set("next", "shutdown");
  assert.equal(move().to, second, "the replica is gone, so its data can be set aside");
});

Deno.test("after a reset, a task starts empty although there is a copy, and the copy is kept", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  world.report(holder, "data");
  world.call("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 0 } });
  const [due] = dueCopies(world.store, world.nowMs);
  const copy = { NodeID: due!.to, From: holder, At: timeText(world.nowMs), Bytes: 5 };
  world.call("volume.copied", { name: "data", copy });
  world.lose(holder);
  world.stopAll();
  assert.match(world.start("db"), /start empty: fleet volume reset data/);
  world.call("volume.reset", { name: "data" });
  assert.deepEqual(dueFailovers(world.store, world.nowMs), []);
  const place = world.start("db");
  assert.ok(["h1", "h2", "h3"].includes(place) && place !== holder, place);
  world.report(place, "data");
  const other = ["h1", "h2", "h3"].find((node) => node !== holder && node !== due!.to)!;
  const next = { NodeID: other, From: place, At: timeText(world.nowMs + 1), Bytes: 5 };
  world.call("volume.copied", { name: "data", copy: next });
  assert.deepEqual(unwantedCopies(world.store), []);
});

Deno.test("a move needs two nodes that can copy data, and says so before it begins", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  world.report(holder, "data");
  const [without, other] = ["h1", "h2", "h3"].filter((node) => node !== holder);
  const lack = (id: string) => {
    const node = world.store.get("node", id)!;
    const Volumes = { Problem: "rsync is not installed: apt-get install rsync" };
    const object = { ...node, Description: { ...node.Description, Volumes } };
    world.apply({ op: "update", table: "node", object });
  };
  lack(without!);
  const refusal = (node: string) =>
    new RegExp(`${node} cannot move volumes; rsync is not installed: apt-get install rsync`);
  assert.throws(
    () => world.call("volume.move", { name: "data", to: without! }),
    refusal(without!),
  );
  assert.equal(world.call("volume.move", { name: "data" }).to, other);
  world.call("job.cancel", { name: "data", of: "volume", kinds: ["move"] });
  lack(holder);
  assert.throws(() => world.call("volume.move", { name: "data", to: other! }), refusal(holder));
});

Deno.test("moves choose no node with another replica's data, and respect backups", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const [first, second] = [world.start("db", 1), world.start("db", 2)];
  for (const node of [first, second]) world.report(node, "data");
  const free = ["h1", "h2", "h3"].find((node) => node !== first && node !== second);
  assert.equal(world.call("volume.move", { name: "data", from: first }).to, free);
  world.call("job.cancel", { name: "data", of: "volume", kinds: ["move"] });
  const volume = world.store.get("volume", "data")!;
  const Job = { ID: "j", Kind: "backup", Phase: "run", NodeID: first } as unknown as NonNullable<
    typeof volume.Job
  >;
  world.apply({ op: "update", table: "volume", object: { ...volume, Job } });
  assert.throws(
    () => world.call("volume.move", { name: "data", from: first }),
    /a backup of data runs/,
  );
});

Deno.test("a volume's copy stays valid after a move, and takes over when the data is gone", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  world.report(holder, "data");
  world.call("volume.update", { name: "data", plan: { Count: 2 } });
  const [due] = dueCopies(world.store, world.nowMs);
  const copy = { NodeID: due!.to, From: holder, At: timeText(world.nowMs), Bytes: 5 };
  world.call("volume.copied", { name: "data", copy });
  const other = ["h1", "h2", "h3"].find((node) => node !== holder && node !== due!.to)!;
  const { id } = world.call("volume.move", { name: "data", to: other });
  world.call("volume.moved", { id, result: {} });
  assert.deepEqual(world.store.get("volume", "data")?.Copies, [{ ...copy, From: other }]);
  // The disk of the node was replaced: it no longer has the volume.
  world.stopAll();
  world.report(other);
  assert.deepEqual(unwantedCopies(world.store), []);
  assert.match(world.start("db"), /where it is missing since 14:02 UTC; start from the copy/);
  assert.deepEqual(dueFailovers(world.store, world.nowMs), [{ volume: "data", nodeId: due!.to }]);
  world.lose(due!.to);
  world.call("volume.reset", { name: "data" });
  assert.ok([holder, other].includes(world.start("db")), "a user gave up the copy, too");
});

Deno.test("a copy takes over only where the service has all its volumes", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const holder = world.start("db");
  const Users = [{ Slot: "db.1", At: timeText(NOW) }];
  const places = (ID: string) => ({
    ...META,
    ID,
    Places: [{ NodeID: holder, UsedAt: "1", Users }],
  });
  const plan = { Count: 2, EveryMs: 60_000, TakeOverMs: 1 };
  const to = holder === "h1" ? "h2" : "h1";
  const Copies = [{ NodeID: to, From: holder, At: timeText(NOW), Bytes: 1 }];
  world.apply(
    { op: "update", table: "volume", object: { ...places("data"), CopyPlan: plan, Copies } },
    { op: "create", table: "volume", object: places("config") },
  );
  world.lose(holder);
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 10), []);
  const [task] = world.store.all("task");
  const lost = { name: "data", nodeId: holder, refusal: "" };
  const reason = () => sentenceOf(waitsForData(world.store, task!, lost, world.nowMs));
  assert.doesNotMatch(reason(), /use-copy/, "fleet would refuse this command");
  assert.match(reason(), /with config empty: fleet volume reset config$/);
  const config = world.store.get("volume", "config")!;
  world.apply({ op: "update", table: "volume", object: { ...config, Copies } });
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 10), [
    { volume: "config", nodeId: to },
    { volume: "data", nodeId: to },
  ]);
  assert.match(reason(), /fleet volume use-copy data/);
});

Deno.test("copies of a service's volumes take over together, and only if they are of one moment", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const Users = [{ Slot: "db.1", At: timeText(NOW) }];
  const volume = (ID: string, ages: Record<string, number>): Change => ({
    op: "create",
    table: "volume",
    object: {
      ...META,
      ID,
      Places: [{ NodeID: "h1", UsedAt: "1", Users }],
      CopyPlan: { Count: 3, EveryMs: 60_000, TakeOverMs: 1 },
      Copies: Object.entries(ages).map(([NodeID, age]) => ({
        NodeID,
        From: "h1",
        At: timeText(NOW - age),
        Bytes: 1,
      })),
    },
  });
  const ages = { h2: 1_000, h3: 60_000 };
  world.apply(volume("config", ages), volume("data", { h2: 50_000, h3: 0 }));
  world.lose("h1");
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 10), []);
  world.apply({ ...volume("data", ages), op: "update" } as Change);
  const both = [{ volume: "config", nodeId: "h2" }, { volume: "data", nodeId: "h2" }];
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 10), both);
  // Another service shares one of the volumes, and may only run on h3.
  const object = makeTask("a", {
    NodeID: "h1",
    Status: { State: "running" },
    container: { Mounts: [{ Type: "volume", Source: "config", Target: "/config" }] },
  });
  const limitedTo = (name: string) => {
    const Placement = { Constraints: [`node.hostname == ${name}`] };
    return { ...object, Spec: { ...object.Spec, Placement } };
  };
  const nodes = () => dueFailovers(world.store, world.nowMs + 10).map(({ nodeId }) => nodeId);
  world.apply({ op: "create", table: "task", object: limitedTo("h3") });
  assert.deepEqual(nodes(), ["h3", "h3"]);
  // A service that is pinned to the lost node does not block the failover for other services.
  const user = { ...object, ID: "b", ServiceID: "b" };
  world.apply(
    { op: "update", table: "task", object: limitedTo("h1") },
    { op: "create", table: "task", object: user },
  );
  assert.deepEqual(nodes(), ["h2", "h2"]);
  world.call("volume.take-over", { name: "config", nodeId: "h3" });
  assert.deepEqual(dueFailovers(world.store, world.nowMs + 10), []);
  assert.equal(placeOfSlot(world.store.get("volume", "data"), "db.1")?.NodeID, "h3");
});

Deno.test("a service whose volumes are restored together starts when all are there", () => {
  const world = new VolumeWorld("h1");
  const Job = { ID: "j", Kind: "restore", Phase: "run", NodeID: "h1", StartedAt: timeText(NOW) };
  const LastRestore = { ID: "k", NodeID: "h1", At: timeText(NOW + 1) };
  const volume = (ID: string, more: object): Change => ({
    op: "create",
    table: "volume",
    object: { ...META, ID, Places: [{ NodeID: "h1" }], ...more },
  });
  world.apply(volume("mail", { Job }), volume("state", { LastRestore }));
  assert.equal(world.start("old", 1, "mail"), "h1", "its data is replaced later");
  const { NodeID: _, ...task } = makeTask("both", {
    Status: { State: "pending" },
    DataLook: world.store.index,
    container: { Mounts: ["mail", "state"].map((Source) => ({ Type: "volume", Source })) },
  });
  world.apply({ op: "create", table: "task", object: task });
  world.apply(...schedule(world.store, world.nowMs).changes);
  assert.equal(world.store.get("task", "both")?.Status.Err, "waits for the restore of volume mail");
});

/** Each node that is down has had a lease for all data, which nobody has renewed since. */
function dueFailovers(store: MemoryStore, nowMs: number) {
  const view = new Transaction(store, nowMs);
  const Data = [...store.all("volume")].map(({ ID }) => ({ Name: ID, TakeOverMs: 0 }));
  const lapses = new Map<string, Lapse>();
  for (const node of store.all("node")) {
    if (node.DownSince === undefined) continue;
    view.update("node", { ...node, Lease: { ID: "lease", Data, Witnesses: [], Confirmed: true } });
    const unrenewedMs = nowMs - timeMs(node.DownSince);
    lapses.set(node.ID, { leaseId: "lease", downSince: node.DownSince, unrenewedMs });
  }
  return dueSets(view, nowMs, lapses).flatMap(({ set, nodeId }) =>
    set.names.map((volume) => ({ volume, nodeId }))
  );
}
