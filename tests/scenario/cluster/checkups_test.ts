import assert from "node:assert/strict";
import { findingOf } from "@/cli/doctor/findings.ts";
import { silentLogger } from "@/src/base/log.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { findAbsences } from "@/src/features/checkups/absences.calls.ts";
import { methods, type Results } from "@/src/features/checkups/record.core.ts";
import { repeatCheckups } from "@/src/features/checkups/checkup_loops.leader.ts";
import { checkMachines } from "@/src/features/checkups/model/check_machines.ts";
import type { Ask } from "@/src/features/checkups/model/machine.ts";
import { findCauses } from "@/src/features/notifications/core/causes.ts";
import { needsAttention } from "@/ui/attention.ts";
import { ago, checked, node, NOW, service, storeWith, task } from "../../support/problem_state.ts";
import { giveTurn } from "@/src/base/abortable.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const WELL = {
  Version: "1",
  TimeMs: NOW,
  Engine: { Version: "28", Problem: "" },
  Overlay: "",
  Kernel: {},
  Disks: [],
  RolledBack: "",
};

/** A leader's loop over three nodes, whose reports the test changes. */
function cluster() {
  const ids = ["1", "2", "3"];
  const store = storeWith({ node: ids.map((id) => node(id)) });
  const clock = new ManualClock();
  const reports = new Map<string, object>();
  const counts = { rounds: 0, writes: 0 };
  const ask = (id: string, { name }: { name: string }) => {
    if (name === "health") return Promise.resolve({ ...WELL, ...reports.get(id) });
    return Promise.resolve(name === "echo" ? { Port: 4789 } : [{ ok: true }, { ok: true }]);
  };
  const machines = ids.map((id) => ({ id, name: `h${id}`, isReady: true, addr: `10.0.0.${id}` }));
  const probe = () => {
    counts.rounds++;
    return checkMachines({ ask: ask as Ask, now: () => NOW, measuresDisks: false }, machines, 4789);
  };
  const perform = (_: string, results: Results) => {
    counts.writes++;
    const tx = new Transaction(store, NOW);
    methods["checkup.store"]({ tx } as never, results);
    store.apply(store.index + 1, tx.changes());
    return Promise.resolve(null);
  };
  const end = new AbortController();
  const leader = { store, clock, logger: silentLogger, perform: perform as never };
  repeatCheckups(leader, probe, end.signal).catch(() => {});
  const problems = () =>
    listProblems(store, NOW, { selfId: "", managers: [] }).Problems
      .filter(({ Subject }) => Subject !== "cluster");
  async function pass(minutes: number): Promise<void> {
    for (let i = 0; i < minutes; i++) {
      await clock.advance(60_000);
      await giveTurn();
    }
  }
  return { store, reports, counts, problems, pass, [Symbol.dispose]: () => end.abort() };
}

Deno.test("a healthy cluster is probed four times an hour, and nothing is written", async () => {
  using world = cluster();
  await world.pass(60);
  assert.deepEqual(world.counts, { rounds: 4, writes: 0 });
});

Deno.test("a wrong clock and blocked names reach the dashboard and notifications, and end", async () => {
  using world = cluster();
  world.reports.set("2", { TimeMs: NOW - 120_000 }).set("3", { NamesBlocked: true });
  await world.pass(30);
  const titles = ["A clock is wrong", "Containers cannot resolve names"];
  assert.deepEqual(
    needsAttention(world.problems()).map(({ problems }) => problems[0]!.Title),
    titles,
  );
  assert.deepEqual(
    findCauses(world.store, world.problems()).causes.map(({ Title }) => Title),
    titles,
  );
  assert.equal(world.problems()[0]!.Sentence, "its clock is 2 minutes behind the cluster's");
  assert.equal(world.counts.writes, 1);
  world.reports.clear();
  await world.pass(6);
  assert.deepEqual(world.problems(), []);
});

Deno.test("one odd round neither begins nor ends a problem", async () => {
  using world = cluster();
  world.reports.set("2", { NamesBlocked: true });
  await world.pass(3);
  world.reports.clear();
  await world.pass(15);
  assert.deepEqual(world.counts, { rounds: 2, writes: 0 });

  world.reports.set("2", { NamesBlocked: true });
  await world.pass(2);
  world.reports.clear();
  await world.pass(5);
  world.reports.set("2", { NamesBlocked: true });
  await world.pass(1);
  assert.deepEqual(world.counts, { rounds: 6, writes: 1 });
});

Deno.test("a leader whose own clock is wrong blames itself, and not the others", async () => {
  using world = cluster();
  world.reports.set("2", { TimeMs: NOW - 30_000 }).set("3", { TimeMs: NOW - 30_000 });
  await world.pass(4);
  assert.deepEqual(world.problems().map(({ Subject, Sentence }) => `${Subject}: ${Sentence}`), [
    "h1: its clock is 30 seconds ahead of the cluster's",
  ]);
});

Deno.test("the advice for a node that is down fits what its machine and its agent do", async () => {
  const down = node("1", "down", {
    Status: { State: "down", Addr: "10.0.0.1" },
    DownSince: ago(30),
  });
  const advice = async (answers: boolean, lastCallMs: number) => {
    const Absent = await findAbsences([down as never], {
      machineAnswers: () => Promise.resolve(answers),
      lastCallMs: () => lastCallMs,
      now: () => NOW,
    });
    return checked({ node: [down], checkup: [{ ID: "cluster", Problems: [], Absent }] }).ways[0]!;
  };
  assert.match(await advice(false, 0), /^its machine does not answer, so check its power/);
  assert.match(await advice(true, NOW - 40_000), /^start its agent/);
  assert.match(await advice(true, NOW - 5_000), /^its agent runs .* check its clock[^;]*$/);
  assert.doesNotMatch(checked({ node: [down] }).ways[0]!, /start its agent/);
});

Deno.test("a service of which nothing serves counts as down, and one with a failing replica does not", () => {
  const states = (Replicas: number, ...tasks: object[]) =>
    checked({
      node: [node("1")],
      service: [service("web", { Mode: { Replicated: { Replicas } } })],
      task: tasks,
    }).problems.map((problem) => findingOf(problem).down ? "down" : "up");
  const failed = task("failed", { Err: "exit 1" }, { Slot: 1 });
  assert.deepEqual(states(1, failed), ["down"]);
  assert.deepEqual(states(2, failed, task("running", {}, { Slot: 2 })), ["up"]);
  assert.deepEqual(states(1, task("preparing")), ["up"]);
  assert.deepEqual(states(1, task("preparing", { Timestamp: ago(700) })), ["down"]);
});
