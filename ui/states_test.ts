import assert from "node:assert/strict";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";
import type { ReadinessState } from "@/src/model/services/readiness.ts";
import type { Problem } from "@/src/model/problem.ts";
import { clusterState } from "./attention.ts";
import { serviceState, state, summaryOf, taskState, WARNING } from "./states.ts";

const problem = (Kind: string, Severity: Problem["Severity"]): Problem => ({
  Kind,
  Severity,
  Subject: "db",
  Sentence: "",
  WayOut: "",
  Page: "#/service/s",
});

Deno.test("a task is green only if it runs, should run, is healthy, and has a live node", () => {
  const tone = (more: object, isDown = false) =>
    taskState({ state: "running", desired: "running", message: "", error: "", ...more }, isDown)
      .tone;
  assert.deepEqual([tone({}), tone({ desired: "complete" })], ["ok", "ok"]);
  assert.deepEqual([tone({ desired: "shutdown" }), tone({ state: "ready" })], ["busy", "busy"]);
  assert.deepEqual([tone({}, true), tone({ message: "unhealthy" })], ["bad", "bad"]);
});

Deno.test("a service shows its readiness, unless a problem, a job or a stop says more", () => {
  const label = (readiness: ReadinessState, more: object = {}, ...problems: Problem[]) =>
    serviceState(
      { id: "s", stopped: false, scheduled: false, update: "", ...more },
      { readiness, running: 0, wanted: 1, finished: 0, stopped: Number("atEngine" in more) },
      problems,
      "Kind" in more ? [more as ListedJob] : [],
    ).label;
  assert.equal(label("failed"), "Down");
  assert.equal(label("checking"), "Starting");
  assert.equal(label("idle", { scheduled: true }), "Scheduled");
  assert.equal(label("stopped", { atEngine: true }), "Stopped at the engine");
  assert.equal(label("stopped", { Kind: "update" }), "Updating");
  assert.equal(label("stopped", { Kind: "update", stopped: true }), "Stopped");
  assert.equal(label("waiting", { Kind: "move" }), "Moving");
  assert.equal(label("failed", { Kind: "move" }), "Down");
  assert.equal(label("waiting", {}, problem("data-wait", "warning")), "Waiting");
  assert.equal(label("waiting", {}, problem("data-wait", "error")), "Failing");
  assert.equal(label("running", {}, problem("tasks-fail", "warning")), "Failing");
});

Deno.test("the header is green with one manager, but not with a dead node or an old list", () => {
  const tone = (one: Problem, isLive = true) =>
    clusterState({ kind: "there", value: { Problems: [one], Fine: [] } }, isLive, true).tone;
  assert.equal(tone(problem("few-managers", "notice")), "ok");
  assert.equal(tone(problem("few-managers", "notice"), false), "idle");
  assert.equal(tone(problem("tasks-missing", "notice")), "busy");
  assert.equal(tone(problem("node-down", "error")), "bad");
});

Deno.test("an app that works with a warning is not counted as not healthy", () => {
  const words = ["running", "not healthy"] as const;
  const working = [state("ok", "Running"), WARNING, WARNING];
  assert.equal(summaryOf(working, words), "3 running, 2 with warnings");
  assert.equal(summaryOf([...working, state("bad", "Down")], words), "1 not healthy");
});
