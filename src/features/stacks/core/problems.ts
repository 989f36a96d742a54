import { shellWord } from "../../base/shell_words.ts";
import { timeMs } from "../../model/meta.ts";
import type { Problem } from "../../model/problem.ts";
import { stacksWithVersions, versionsOfStack } from "../../model/relations.ts";
import { stackParts } from "../../model/stack_parts.ts";
import { deploymentResult, stackVersionOf } from "../../model/stack_version.ts";
import type { Config } from "../../model/config.ts";
import type { View } from "../../model/view.ts";

/** The stacks whose last deployment has failed in a way that none of `others` tells. */
export function* failedDeployments(view: View, others: readonly Problem[]): Iterable<Problem> {
  for (const stack of stacksWithVersions(view)) {
    const [last] = versionsOfStack(view, stack);
    const Page = `#/stack/${stack}`;
    const what = last && failureOf(view, last, others);
    if (!what || others.some((other) => other.Page === Page)) continue;
    yield {
      Kind: "deployment-failed",
      Severity: "warning",
      Title: "A deployment has failed",
      Subject: `stack ${stack}`,
      Sentence: `version ${stackVersionOf(last.Spec.Labels)} ${what}`,
      WayOut: `deploy a version that works; fleet stack history ${shellWord(stack)} lists them`,
      Page,
    };
  }
}

/** The record's own reason is left out, because it can quote the stack's files. */
function failureOf(view: View, last: Config, others: readonly Problem[]): string | undefined {
  const { Labels } = last.Spec;
  const result = deploymentResult(Labels);
  if (result === "aborted") return "was aborted: a build or a request failed";
  if (result !== "failed") return undefined;
  for (const { name } of stackParts(Labels, "changed")) {
    const { State, StartedAt } = view.byName("service", name)?.UpdateStatus ?? {};
    // A rollback that began after the verdict is a person's answer to the failure.
    if (State === "rollback_completed" && timeMs(StartedAt) <= timeMs(last.UpdatedAt)) {
      return `failed: ${name} was rolled back`;
    }
    if (others.some(({ Kind, Subject }) => Kind === "tasks-missing" && Subject === name)) {
      return `failed: ${name} lacks tasks`;
    }
  }
}
