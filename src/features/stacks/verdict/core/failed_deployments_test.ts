import assert from "node:assert/strict";
import { ago, checked, node, service, task } from "@/tests/support/problem_state.ts";

/** @param State the state in which the leader has last seen the service */
function said(results: string[], tasks = [task("running")], UpdateStatus = {}, State = "failed") {
  const version = results.map((result, i) => ({
    ...{ ID: `shop.${i + 1}`, Stack: "shop", Number: i + 1, Warnings: [] },
    ...(result === "aborted" && { Aborted: "not built" }),
  }));
  const Services = [{ Name: "web", ID: "web", Changed: true, State, Reason: "late" }];
  const deployment = results.map((Result, i) => ({ ID: `shop.${i + 1}`, Result, Services }));
  const web = service("web", {}, { UpdateStatus });
  return checked({ version, deployment, node: [node("1")], service: [web], task: tasks }).problems
    .find(({ Kind }) => Kind === "deployment-failed")?.Sentence ?? "";
}

const ROLLBACK = { State: "rollback_completed", StartedAt: ago(70) };

Deno.test("a deployment that was aborted, was rolled back or hangs is a problem", () => {
  assert.match(said(["converged", "aborted"]), /^version 2 was aborted/);
  assert.match(said(["failed"], undefined, ROLLBACK, "rolled-back"), /web was rolled back: late$/);
  assert.match(said(["failed"], [task("starting")]), /^version 1 failed: web does not work: late$/);
});

Deno.test("a failed deployment is not listed once it is mended, or beside its crash loop", () => {
  assert.equal(said(["aborted", "converged"]), "");
  assert.equal(said(["failed"]), "");
  assert.equal(said(["failed"], undefined, ROLLBACK), "", "a person has rolled it back");
  assert.equal(said(["failed"], [task("failed")]), "");
});

Deno.test("a failed deployment names the services that made it fail", () => {
  const Services = [{ Name: "web", ID: "web", Changed: true, Reason: "late" }, { Name: "db" }];
  const { problems } = checked({
    version: [{ ID: "shop.1", Stack: "shop", Number: 1 }],
    deployment: [{ ID: "shop.1", Result: "failed", Services }],
    service: [service("web")],
  });
  assert.deepEqual(problems.find(({ Kind }) => Kind === "deployment-failed")?.Services, ["web"]);
});
