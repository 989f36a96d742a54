/**
 * Reports a failed deployment as a problem, for `fleet doctor`, the dashboard and notifications.
 * A deployment is reported only while its failure still has an effect.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import {
  hasRun,
  historyOf,
  type StackHistoryEntry,
  stacksWithVersions,
} from "../../versions/core/history.ts";
import { findingIn } from "../deployment_findings.model.ts";
import { findingText } from "../../records/model/finding.ts";
import { failedServices } from "../../versions/model/rollback_parts.ts";
import type { Progress } from "../../records/model/stack.ts";

/** One problem for each stack whose last deployment has failed, unless `others` has one for it. */
export function* failedDeployments(view: View, others: readonly Problem[]): Iterable<Problem> {
  for (const stack of stacksWithVersions(view)) {
    const [last] = historyOf(view, stack);
    const Page = `#/stack/${stack}`;
    const failure = last && failureOf(view, last, others);
    if (!failure || others.some((other) => other.Page === Page)) continue;
    yield {
      Kind: "deployment-failed",
      Severity: "warning",
      Title: "A deployment has failed",
      Subject: `stack ${stack}`,
      Sentence: `version ${last.version.Number} ${failure}`,
      WayOut: `deploy a version that works; fleet stack history ${shellWord(stack)} lists them`,
      Page,
      Services: failedServices(view, stack),
    };
  }
}

/**
 * Words on how the stack's last version has failed. Undefined if it has not, or if the failure has
 * no effect any more. The record's own reason is left out, because it can quote the stack's files.
 */
function failureOf(
  view: View,
  last: StackHistoryEntry,
  others: readonly Problem[],
): string | undefined {
  if (!hasRun(last)) return "was aborted: a build or a request failed";
  if (last.deployment?.Result !== "failed") return undefined;
  const service = last.deployment.Services.find((progress) => stillSuffers(view, progress, others));
  if (!service) return undefined;
  const finding = findingIn(service);
  if (finding?.Result === "failed") return `failed: ${findingText(finding)}`;
  return `failed: ${service.Name} lacks tasks`;
}

/** Whether the service is still rolled back, or lacks tasks since the deployment changed it. */
function stillSuffers(view: View, progress: Progress, problems: readonly Problem[]): boolean {
  const update = view.get("service", progress.ID)?.UpdateStatus?.State;
  if (progress.State === "rolled-back" && update === "rollback_completed") return true;
  return progress.Changed &&
    problems.some(({ Kind, Subject }) => Kind === "tasks-missing" && Subject === progress.Name);
}
