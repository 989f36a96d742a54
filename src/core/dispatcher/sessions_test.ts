import assert from "node:assert/strict";
import type { Node } from "../../model/nodes/node.ts";
import type { Change, View } from "../../model/view.ts";
import type { Task } from "../../model/tasks/task.ts";
import {
  ASK_AFTER_LEADER_CHANGE_MS,
  CLOSED_GRACE_MS,
  KILLED_GRACE_MS,
  type Now,
  ORPHAN_AFTER_MS,
  RESTART_GRACE_MS,
  Sessions,
} from "./sessions.ts";

const META = { Version: { Index: 1 }, CreatedAt: "", UpdatedAt: "" };
const START = Date.UTC(2026, 0, 1);
const at = (ms: number): Now => ({ wallMs: START + ms, monotonicMs: ms });

/** A store with only nodes and tasks; changes apply at once. */
class State {
  readonly nodes = new Map<string, Node>();
  readonly tasks = new Map<string, Task>();

  constructor(...ids: string[]) {
    for (const ID of ids) {
      this.nodes.set(ID, { ...META, ID, Spec: {}, Role: "worker", Status: { State: "unknown" } });
    }
  }

  get view(): View {
    const tables: Record<string, Map<string, unknown>> = { node: this.nodes, task: this.tasks };
    return {
      index: 1,
      get: (table: string, id: string) => tables[table]?.get(id),
      all: (table: string) => tables[table]?.values() ?? [],
      count: () => 0,
      byName: () => undefined,
      nodesNamed: (name: string) =>
        [...this.nodes.values()].filter(({ Description }) => Description?.Hostname === name),
      tasksOfService: () => [],
      tasksOfNode: (id: string) => [...this.tasks.values()].filter(({ NodeID }) => NodeID === id),
    } as unknown as View;
  }

  apply(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.op !== "update") throw new Error("only updates are expected");
      if (change.table === "node") this.nodes.set(change.object.ID, change.object);
      if (change.table === "task") this.tasks.set(change.object.ID, change.object);
    }
  }

  state(id: string): string {
    return this.nodes.get(id)!.Status.State;
  }

  open(sessions: Sessions, nodeId: string, sessionId: string, now: Now): void {
    const description = { Hostname: nodeId };
    this.apply(sessions.open(this.view, { nodeId, sessionId, description, addr: "10.0.0.1" }, now));
  }

  expire(sessions: Sessions, now: Now): number | undefined {
    const { changes, wakeInMs } = sessions.expire(this.view, now);
    this.apply(changes);
    return wakeInMs;
  }
}

Deno.test("a connected node is ready, and down after three missed heartbeats", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  assert.equal(state.state("a"), "ready");
  assert.equal(state.nodes.get("a")!.Status.Addr, "10.0.0.1");
  assert.equal(state.expire(sessions, at(5_000)), 10_000);
  assert.equal(sessions.heartbeat(state.view, "a", "s1", at(10_000)), true);
  assert.equal(state.expire(sessions, at(15_000)), 10_000);
  assert.equal(state.state("a"), "ready");
  state.expire(sessions, at(25_000));
  assert.equal(state.state("a"), "down");
  assert.equal(state.nodes.get("a")!.Status.Message, "heartbeat failure");
  assert.equal(sessions.heartbeat(state.view, "a", "s1", at(25_001)), false);
});

Deno.test("after its connection closed, a node may come back before it is down", () => {
  const state = new State("a", "b");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  state.open(sessions, "b", "s2", at(0));
  assert.equal(sessions.closed("a", "s1", at(1_000)), true);
  assert.equal(sessions.closed("b", "s2", at(1_000)), true);
  assert.equal(state.expire(sessions, at(1_000)), CLOSED_GRACE_MS);
  state.open(sessions, "a", "s3", at(1_000 + CLOSED_GRACE_MS - 1));
  state.expire(sessions, at(1_000 + CLOSED_GRACE_MS));
  assert.equal(state.state("a"), "ready");
  assert.equal(state.state("b"), "down");
});

Deno.test("a lost agent has more time while its machine answers, and most if it has left in order", () => {
  const state = new State("a", "b");
  const sessions = new Sessions();
  for (const id of ["a", "b"]) {
    state.open(sessions, id, `s${id}`, at(0));
    sessions.leavesContainers(id, `s${id}`);
    sessions.closed(id, `s${id}`, at(1_000));
    assert.equal(sessions.askMachine(id, at(1_000)), true);
  }
  // The leader is busy, so it gets the first answer from the nodes' machines late.
  state.expire(sessions, at(3_500));
  assert.deepEqual(["a", "b"].map((id) => state.state(id)), ["ready", "ready"]);
  for (let ms = 3_500; ms < 40_000; ms += 500) {
    assert.equal(sessions.machineSaid("a", true, at(ms)), true);
    if (state.state("b") !== "down") sessions.machineSaid("b", false, at(ms));
    state.expire(sessions, at(ms));
    assert.equal(state.state("a"), "unknown", "it takes no tasks, and keeps its own");
  }
  assert.equal(state.state("b"), "down");
  state.open(sessions, "a", "s2", at(40_000));
  assert.equal(state.state("a"), "ready");
  // The session ends again, but this time without a word, and the agent does not come back.
  sessions.closed("a", "s2", at(60_000));
  sessions.askMachine("a", at(60_000));
  const end = 60_000 + KILLED_GRACE_MS;
  for (let ms = 60_000; ms < end; ms += 500) {
    sessions.machineSaid("a", true, at(ms));
    state.expire(sessions, at(ms));
    assert.notEqual(state.state("a"), "down");
  }
  assert.equal(sessions.machineSaid("a", true, at(end)), false);
  state.expire(sessions, at(end));
  assert.equal(state.state("a"), "down");
});

Deno.test("a machine that stops answering is down, even while its agent is awaited", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  sessions.closed("a", "s1", at(0));
  sessions.askMachine("a", at(0));
  sessions.machineSaid("a", true, at(10_000));
  sessions.machineSaid("a", false, at(11_000));
  state.expire(sessions, at(11_000));
  assert.equal(state.state("a"), "unknown");
  sessions.machineSaid("a", false, at(12_000));
  state.expire(sessions, at(12_000));
  assert.equal(state.state("a"), "down");
});

Deno.test("after a change of leader, a silent machine is down before the general deadline", () => {
  const state = new State("a", "b");
  for (const id of ["a", "b"]) state.open(new Sessions(), id, "s", at(0));
  const sessions = new Sessions();
  state.apply(sessions.takeOver(state.view, at(0)));
  for (let ms = ASK_AFTER_LEADER_CHANGE_MS; ms < 40_000; ms += 1_000) {
    for (const id of ["a", "b"]) {
      if (state.state(id) === "down") continue;
      sessions.askMachine(id, at(ms));
      sessions.machineSaid(id, id === "a", at(ms));
    }
    state.expire(sessions, at(ms));
    const expected = ms < ASK_AFTER_LEADER_CHANGE_MS + CLOSED_GRACE_MS ? "unknown" : "down";
    assert.deepEqual(["a", "b"].map((id) => state.state(id)), ["unknown", expected], `${ms} ms`);
  }
});

Deno.test("a node that has no engine or leaves gets no extra time", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  sessions.away("a", "s1");
  sessions.closed("a", "s1", at(0));
  assert.equal(sessions.askMachine("a", at(0)), false);
  state.expire(sessions, at(CLOSED_GRACE_MS));
  assert.equal(state.state("a"), "down");
});

Deno.test("an agent that announces a restart has more time to reconnect, once", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  sessions.restarting("a", "s0");
  sessions.restarting("a", "s1");
  sessions.closed("a", "s1", at(1_000));
  assert.equal(state.expire(sessions, at(1_000)), RESTART_GRACE_MS);
  state.open(sessions, "a", "s2", at(30_000));
  sessions.closed("a", "s2", at(31_000));
  assert.equal(state.expire(sessions, at(31_000)), CLOSED_GRACE_MS);
});

Deno.test("the end of a replaced session has no effect", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  state.open(sessions, "a", "s2", at(10));
  assert.equal(sessions.closed("a", "s1", at(20)), false);
  assert.equal(sessions.isCurrent("a", "s2"), true);
});

Deno.test("a new leader marks all nodes unknown and gives them six heartbeat periods", () => {
  const state = new State("a", "b", "c");
  state.open(new Sessions(), "a", "s", at(0));
  state.open(new Sessions(), "b", "s", at(0));
  const down = state.nodes.get("c")!;
  state.nodes.set("c", { ...down, Status: { State: "down" } });
  const sessions = new Sessions();
  state.apply(sessions.takeOver(state.view, at(100)));
  assert.deepEqual(["a", "b", "c"].map((id) => state.state(id)), ["unknown", "unknown", "down"]);
  assert.deepEqual(sessions.takeOver(state.view, at(100)), []);
  state.open(sessions, "a", "s2", at(20_000));
  state.expire(sessions, at(29_000));
  assert.equal(state.state("b"), "unknown");
  state.expire(sessions, at(30_100));
  assert.deepEqual(["a", "b"].map((id) => state.state(id)), ["ready", "down"]);
});

Deno.test("a node that is down is reported on every check until the store has the change", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  assert.equal(sessions.expire(state.view, at(15_000)).changes.length, 1);
  assert.equal(sessions.expire(state.view, at(15_001)).changes.length, 1);
  state.expire(sessions, at(15_002));
  assert.equal(sessions.expire(state.view, at(15_003)).changes.length, 0);
});

Deno.test("a leader that was paused gives nodes time for a heartbeat before it marks them as down", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  assert.equal(state.expire(sessions, at(1_000)), 14_000);
  // `expire` was due at 15 s but is called at 60 s. Any heartbeats that arrived during the pause
  // are still unread.
  assert.equal(state.expire(sessions, at(60_000)), 5_000);
  assert.equal(state.state("a"), "ready");
  state.expire(sessions, at(65_000));
  assert.equal(state.state("a"), "down");
});

Deno.test("tasks of a node that stays down for a day are orphaned", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  const task = (ID: string, State: Task["Status"]["State"]): void => {
    state.tasks.set(ID, {
      ...META,
      ID,
      NodeID: "a",
      Spec: {},
      Status: { State },
      DesiredState: "shutdown",
    });
  };
  task("running", "running");
  task("ended", "failed");
  state.expire(sessions, at(15_000));
  const wake = state.expire(sessions, at(15_001));
  assert.equal(wake, ORPHAN_AFTER_MS - 1);
  state.expire(sessions, at(15_000 + ORPHAN_AFTER_MS));
  assert.equal(state.tasks.get("running")!.Status.State, "orphaned");
  assert.equal(state.tasks.get("ended")!.Status.State, "failed");
});

Deno.test("a node that opens too many sessions must wait", () => {
  const sessions = new Sessions();
  for (let i = 0; i < 10; i++) assert.equal(sessions.admit("a", at(i)), true);
  assert.equal(sessions.admit("a", at(20)), false);
  assert.equal(sessions.admit("b", at(20)), true);
  assert.equal(sessions.admit("a", at(8_005)), true);
});

Deno.test("a node that has left gets no change that `isBack` refuses while its session lasts", () => {
  const state = new State("a");
  const sessions = new Sessions();
  state.open(sessions, "a", "s1", at(0));
  state.nodes.set("a", { ...state.nodes.get("a")!, Status: { State: "down" } });
  assert.deepEqual(sessions.expire(state.view, at(1)).changes, []);
  sessions.closed("a", "s1", at(2));
  state.expire(sessions, at(2));
  assert.notEqual(state.nodes.get("a")!.DownSince, undefined);
});
