/**
 * Presents a stack's history to clients: the list of its versions, and the record of one
 * deployment.
 */
import type { View } from "@/src/model/view.ts";
import { findingsField } from "../verdict/deployment_findings.model.ts";
import type { DeploymentRecord, StackVersion } from "./listed_stack.model.ts";
import {
  findVersion,
  hasRun,
  historyOf,
  type StackHistoryEntry,
} from "../versions/core/history.ts";
import { rollbackTarget } from "../versions/core/rollback_target.ts";

/** Summaries of the versions, newest first. `Previous` marks the target of a rollback. */
export function versionsOf(view: View, stack: string, withAborted = false): StackVersion[] {
  const history = historyOf(view, stack);
  const previous = rollbackTarget(history);
  return history
    .filter((kept) => withAborted || hasRun(kept))
    .map((kept) => ({ ...summaryOf(kept), Previous: kept === previous }));
}

/** The record of a deployment, by default of the newest. @throws FleetError not-found */
export function recordOf(view: View, stack: string, wanted?: number): DeploymentRecord {
  const kept = findVersion(view, stack, wanted);
  const { Warnings, Output, Aborted } = kept.version;
  const Reason = Aborted ?? kept.deployment?.Reason;
  const findings = findingsField(kept.deployment);
  return { ...summaryOf(kept), Warnings, Output, ...(Reason ? { Reason } : {}), ...findings };
}

function summaryOf({ version, deployment }: StackHistoryEntry): StackVersion {
  const { Overrides } = version;
  return {
    Version: version.Number,
    Time: version.Time,
    Author: version.Author,
    ...(version.Cause && { Cause: version.Cause }),
    ...(deployment && { Result: deployment.Result, WarningCount: version.Warnings.length }),
    ...(deployment?.Undone && { Undone: true }),
    ...(deployment?.IsWayBack && { IsWayBack: true }),
    ...(Overrides && { Overrides }),
  };
}
