import assert from "node:assert/strict";
import { node, NOW, service, storeWith, task } from "@/tests/support/problem_state.ts";
import { judgeService, type Observed } from "./judge.ts";
import type { Probed } from "./probed_ports.ts";

function said(tasks: object[], { probed, more }: { probed?: Probed; more?: object } = {}): string {
  const Mode = { Replicated: { Replicas: tasks.length } };
  const view = storeWith({
    node: [node("1")],
    service: [service("web", { Mode }, more)],
    task: tasks.map((one, index) => ({ ...one, Slot: index + 1 })),
  });
  const observed = { nowMs: NOW, ...(probed && { probed }) };
  const { answer, why, isDefinite } = judgeService(view, view.get("service", "web")!, observed);
  return `${answer}${isDefinite ? " definitely" : ""}: ${why}`;
}

function found(before: string, now: string, answers: Probed["answers"] = []): string {
  const list = (text: string) =>
    text.split(" ").filter(Boolean).map((port) => port.includes("/") ? port : `${port}/tcp`);
  const probed: Probed = {
    container: "runs",
    before: list(before),
    listening: list(now),
    exposed: ["80/tcp", "53/udp"],
    answers,
    isUntouched: false,
  };
  return said([task("running")], { probed });
}

const page = (status: number | null) => [{ port: 80, expectsHttp: true, status }];

Deno.test("without probes, only a health check or a completed run is evidence", () => {
  const checked = (Message: string) =>
    task("running", { Message, ContainerStatus: { HasCheck: true } });
  const completed = task("complete", {}, { DesiredState: "shutdown" });
  assert.equal(said([checked("started")]), "serves: is healthy");
  assert.equal(said([completed]), "serves: has completed");
  assert.equal(said([checked("started"), checked("unhealthy")]), "fails: is unhealthy");
  assert.match(said([checked("health: starting")]), /^starts: has not passed/);
  assert.equal(said([task("running")]), "runs: has no known health check");
  assert.equal(said([]), "rests: is not started");
  assert.match(said([completed], { more: { Schedule: { Runs: [] } } }), /^rests/);
  const server = { Endpoint: { Ports: [{ TargetPort: 80 }] } };
  assert.match(
    said([completed], { more: server }),
    /^fails definitely: has ended with exit code 0/,
  );
});

Deno.test("a service serves only by what was observed", () => {
  assert.equal(
    found("80", "80 81", page(200)),
    "serves: answers at port 80, and listens on port 81",
  );
  assert.equal(found("", ""), "runs: has no health check and no port");
});

Deno.test("the answer of a member says nothing about the owner of its network", () => {
  assert.equal(found("", "", page(200)), "runs: has no health check and no port");
});

Deno.test("a port that is gone fails an update, unless another stands for it or it may not matter", () => {
  assert.equal(
    found("80", "80", page(500)),
    "fails definitely: answers with status 500 at port 80",
  );
  assert.equal(found("80", "80", page(503)), "fails: answers with status 503 at port 80");
  assert.equal(found("9000", ""), "fails: no longer listens on port 9000");
  assert.equal(found("22 80", "22"), "fails: no longer listens on port 80");
  assert.equal(found("80", "8080"), "serves: listens on port 8080");
  assert.equal(found("80 9100", "80"), "runs: no longer listens on port 9100");
  assert.equal(found("80 53/udp", "80"), "runs: no longer listens on port 53/udp");
});

Deno.test("a run of a scheduled job is no failure of a safe update", () => {
  const probed: Probed = {
    container: "absent",
    before: [],
    listening: [],
    exposed: [],
    answers: [],
    isUntouched: false,
  };
  const view = storeWith({
    node: [node("1")],
    service: [service("web", { Mode: { ReplicatedJob: {} } }, { Schedule: { Runs: [] } })],
    task: [task("preparing")],
  });
  const answerTo = (observed: Observed) =>
    judgeService(view, view.get("service", "web")!, observed).answer;
  assert.equal(answerTo({ nowMs: NOW }), "starts");
  assert.equal(answerTo({ nowMs: NOW, probed }), "rests");
});
