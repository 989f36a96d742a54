import assert from "node:assert/strict";
import { task } from "@/tests/support/problem_state.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { findingOf, type Observation } from "./observation.model.ts";

const taskIn = (state: string, status = {}) => ({ Spec: {}, ...task(state, status) }) as Task;
const text = (sight: Observation) => Object.values(findingOf(sight)).join(": ");

function found(before: string, now: string, more: object = {}, Exposed = ["80/tcp", "53/udp"]) {
  const list = (text: string) =>
    text.split(" ").filter(Boolean).map((port) => port.includes("/") ? port : `${port}/tcp`);
  const ports = { Listening: list(now), Exposed };
  const trial = { before: list(before), answers: [], ports, ...more };
  return text({ tasks: [taskIn("running")], isScheduled: false, trial });
}
const page = (status: number | null) => ({
  answers: [{ probe: { Service: "app", Port: 80, Host: "localhost" }, status }],
});

Deno.test("without a trial, only a health check or a completed run is evidence", () => {
  const plain = (...tasks: Task[]) => text({ tasks, isScheduled: false });
  const checked = (Message: string) =>
    taskIn("running", { Message, ContainerStatus: { HasCheck: true } });
  assert.equal(plain(checked("started")), "works: is healthy");
  assert.equal(plain(taskIn("complete")), "works: has completed");
  assert.equal(plain(checked("started"), checked("unhealthy")), "failed: is unhealthy");
  assert.match(plain(checked("health: starting")), /^not-checked: has not passed/);
  assert.equal(plain(taskIn("running")), "not-checked: has no known health check");
  assert.equal(plain(), "not-checked: is not started");
  assert.match(text({ tasks: [taskIn("complete")], isScheduled: true }), /^not-checked/);
});

Deno.test("a service works only by what was observed", () => {
  assert.equal(
    found("80", "80 81", page(200)),
    "works: answers at port 80, and listens on port 81",
  );
  assert.equal(found("", ""), "not-checked: has no health check and no port");
});

Deno.test("the answer of a member says nothing about the owner of its network", () => {
  assert.equal(found("", "", page(200)), "not-checked: has no health check and no port");
});

Deno.test("a port that is gone fails an update, unless another stands for it or it may not matter", () => {
  assert.equal(found("80", "80", page(500)), "failed: answers with status 500 at port 80");
  assert.equal(found("9000", ""), "failed: no longer listens on port 9000");
  assert.equal(found("22 80", "22"), "failed: no longer listens on port 80");
  assert.equal(found("80", "8080"), "works: listens on port 8080");
  assert.equal(found("80 9100", "80"), "not-checked: no longer listens on port 9100");
  assert.equal(found("80 53/udp", "80"), "not-checked: no longer listens on port 53/udp");
});
