import type { Config } from "./config.ts";

/**
 * Labels of the configs that store a stack's deployed compose files. The files are stored as
 * configs because every manager, backup and client can already store, copy and remove configs.
 */
export const VERSION_LABEL = "io.fleet.stack-version";
export const AUTHOR_LABEL = "io.fleet.stack-author";

/** On a version and on the secret with its variables and files: the name of this secret. */
export const PROJECT_LABEL = "io.fleet.stack-project";
export const MAX_PROJECT_KIB = 256;

/** Maximum number of stored compose files per stack; the oldest are removed first. */
export const MAX_STACK_VERSIONS = 20;

/**
 * Reads the version number of a stored compose file from its config's labels. Returns undefined for
 * all other configs.
 */
export function stackVersionOf(labels: Config["Spec"]["Labels"]): number | undefined {
  const text = labels?.[VERSION_LABEL];
  return text !== undefined && /^[1-9]\d{0,8}$/.test(text) ? Number(text) : undefined;
}

/** Labels with the deployment's result, its reason, and the number of warnings. Viewers see them. */
export const RESULT_LABEL = "io.fleet.stack-result";
export const REASON_LABEL = "io.fleet.stack-reason";
export const WARNINGS_LABEL = "io.fleet.stack-warnings";

/** Maximum number of aborted deployments per stack. They displace no version that has run. */
export const MAX_ABORTED_VERSIONS = 5;
const MAX_REASON_CHARS = 2_000;

/**
 * `aborted`: a build or a request failed, so the file never ran as a whole. `replaced`: the next
 * deployment came before a verdict.
 */
const RESULTS = ["deploying", "converged", "failed", "aborted", "replaced"] as const;
export type DeploymentResult = typeof RESULTS[number];

export interface Verdict {
  readonly Result: DeploymentResult;
  readonly Reason?: string;
}

/** A deployment of a stack. */
export interface StackVersion {
  readonly Version: number;
  readonly Time: string;
  /** Who deployed it, as the audit log names them. */
  readonly Author: string;
  /** Absent if fleet 0.1.0 has stored the version. */
  readonly Result?: DeploymentResult;
  readonly WarningCount?: number;
  /** Marks the version that a rollback restores by default. */
  readonly Previous?: boolean;
}

/** The parts of a record that can quote the stack's files. Viewers must not see them. */
export interface DeploymentLog {
  readonly Warnings: readonly string[];
  /** The output of the builds. */
  readonly Output: string;
  /** Why the deployment was aborted or has failed. */
  readonly Reason?: string;
}

export type DeploymentRecord = StackVersion & DeploymentLog;

export function deploymentResult(labels: Config["Spec"]["Labels"]): DeploymentResult | undefined {
  return RESULTS.find((result) => result === labels?.[RESULT_LABEL]);
}

export function withVerdict(
  spec: Config["Spec"],
  { Result, Reason = "" }: Verdict,
): Config["Spec"] {
  const verdict = { [RESULT_LABEL]: Result, [REASON_LABEL]: Reason.slice(0, MAX_REASON_CHARS) };
  return { ...spec, Labels: { ...spec.Labels, ...verdict } };
}
