import assert from "node:assert/strict";
import type { Problem } from "../src/model/problem.ts";
import { clusterState } from "./attention.ts";
import { serviceState, taskState } from "./states.ts";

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

Deno.test("a service without a running task is down, unless it has a reason", () => {
  const label = (more: object, ...problems: Problem[]) =>
    serviceState(
      { id: "s", mode: "replicated", stopped: false, scheduled: false, update: "", ...more },
      { running: 0, wanted: 1, finished: 0, isStarting: false, ...more },
      problems,
      [],
    ).label;
  assert.equal(label({}), "Down");
  assert.equal(label({ isStarting: true }), "Starting");
  assert.equal(label({ stopped: 1 }), "Stopped at the engine");
  assert.equal(label({ finished: 1 }), "Finished");
  assert.equal(label({ stopped: true }), "Stopped");
  assert.equal(label({ scheduled: true }), "Scheduled");
  assert.equal(label({}, problem("data-wait", "warning")), "Waiting");
  assert.equal(label({ isStarting: true }, problem("data-wait", "error")), "Failing");
  assert.equal(label({ running: 1 }, problem("tasks-fail", "warning")), "Failing");
});

Deno.test("the header is green with one manager, but not with a dead node or an old list", () => {
  const tone = (one: Problem, isLive = true) =>
    clusterState({ kind: "there", value: { Problems: [one], Fine: [] } }, isLive, true).tone;
  assert.equal(tone(problem("few-managers", "notice")), "ok");
  assert.equal(tone(problem("few-managers", "notice"), false), "idle");
  assert.equal(tone(problem("tasks-missing", "notice")), "busy");
  assert.equal(tone(problem("node-down", "error")), "bad");
});
