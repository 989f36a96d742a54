/** A step of the cluster's time changes the length of no task's wait. */
import assert from "node:assert/strict";
import { stepClock } from "@/src/core/control/clock_steps.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { relocatesUntilMs, type Task } from "@/src/model/tasks/task.ts";
import { DataCluster } from "../../support/data_cluster.ts";

const DAY_MS = 86_400_000;

/** The time that is left of a task's wait, before and after a step. */
async function waitsAround(
  stepMs: number,
  fields: (nowMs: number) => Partial<Task>,
  endMs: (task: Task, nowMs: number) => number,
): Promise<number[]> {
  const cluster = new DataCluster(["n1"]);
  cluster.create("web", []);
  await cluster.run();
  const leftMs = () => endMs(cluster.tasks()[0]!, cluster.nowMs) - cluster.nowMs;
  cluster.write((tx) => tx.update("task", { ...cluster.tasks()[0]!, ...fields(cluster.nowMs) }));
  const before = leftMs();
  assert(before > 0);
  cluster.write((tx) => stepClock(tx, stepMs));
  cluster.nowMs += stepMs;
  return [before, leftMs()];
}

for (const stepMs of [DAY_MS, -DAY_MS]) {
  Deno.test(`a task keeps the time for its move after a step of ${stepMs} ms`, async () => {
    const mark = (nowMs: number) => ({ Relocate: { At: timeText(nowMs) } });
    const [before, after] = await waitsAround(stepMs, mark, relocatesUntilMs);
    assert.equal(after, before);
  });

  Deno.test(`a task that has failed early rests as long after a step of ${stepMs} ms`, async () => {
    const rest = (nowMs: number): Partial<Task> => ({
      DesiredState: "shutdown",
      NotBefore: timeText(nowMs + 5_000),
    });
    const [before, after] = await waitsAround(stepMs, rest, (task) => timeMs(task.NotBefore));
    assert.equal(after, before);
  });
}
