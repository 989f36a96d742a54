import assert from "node:assert/strict";
import { ago, checked, node, service, task } from "../../../tests/support/problem_state.ts";
import { PARTS_LABEL } from "../../model/stack_parts.ts";
import { RESULT_LABEL, VERSION_LABEL } from "../../model/stack_version.ts";
import { STACK_LABEL } from "../data/task_data.ts";

function said(results: string[], tasks = [task("running")], UpdateStatus = {}): string {
  const config = results.map((result, i) => {
    const Labels = {
      [STACK_LABEL]: "shop",
      [VERSION_LABEL]: `${i + 1}`,
      [RESULT_LABEL]: result,
      [PARTS_LABEL]: "changed web",
    };
    return { ID: `v${i}`, Spec: { Name: `v${i}`, Labels } };
  });
  const web = service("web", {}, { UpdateStatus });
  return checked({ config, node: [node("1")], service: [web], task: tasks }).problems
    .find(({ Kind }) => Kind === "deployment-failed")?.Sentence ?? "";
}

const rollback = (seconds: number) => ({ State: "rollback_completed", StartedAt: ago(seconds) });

Deno.test("a deployment that was aborted, was rolled back or hangs is a problem", () => {
  assert.match(said(["converged", "aborted"]), /^version 2 was aborted/);
  assert.match(said(["failed"], undefined, rollback(70)), /web was rolled back/);
  assert.match(said(["failed"], [task("starting")]), /web lacks tasks/);
});

Deno.test("a failed deployment is not listed once it is mended, or beside its crash loop", () => {
  assert.equal(said(["aborted", "converged"]), "");
  assert.equal(said(["failed"]), "");
  assert.equal(said(["failed"], undefined, rollback(10)), "");
  assert.equal(said(["failed"], [task("failed")]), "");
});
