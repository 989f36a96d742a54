/** An app keeps its home through drains and losses, and returns to it. Its home is n2. */
import assert from "node:assert/strict";
import { homeStateOf } from "@/src/core/scheduler/homecoming.ts";
import { sentenceOf } from "@/src/features/history/core/sentence.ts";
import { homeNews } from "@/src/features/stacks/placement/core/home_news.ts";
import { startProjectOn } from "@/src/features/stacks/placement/core/home.ts";
import { listVolumes } from "@/src/features/volumes/listing/volume_list.core.ts";
import {
  describeDataLeftBehind,
  drainMovesOf,
  drainMoveText,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import { withDrainMoves } from "@/src/features/volumes/moves/core/listed_drain_moves.ts";
import { ownMoveProblems } from "@/src/features/volumes/moves/core/own_move_problems.ts";
import { withRestoreResult } from "@/src/features/volumes/jobs/core/restore_results.ts";
import { problems as volumeProblems } from "@/src/features/volumes/core/problems.ts";
import { isProblem } from "@/src/model/problem.ts";
import { timeText } from "@/src/model/meta.ts";
import { FREE, on, Project, type Services, SHOP } from "./project_cluster.ts";
import { moveJobs } from "@/src/features/volumes/moves/move_job.model.ts";
import {
  putDeployment,
  removeDeployment,
} from "@/src/features/stacks/records/core/deployment_job.ts";

const MINUTE_MS = 60_000;
const WEB: Services = { web: "" };

class App extends Project {
  readonly history: string[] = [];

  static async start(services: Services, { hasStandby = false } = {}): Promise<App> {
    const app = await new App().up(services, "n2");
    app.store.onApply((changes) => {
      for (const change of changes) {
        if (change.table !== "stack") continue;
        app.history.push(...homeNews(change, app.store).map(sentenceOf));
      }
    });
    const Standby = { EveryMs: MINUTE_MS, TakeOverMs: MINUTE_MS };
    if (hasStandby) app.write((tx) => tx.update("stack", { ...tx.get("stack", "s")!, Standby }));
    return app;
  }

  /** Such as `at home on n2`, or `n1, away from n2: when-back`. */
  where(): string {
    const state = homeStateOf(this.store, "s");
    if (state.kind !== "away") {
      return state.kind === "at-home" ? `at home on ${state.runsOn.name}` : state.kind;
    }
    return `${state.runsOn.name}, away from ${state.home.name}: ${state.homecoming.kind}`;
  }

  problems(): string[] {
    return [...ownMoveProblems(this.store, this.nowMs)]
      .map(({ Severity, Sentence, WayOut }) => `${Severity}: ${Sentence} -> ${WayOut}`);
  }

  /** Shuts the home down cleanly, and boots it. Returns the minutes until the app is back. */
  async rebootHome(): Promise<number> {
    this.updateNode("n2", (node) => ({ ...node, Stopping: "shutdown" }));
    this.lose("n2");
    await this.run();
    this.updateNode("n2", ({ Stopping: _, ...node }) => node);
    const minutes = await this.minutesUntilHome();
    await this.run();
    return minutes;
  }

  /** The targets of the running moves, each once. */
  moves(): string {
    return [...new Set(moveJobs(this.store).map(({ To }) => To))].join();
  }

  /** What `fleet node drain` says about the node. */
  drainLines(nodeId: string): string[] {
    const { store, nowMs } = this;
    const rows = withDrainMoves(store, listVolumes(store, nowMs), { nodeId, nowMs });
    return drainMovesOf(rows).map(drainMoveText)
      .concat(describeDataLeftBehind(rows, nodeId, { parting: "drain", nowMs }));
  }

  copyData(From: string, NodeID: string): void {
    const Copies = [{ NodeID, From, At: timeText(this.nowMs), Bytes: 1 }];
    const CopyPlan = { Count: 2, EveryMs: MINUTE_MS, TakeOverMs: 0 };
    this.write((tx) => {
      for (const volume of [...tx.all("volume")]) {
        tx.update("volume", { ...volume, Copies, CopyPlan });
      }
    });
  }

  async failOver(from: string, nodeId: string): Promise<void> {
    this.copyData(from, nodeId);
    this.lose(from);
    await this.run();
    await this.takeOver(nodeId);
  }

  async takeOver(nodeId: string): Promise<void> {
    for (const name of ["s_a", "s_b"]) {
      const isTaken = this.store.get("volume", name)!.Places
        .some((place) => place.NodeID === nodeId && place.Adopting);
      if (!isTaken) this.perform("volume.take-over", { name, nodeId });
      this.put(nodeId, name);
    }
    this.perform("volume.taken-over", { nodeId, names: ["s_a", "s_b"] });
    await this.run();
  }

  async drainWithData(nodeId: string): Promise<void> {
    this.offer(nodeId, "drain");
    await this.run();
    await this.finishMoves();
    await this.run();
  }

  /** Brings n2 back, and returns the minutes until the app is at home. */
  async minutesUntilHome(): Promise<number> {
    this.setNodeState("n2", "ready");
    for (let minutes = 1; minutes <= 90; minutes++) {
      await this.advance(MINUTE_MS);
      if (this.where() === "at home on n2") return minutes;
    }
    return Infinity;
  }
}

Deno.test("an app without data returns a minute after its home, and says so meanwhile", async () => {
  const app = await App.start(FREE);
  app.lose("n2");
  assert.equal(await app.nodes(FREE), "n1");
  await app.up({ ...FREE, web: "user: new" });
  assert.equal(app.where(), "n1, away from n2: when-back");
  assert.match(app.problems().join(), /^notice: it runs on n1, away from its home n2, and returns/);
  app.setNodeState("n2", "ready");
  await app.advance(MINUTE_MS - 1);
  assert.equal(app.where(), "n1, away from n2: soon");
  assert.equal(await app.nodes(FREE), "n2");
  assert.deepEqual(app.problems(), []);
  assert.deepEqual(app.history, [
    "the app moved to n1, and returns when its home n2 is back",
    "the app is at home on n2",
  ]);
});

Deno.test("each loss of the home delays the return more, until a day has passed without one", async () => {
  const app = await App.start(WEB);
  const minutes: number[] = [];
  for (const pauseMs of [0, 0, 0, 0, 0, 25 * 60 * MINUTE_MS]) {
    await app.advance(pauseMs);
    app.lose("n2");
    await app.run();
    minutes.push(await app.minutesUntilHome());
    await app.run();
  }
  assert.deepEqual(minutes, [1, 4, 15, 60, 60, 1]);
});

Deno.test("three reboots in a row delay no return, and each further one delays it more", async () => {
  const app = await App.start(WEB);
  const minutes: number[] = [];
  for (let reboots = 0; reboots < 7; reboots++) minutes.push(await app.rebootHome());
  assert.deepEqual(minutes, [1, 1, 1, 4, 15, 60, 60]);
  await app.advance(2 * 60 * MINUTE_MS);
  assert.equal(await app.rebootHome(), 1);
});

Deno.test("reboots and power cuts do not delay each other's returns", async () => {
  const app = await App.start(WEB);
  const minutes: number[] = [];
  for (let rounds = 0; rounds < 2; rounds++) {
    app.lose("n2");
    await app.run();
    minutes.push(await app.minutesUntilHome());
    await app.run();
    minutes.push(await app.rebootHome());
  }
  assert.deepEqual(minutes, [1, 1, 4, 1]);
});

Deno.test("a loss counts while the app is away too, and a change of leader is none", async () => {
  for (const [state, minutes] of [["down", 4], ["unknown", 1]] as const) {
    const app = await App.start(WEB);
    app.lose("n2");
    await app.run();
    app.setNodeState("n2", "ready");
    await app.advance(10_000);
    app.setNodeState("n2", state);
    await app.run();
    assert.equal(await app.minutesUntilHome(), minutes);
  }
});

Deno.test("a returning service runs until its home has the image", async () => {
  const app = await App.start(WEB);
  app.lose("n2");
  await app.run();
  app.work = ({ NodeID }) => NodeID === "n2" ? "stays" : "runs";
  const before = app.running().filter((id) => app.store.get("task", id)!.NodeID === "n1");
  app.setNodeState("n2", "ready");
  await app.run();
  await app.run();
  assert.deepEqual(app.places("s_web"), ["n1", "n2"]);
  assert(app.running().includes(before[0]!));
});

Deno.test("a service whose home keeps refusing it runs on, and is named", async () => {
  const app = await App.start(WEB);
  app.lose("n2");
  await app.run();
  app.work = ({ NodeID }) => NodeID === "n2" ? "rejected" : "runs";
  app.setNodeState("n2", "ready");
  for (let minutes = 0; minutes < 30; minutes++) await app.run();
  assert.deepEqual(app.problems(), [
    "warning: s_web still runs on n1, because it did not start on n2: No such image" +
    " -> to try again: fleet stack move s n2",
  ]);
  app.work = () => "runs";
  app.perform("stack.move", { name: "s", to: "n2" });
  // The earlier failures still delay the next start.
  await app.advance(5 * MINUTE_MS);
  assert.equal(await app.nodes(WEB), "n2");
  assert.deepEqual(app.problems(), []);
});

Deno.test("a drain takes an app without data to its standby, even if it uses its machine", async () => {
  const services = { ...WEB, exporter: "" };
  const app = await App.start(services, { hasStandby: true });
  app.write((tx) => {
    const stack = tx.get("stack", "s")!;
    const Standby = { ...stack.Standby!, Node: { NodeID: "n3", Images: [] } };
    tx.update("stack", { ...stack, Standby });
  });
  app.offer("n2", "drain");
  assert.equal(await app.nodes(services), "n3");
  app.offer("n2", "active");
  await app.run();
  assert.equal(await app.nodes(services), "n2");
});

Deno.test("a return waits for a deployment", async () => {
  const app = await App.start(WEB);
  app.lose("n2");
  await app.run();
  app.write((tx) => {
    const Until = timeText(app.nowMs + 60 * MINUTE_MS);
    const job = { Stack: "s", Until, TimeoutMs: 0, Goal: "healthy", Services: [] } as const;
    putDeployment(tx, { ...job, ID: "s.1", Step: "judge", Result: "deploying" });
    tx.update("stack", { ...tx.get("stack", "s")!, Current: "s.1" });
  });
  app.setNodeState("n2", "ready");
  await app.advance(5 * MINUTE_MS);
  assert.equal(await app.nodes(WEB), "n1");
  app.write((tx) => removeDeployment(tx, "s.1"));
  assert.equal(await app.nodes(WEB), "n2");
});

Deno.test("a stopped app returns without a start, and later starts at home", async () => {
  const app = await App.start(WEB);
  await app.drainWithData("n2");
  app.scale("s_web", 0);
  app.offer("n2", "active");
  await app.advance(5 * MINUTE_MS);
  assert.equal(app.where(), "at home on n2");
  assert.deepEqual(app.running(), []);
  app.scale("s_web", 1);
  assert.equal(await app.nodes(WEB), "n2");
});

Deno.test("an app stays whole if its home has no room for a part of it", async () => {
  const big = "deploy: {resources: {reservations: {memory: 8M}}}";
  const app = await App.start(WEB);
  const { Description } = app.store.get("node", "n2")!;
  const withMemory = (MemoryBytes: number) => ({ ...Description, Resources: { MemoryBytes } });
  for (const id of ["n1", "n2"]) {
    app.updateNode(id, (node) => ({ ...node, Description: { ...withMemory(1e9), Hostname: id } }));
  }
  await app.up({ big });
  await app.drainWithData("n2");
  app.updateNode("n2", (node) => ({ ...node, Description: withMemory(1) }));
  app.offer("n2", "active");
  await app.run();
  assert.equal(await app.nodes({ ...WEB, big }), "n1");
  assert.match(app.problems().join(), /^warning: it cannot return .* s_big would stay behind/);
  app.updateNode("n2", (node) => ({ ...node, Description: withMemory(1e9) }));
  assert.equal(await app.nodes({ ...WEB, big }), "n2");
  assert.deepEqual(app.problems(), []);
});

Deno.test("a drain moves an app to its standby, whole and running until then, and back", async () => {
  const app = await App.start(SHOP, { hasStandby: true });
  app.copyData("n2", "n3");
  assert.deepEqual(app.drainLines("n2"), ["moves to n3 with all its data"]);
  const before = app.running();
  app.offer("n2", "drain");
  assert.equal(await app.nodes(SHOP), "n2");
  assert.deepEqual(app.running(), before);
  assert.equal(app.moves(), "n3");
  await app.finishMoves();
  assert.equal(await app.nodes(SHOP), "n3");
  assert.equal(app.where(), "n3, away from n2: when-back");
  assert.deepEqual(app.drainLines("n2"), []);

  app.offer("n2", "active");
  await app.run();
  assert.equal(app.moves(), "n2");
  await app.finishMoves();
  assert.equal(await app.nodes(SHOP), "n2");
  assert.equal(app.where(), "at home on n2");
  assert.equal(app.running().length, Object.keys(SHOP).length);
});

Deno.test("a drain moves no data of an app without a standby", async () => {
  const app = await App.start(SHOP);
  assert.match(app.drainLines("n2").join(), /s_db.1 will wait for it/);
  app.offer("n2", "drain");
  await app.run();
  assert.equal(app.moves(), "");
  assert.equal(app.where(), "at home on n2");
});

Deno.test("an app that cannot leave a drained node keeps running, and says why", async () => {
  const services = { ...WEB, db: `volumes: [a:/d], ${on("n2")}` };
  const app = await App.start(services, { hasStandby: true });
  assert.match(app.drainLines("n2").join(), /^cannot leave the node[:;] .*constraint|hostname==n2/);
  const before = app.running();
  app.offer("n2", "drain");
  await app.run();
  assert.deepEqual(app.running(), before);
  assert.match(app.problems().join(), /^warning: it cannot leave its drained node/);
  app.offer("n2", "active");
  await app.run();
  assert.deepEqual(app.problems(), []);
});

Deno.test("a failed move is tried four times, and a cancelled one once", async () => {
  const app = await App.start(SHOP, { hasStandby: true });
  app.offer("n2", "drain");
  let tries = 0;
  for (let minutes = 0; minutes < 30; minutes++) {
    await app.run();
    if (app.moves() === "") continue;
    tries++;
    await app.finishMoves({ Problem: "the disk is full" });
  }
  assert.equal(tries, 4);
  assert.match(app.problems().join(), /the disk is full -> fleet does not try again/);
  assert.deepEqual(app.drainLines("n2"), ["cannot leave the node: the disk is full"]);

  app.offer("n2", "active");
  assert.equal(await app.nodes(SHOP), "n2");
  app.offer("n2", "drain");
  await app.run();
  app.perform("job.cancel", { name: "s", of: "stack", kinds: ["move"] });
  await app.advance(30 * MINUTE_MS);
  assert.equal(app.moves(), "");
});

Deno.test("the history promises no return to an app whose data has begun away from home", async () => {
  const app = await App.start(FREE);
  app.lose("n2");
  await app.up({ ...FREE, db: "volumes: [a:/d]" });
  assert.match(app.where(), /away from n2: after-failover/);
  assert.match(app.history.join(), /to return once its home is back: fleet stack move s n2$/);
});

Deno.test("the history promises the return of an app that has no data any more", async () => {
  const app = await App.start({ web: "volumes: [a:/d]" });
  await app.up(WEB);
  app.lose("n2");
  await app.run();
  assert.match(app.where(), /away from n2: when-back/);
  assert.match(app.history.join(), /returns when its home n2 is back$/);
});

Deno.test("after a failover, a person decides on the return", async () => {
  const app = await App.start(SHOP, { hasStandby: true });
  await app.failOver("n2", "n3");
  assert.equal(await app.nodes(SHOP), "n3");
  assert.match(app.history.join(), /failed over to n3; .*: fleet stack move s n2$/);
  assert.equal(await app.minutesUntilHome(), Infinity);
  assert.match(app.problems().join(), /^warning: .* since a failover.* -> fleet stack move s n2$/);

  // A drain neither takes the app to its old data, nor makes it return later.
  app.offer("n1", "drain");
  assert.match(app.drainLines("n3").join(), /n2 has its data from before the failover/);
  app.offer("n1", "active");
  await app.drainWithData("n3");
  assert.equal(app.where(), "n1, away from n2: after-failover");

  app.perform("stack.move", { name: "s", to: "n2" });
  await app.finishMoves();
  assert.equal(await app.nodes(SHOP), "n2");
  assert.equal(app.where(), "at home on n2");
});

Deno.test("a failover keeps its machine in all texts, wherever the app goes afterwards", async () => {
  const app = await App.start(SHOP, { hasStandby: true });
  const failovers = () =>
    [...volumeProblems(app.store, app.nowMs)].filter(isProblem).filter(({ Failover }) => Failover)
      .map(({ Plain }) => Plain?.split(":")[0]);
  await app.failOver("n2", "n3");
  app.setNodeState("n2", "ready");
  await app.drainWithData("n3");
  await app.run();
  assert.equal(await app.nodes(SHOP), "n1");
  app.perform("stack.move", { name: "s", to: "n2" });
  await app.finishMoves();
  assert.equal(await app.nodes(SHOP), "n2");
  assert.deepEqual(failovers(), ["the failover to n3 has worked"]);
  assert.deepEqual(app.history, [
    "the app failed over to n3; to return once its home is back: fleet stack move s n2",
    "the app moved on to n1 for a drain, and is still away from its home n2",
    "the app is at home on n2",
  ]);
});

Deno.test("a person's move changes the home, also to the node on which the app runs", async () => {
  for (const to of ["n1", "n3"]) {
    const app = await App.start(WEB);
    await app.drainWithData("n2");
    assert.equal(app.where(), "n1, away from n2: when-back");
    app.perform("stack.move", { name: "s", to });
    app.offer("n2", "active");
    await app.advance(5 * MINUTE_MS);
    assert.equal(await app.nodes(WEB), to);
    assert.equal(app.where(), `at home on ${to}`);
  }
});

Deno.test("a person who asks for the move of a drain makes its target the home", async () => {
  const app = await App.start(SHOP, { hasStandby: true });
  app.offer("n2", "drain");
  await app.run();
  app.perform("stack.move", { name: "s", to: "n1" });
  await app.finishMoves();
  assert.equal(app.where(), "at home on n1");
});

Deno.test("moved volumes change the home, unless they move for a drain", async () => {
  for (const isForDrain of [false, true]) {
    const app = await App.start(SHOP);
    for (const name of ["s_a", "s_b"]) {
      app.perform("volume.move", { name, isForDrain });
      await app.finishMoves();
    }
    await app.advance(5 * MINUTE_MS);
    assert.equal(app.where(), isForDrain ? "n1, away from n2: not-drained" : "at home on n1");
    await app.drainWithData("n2");
    app.offer("n2", "active");
    await app.run();
    assert.equal(app.moves(), isForDrain ? "n2" : "");
  }
});

Deno.test("a restore onto a node makes it the home", async () => {
  const app = await App.start({ db: SHOP["db"]! });
  app.lose("n2");
  await app.run();
  app.put("n3", "s_a");
  app.write((tx) => {
    const result = { ID: "restore", NodeID: "n3", At: timeText(app.nowMs) };
    tx.update("volume", withRestoreResult(tx, tx.get("volume", "s_a")!, result, ["s_db.1"]));
  });
  await app.run();
  assert.equal(app.where(), "at home on n3");
});

Deno.test("down and up keep the home of an app that is away", async () => {
  const app = await App.start(SHOP);
  await app.failOver("n2", "n3");
  for (const { ID } of [...app.store.all("service")]) app.perform("service.remove", { id: ID });
  assert.equal(await app.minutesUntilHome(), Infinity);
  await app.up(SHOP);
  app.write((tx) => startProjectOn(tx, "s", "n3"));
  assert.equal(await app.nodes(SHOP), "n3");
  assert.equal(app.where(), "n3, away from n2: after-failover");
});

Deno.test("a failover is one problem for its app, with the loss of a dead machine, and it ends", async () => {
  const app = await App.start(SHOP);
  const told = () =>
    [...volumeProblems(app.store, app.nowMs), ...ownMoveProblems(app.store, app.nowMs)]
      .filter(isProblem).filter(({ Kind }) => ["volume-data", "app-away"].includes(Kind))
      .map(({ Severity, Sentence, WayOut }) => `${Severity}: ${Sentence} -> ${WayOut}`).join("\n");
  app.copyData("n2", "n1");
  await app.advance(50_000);
  app.lose("n2");
  app.updateNode("n2", (node) => ({ ...node, DownSince: timeText(app.nowMs) }));
  await app.advance(MINUTE_MS);
  await app.takeOver("n1");
  assert.match(told(), /^warning: s has failed over to n1: .* -> .* fleet stack move s n2$/);
  app.setNodeState("n2", "ready");
  await app.run();
  assert.match(
    told(),
    /^warning: it runs on n1, away .* is a copy of .* -> fleet stack move s n2$/,
  );
  app.perform("volume.loss-ended", { name: "s_a", nodeId: "n1" });
  app.perform("volume.loss-ended", { name: "s_b", nodeId: "n1" });
  assert.match(
    told(),
    /up to 5\d s of later changes are lost, or \d{3} s if its machine only lost its network/,
  );
  app.lose("n2");
  await app.advance(25 * 60 * MINUTE_MS);
  assert.match(told(), /^notice: it runs on n1, away from its home n2, since a failover.*$/);
});

Deno.test("a person dismisses a failover's notice, and the data and the way home stay", async () => {
  const app = await App.start(SHOP);
  const warnings = () =>
    [...volumeProblems(app.store, app.nowMs), ...ownMoveProblems(app.store, app.nowMs)]
      .filter(isProblem).filter(({ Kind }) => ["volume-data", "app-away"].includes(Kind))
      .filter(({ Severity }) => Severity === "warning")
      .map(({ Kind, Actions = [] }) => `${Kind}: ${Actions.map(({ Page }) => Page)}`);
  app.copyData("n2", "n1");
  app.lose("n2");
  await app.advance(MINUTE_MS);
  await app.takeOver("n1");
  assert.throws(() => app.perform("failover.dismiss", { name: "other" }), { kind: "not-found" });
  assert.deepEqual(warnings(), ["volume-data: #/stacks/dismiss/s"]);
  const places = () =>
    app.store.get("volume", "s_a")!.Places.map(({ FromCopy: _, ...rest }) => rest);
  const before = places();
  app.perform("failover.dismiss", { name: "s" });
  assert.deepEqual([warnings(), places()], [[], before]);
  app.setNodeState("n2", "ready");
  await app.run();
  assert.deepEqual(warnings(), ["app-away: #/stack/s/move/n2"]);
});

Deno.test("a machine that joins under the name of a removed home is the home", async () => {
  const app = await App.start(WEB);
  app.lose("n2");
  await app.run();
  app.write((tx) => tx.remove("node", "n2"));
  await app.run();
  assert.match(app.problems().join(), /was removed -> join a machine as n2, or .* move s n1$/);
  app.join("new", new Map(), "n2");
  await app.run();
  assert.equal(await app.nodes(WEB), "new");
  assert.equal(app.where(), "at home on n2");
});

Deno.test("a new machine does not inherit the waiting time of its namesake", async () => {
  const app = await App.start(WEB);
  for (let losses = 0; losses < 3; losses++) {
    app.setNodeState("n2", "ready");
    await app.run();
    app.lose("n2");
    await app.run();
  }
  app.join("new", new Map(), "n2");
  await app.run();
  await app.advance(MINUTE_MS);
  assert.equal(await app.nodes(WEB), "new");
  assert.equal(app.store.get("stack", "s")!.Home!.Losses, undefined);
});

Deno.test("scaling back to one replica keeps the one at home, or brings one there", async () => {
  for (const isHomeBack of [false, true]) {
    const app = await App.start({ web: "deploy: {replicas: 3}", db: SHOP["db"]! });
    const atHome = app.tasks("s_web").find(({ NodeID }) => NodeID === "n2")!;
    if (isHomeBack) {
      await app.drainWithData("n2");
      app.offer("n2", "active");
      await app.run();
    }
    app.scale("s_web", 1);
    assert.equal(await app.nodes(WEB), "n2");
    assert.equal(app.running().includes(atHome.ID), !isHomeBack);
  }
});

Deno.test("an app that its constraints keep off its folder's node does not leave with that node", async () => {
  const app = await App.start({ db: `volumes: [a:/d], ${on("n1")}` });
  app.lose("n2");
  await app.run();
  assert.deepEqual([app.where(), app.problems(), app.history], ["at home on n2", [], []]);
});

Deno.test("an app whose folder was never at its home claims no failover", async () => {
  const app = new App();
  app.put("n1", "/srv/files");
  await app.run();
  await app.up({ files: "volumes: [/srv/files:/d]" }, "n2");
  assert.equal(await app.nodes({ files: "" }), "n1");
  app.lose("n2");
  await app.run();
  assert.deepEqual(app.problems(), [
    "notice: it runs on n1, away from its home n2, and stays there with its data" +
    " -> to make n1 its home: fleet stack move s n1; to return once n2 is active: " +
    "fleet stack move s n2",
  ]);
});
