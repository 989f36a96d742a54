/**
 * Reads and updates the findings in a deployment's record. All messages and pages about a
 * deployment's result are made from them.
 */
import type { Change, View } from "@/src/model/view.ts";
import type { Finding } from "../records/model/finding.ts";
import { currentDeployment } from "../versions/model/stack_lookups.ts";
import type { Deployment, Progress } from "../records/model/stack.ts";
import { withCause } from "@/src/base/errors.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

/** A failed service's reason, with the error of its task. */
export function causeOf({ Reason = "", Trouble }: Progress): string {
  const reason = withoutTaskWord(Reason);
  const error = withoutTaskWord(Trouble?.Err ?? "");
  return reason.includes(error) ? reason : `${reason}, with the error "${error}"`;
}

/**
 * The finding for one service of a deployment. Undefined while the service is neither ready nor has
 * failed, and if its record has none.
 */
export function findingIn(progress: Progress): Finding | undefined {
  const { Name: Service, State, Reason, Finding } = progress;
  if (Reason === undefined) return Finding && { Service, ...Finding };
  const what = State === "rolled-back" ? "was rolled back" : "does not work";
  return { Service, Result: "failed", Why: withCause(what, causeOf(progress)) };
}

export const findingsOf = (deployment: Deployment | undefined): Finding[] =>
  deployment?.Services.flatMap((progress) => findingIn(progress) ?? []) ?? [];

/** The field `Findings` of an answer. It is left out if there are none. */
export function findingsField(deployment: Deployment | undefined): { Findings?: Finding[] } {
  const Findings = findingsOf(deployment);
  return Findings.length > 0 ? { Findings } : {};
}

/**
 * The changes that store a safe update's findings in the stack's deployment. They are better than
 * the deployment's own, because the update's "trial" of the new version has also probed the
 * services' ports. A service that has failed keeps its reason.
 */
export function trialChanges(view: View, stack: string, findings: readonly Finding[]): Change[] {
  const deployment = currentDeployment(view, stack);
  if (!deployment) return [];
  const byName = new Map(findings.map(({ Service, ...found }) => [Service, found]));
  const Services = deployment.Services.map((progress) => {
    const Finding = byName.get(progress.Name);
    return Finding && progress.Reason === undefined ? { ...progress, Finding } : progress;
  });
  return [{ op: "update", table: "deployment", object: { ...deployment, Services } }];
}
