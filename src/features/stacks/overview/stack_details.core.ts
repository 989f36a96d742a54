/** Presents a stack to clients: in lists, by itself, and with its versions and deployments. */
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";
import type { View } from "@/src/model/view.ts";
import { rulesOfStack, servicesOf } from "../records/core/stack_services.ts";
import { differencesOf } from "../versions/core/changed_services.ts";
import { originOf } from "../versions/core/files_origin.ts";
import {
  currentVersion,
  findVersion,
  hasRun,
  historyOf,
  type StackHistoryEntry,
} from "../versions/core/history.ts";
import type {
  DeploymentRecord,
  ListedStack,
  StackDetails,
  StackVersion,
} from "./listed_stack.model.ts";
import { findingsField } from "../verdict/deployment_findings.model.ts";
import { dataOfStack } from "../data/core/own_data.ts";
import { otherProjectFolders } from "../data/core/renamed_project.ts";
import { rollbackTarget } from "../versions/core/rollback_target.ts";

/**
 * A stack with its history, and with what has changed since its last deployment. `ListedStack`
 * explains the fields.
 */
export function listedStack(view: View, Name: string): ListedStack {
  const current = currentVersion(view, Name);
  const Differences = current ? differencesOf(view, current) : [];
  const origin = current && originOf(view, current);
  const findings = findingsField(current && view.get("deployment", current.ID));
  const withAborted = true;
  const Versions = versionsOf(view, Name, withAborted);
  return { Name, Versions, Differences, ...origin, ...findings };
}

export function stackDetails(view: View, name: string, NodeID: string): StackDetails {
  const specs = servicesOf(view, name).map(({ Spec }) => Spec);
  const Data = view.get("stack", name)?.Data ?? [];
  const sources = [...specs.flatMap(mountsOf), ...Data].map(({ Source = "" }) => Source);
  const OtherProjects = otherProjectFolders(view, name);
  return {
    ...listedStack(view, name),
    Data,
    NodeID,
    Rules: rulesOfStack(view, name),
    Services: specs.map(({ Name = "" }) => Name),
    Folders: [...new Set(sources.filter((source) => source.startsWith("/")))],
    UsedData: dataOfStack(view, name),
    ...(cloneOf(view, name) && { IsClone: true }),
    ...(OtherProjects.length > 0 && { OtherProjects }),
    ChecksMeaning: true,
  };
}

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
