/** Reads the history of a stack. */
import { FleetError } from "@/src/base/errors.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment, Version } from "../../records/model/stack.ts";

/** One entry of a stack's history. */
export interface StackHistoryEntry {
  readonly version: Version;
  /** Absent if the deployment's result is unknown. */
  readonly deployment?: Deployment | undefined;
}

/** False for a deployment that was aborted, for example because a build failed. */
export const hasRun = ({ version }: StackHistoryEntry): boolean => version.Aborted === undefined;

/** Newest first. */
export function historyOf(view: View, stack: string): StackHistoryEntry[] {
  const history: StackHistoryEntry[] = [];
  for (const version of view.all("version")) {
    if (version.Stack !== stack) continue;
    history.push({ version, deployment: view.get("deployment", version.ID) });
  }
  return history.sort((a, b) => b.version.Number - a.version.Number);
}

/** The names of the stacks that have versions, sorted. */
export function stacksWithVersions(view: View): string[] {
  return [...new Set([...view.all("version")].map(({ Stack }) => Stack))].sort();
}

/** The newest version that has run. */
export const currentVersion = (view: View, stack: string): Version | undefined =>
  historyOf(view, stack).find(hasRun)?.version;

/** A version, by default the newest. @throws FleetError not-found */
export function findVersion(view: View, stack: string, wanted?: number): StackHistoryEntry {
  const history = historyOf(view, stack);
  const found = history.find(({ version }) => wanted === undefined || version.Number === wanted);
  if (found) return found;
  const known = history.length === 0
    ? "the cluster keeps none of its files yet"
    : `it has ${history.map(({ version }) => version.Number).join(", ")}`;
  const version = wanted === undefined ? "version" : `version ${wanted}`;
  throw new FleetError("not-found", `the stack ${stack} has no ${version}: ${known}`);
}
