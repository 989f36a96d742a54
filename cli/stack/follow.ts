/** Prints the progress and the verdict of a deployment. The leader judges it. */
import { printableLine } from "@/src/base/printable.ts";
import { ApiError, ConnectError } from "@/src/client/client.ts";
import type { ApiTask } from "@/src/client/api_types.ts";
import { deploymentSource } from "@/src/features/stacks/deploy/deployments.client.ts";
import { hasSucceeded } from "@/src/features/stacks/records/model/goals.ts";
import { causeOf, findingsOf } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import { findingLines } from "@/src/features/stacks/records/model/finding.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { EXIT } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { awaitJob, type Followed, followJob } from "../jobs/follow.ts";
import { readLogFrames } from "@/src/base/log_frames.ts";
import { segment } from "@/src/client/query.ts";
import { withCause } from "@/src/base/errors.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

/** Number of log lines to show for a failed task. */
const LOG_LINES = 10;
/** Timeout for the log request, in case the task's node is unreachable. */
const LOG_TIMEOUT_MS = 5_000;

export const deploymentJob = (
  context: VerbContext,
  first: Deployment,
  show?: (record: Deployment) => void,
): Followed<Deployment> => ({
  ...deploymentSource(context, first, show),
  jobs: () => [{ Kind: first.Step === "stop" ? "removal" : "deployment", Stack: first.Stack }],
});

/** What the plan says about a deployment, beyond its record. */
export interface Extent {
  /** Set if the deployment leaves out services that cannot start, so the stack does not converge. */
  readonly isPartial?: boolean | undefined;
  /** Set if the deployment changes nothing, so that one line says enough. */
  readonly isUnchanged?: boolean | undefined;
}

interface FollowOptions extends Extent {
  readonly quiet?: boolean | undefined;
  /** Set by a caller that handles Ctrl-C itself. The wait throws this signal's reason. */
  readonly signal?: AbortSignal;
  /** Gets the verdict. */
  readonly warn?: VerbContext["warn"];
}

export const unchangedLine = (stack: string): string => `Stack ${stack} is unchanged`;

/**
 * Ctrl-C ends the wait, not the deployment.
 * @returns the exit code
 * @throws InterruptedError
 */
export async function followDeployment(
  context: VerbContext,
  first: Deployment,
  { quiet, signal, warn = context.warn, ...extent }: FollowOptions,
): Promise<number> {
  const { Stack: stack } = first;
  const print = quiet ? () => {} : context.print;
  const said = new Map<string, string>();
  const show = ({ Services }: Deployment) => {
    for (const { Name, State, Trouble } of Services) {
      if (State !== "waiting" || !Trouble || said.get(Name) === Trouble.Err) continue;
      said.set(Name, Trouble.Err);
      print(`${Name}: ${withoutTaskWord(Trouble.Err)}`);
    }
  };
  const job = deploymentJob(context, first, show);
  const record = signal ? await awaitJob(context, job, signal) : await followJob(context, job);
  if (hasSucceeded(record, first.Goal)) {
    for (const warning of record.Warnings ?? []) warn(warning);
    const unsteady = unsteadyServices(record, said);
    for (const name of unsteady) {
      warn(`${name} has crashed during its start, and may crash again: see fleet status ${stack}`);
    }
    for (const line of successLines(record, extent, unsteady)) print(line);
    return EXIT.ok;
  }
  if (record.Result !== "failed") {
    warn(
      `The deployment was ${record.Result} before its verdict: see fleet stack history ${stack}`,
    );
    return EXIT.notConverged;
  }
  const bad = record.Services.filter(({ Reason }) => Reason);
  for (const progress of bad) {
    const { Name, State, Trouble } = progress;
    const outcome = State === "rolled-back" ? "was rolled back" : "has failed";
    warn(withCause(`${Name} ${outcome}`, causeOf(progress)));
    if (!Trouble) continue;
    for (const line of await logOf(context, Trouble.Task)) warn(`    | ${line}`);
  }
  warn(`Stack ${stack} did not converge: ${bad.map(({ Name }) => Name).join(", ")}`);
  return EXIT.notConverged;
}

/**
 * The services that have crashed, and have since only been seen running, as a crash loop is too.
 * @param errors the last error of each service during the wait
 */
function unsteadyServices(record: Deployment, errors: ReadonlyMap<string, string>): string[] {
  if (record.Result === "converged" || record.Goal !== "started") return [];
  return findingsOf(record).filter(({ Result }) => Result === "not-checked")
    .map(({ Service }) => Service)
    .filter((name) => errors.get(name)?.includes("non-zero exit"));
}

/** `fleet doctor` names the services that were not checked. */
function successLines(
  record: Deployment,
  { isPartial, isUnchanged }: Extent,
  unsteady: readonly string[],
): string[] {
  if (isUnchanged) return isPartial ? [] : [unchangedLine(record.Stack)];
  const checked = findingsOf(record).filter(({ Result }) => Result !== "not-checked");
  const lines = findingLines(checked).map((line) => printableLine(line));
  // With `--detach`, a start is enough.
  const isInDoubt = unsteady.length > 0 || checked.some(({ Result }) => Result === "failed");
  const outcome = isInDoubt ? "started" : "converged";
  return isPartial ? lines : [...lines, `Stack ${record.Stack} ${outcome}`];
}

/** Empty if the task's node is unreachable or too slow. */
async function logOf(context: VerbContext, id: string): Promise<string[]> {
  try {
    const task = await context.client.get<ApiTask>(`/tasks/${id}`);
    return await lastLogLines(context, task, LOG_LINES).catch(() => []);
  } catch (error) {
    if (error instanceof ApiError || error instanceof ConnectError) return [];
    throw error;
  }
}

/** Fetches the last lines of a task's log, from both stdout and stderr. */
export async function lastLogLines(
  { client }: Pick<VerbContext, "client">,
  task: Pick<ApiTask, "ID" | "Spec">,
  count: number,
): Promise<string[]> {
  const response = await client.request("GET", `/tasks/${segment(task.ID)}/logs`, {
    query: { stdout: true, stderr: true, tail: count },
    signal: AbortSignal.timeout(LOG_TIMEOUT_MS),
  });
  if (task.Spec.ContainerSpec?.TTY) {
    // With a TTY, the log is plain text without Docker's stream framing, and lines end in CR LF.
    const text = (await response.text()).replace(/\r?\n$/, "");
    return text === "" ? [] : text.split(/\r?\n/).slice(-count);
  }
  const lines: string[] = [];
  const decoder = new TextDecoder();
  if (response.body) {
    for await (const frame of readLogFrames(response.body)) {
      lines.push(...decoder.decode(frame.payload).replace(/\n$/, "").split("\n"));
    }
  }
  return lines.slice(-count);
}
