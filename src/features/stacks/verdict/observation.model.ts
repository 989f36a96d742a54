/**
 * Decides what one observation of a service proves: it works, has failed, or could not be checked.
 */
import type { Task } from "@/src/model/tasks/task.ts";
import { hasHealthCheck, poorHealth } from "@/src/model/tasks/task_health.ts";
import type { Probe } from "@/src/features/updates/job/model/update.ts";
import type { OwnPorts } from "@/src/features/updates/job/model/update_calls.ts";
import type { Finding } from "../records/model/finding.ts";

const MAX_NAMED_PORTS = 4;

/** The new version's answer at a port that answered before the update. */
export interface Answer {
  /** The test request. It has a `Host` if the port must answer with HTTP. */
  readonly probe: Probe;
  /** The HTTP status, 0 for an answer that is not HTTP, or null for no answer. */
  readonly status: number | null;
}

export interface Observation {
  /** The tasks of the service's present spec. */
  readonly tasks: readonly Task[];
  readonly isScheduled: boolean;
  /** What a safe update has asked the nodes. A plain deployment asks nothing, to stay fast. */
  readonly trial?: {
    /** The ports on which the old version listened. */
    readonly before: readonly string[];
    /** The new version's ports. */
    readonly ports: OwnPorts;
    readonly answers: readonly Answer[];
  };
}

type Trial = NonNullable<Observation["trial"]>;
type Found = Omit<Finding, "Service">;

const found = (Result: Found["Result"], Why: string): Found => ({ Result, Why });

/** Whether the port answers worse than before the update. */
export function isWorse({ probe, status }: Answer): boolean {
  if (status === null) return true;
  const expectsHttp = probe.Host !== undefined;
  return expectsHttp && (status === 0 || status >= 500);
}

function portsText(ports: readonly string[]): string {
  const named = ports.slice(0, MAX_NAMED_PORTS).map((port) => port.replace("/tcp", "")).join(", ");
  const more = ports.length - MAX_NAMED_PORTS;
  return `port${ports.length > 1 ? "s" : ""} ${named}${more > 0 ? ` and ${more} more` : ""}`;
}

/**
 * Whether the service works, with the evidence. `failed` holds only for this observation: a later
 * one may show that the app was still starting.
 */
export function findingOf({ tasks, isScheduled, trial }: Observation): Found {
  const running = tasks.filter(({ Status, DesiredState }) =>
    Status.State === "running" && DesiredState !== "shutdown" && !Status.StoppedAt
  );
  // Each entry is `unhealthy`, `starting`, `down` (between two runs), or undefined if all is well.
  const health = running.map(({ Status }) => poorHealth(Status));
  if (health.includes("unhealthy")) return found("failed", "is unhealthy");
  if (health.includes("starting")) {
    return found("not-checked", "has not passed its health check yet");
  }
  const portFinding = trial && lostPorts(trial);
  if (portFinding) return portFinding;

  const runs = running.length > 0;
  const evidence: string[] = [];
  if (!runs && !isScheduled && tasks.some(({ Status }) => Status.State === "complete")) {
    evidence.push("has completed");
  }
  if (runs && !health.includes("down") && running.every(hasHealthCheck)) {
    evidence.push("is healthy");
  }
  if (trial) evidence.push(...servedPorts(trial));
  if (evidence.length > 0) return found("works", evidence.join(", and "));
  return found("not-checked", whyNotChecked(runs, isScheduled, trial));
}

function whyNotChecked(runs: boolean, isScheduled: boolean, trial: Trial | undefined): string {
  if (!runs) return isScheduled ? "runs only on its schedule" : "is not started";
  return trial ? "has no health check and no port" : "has no known health check";
}

/** The finding if the new version serves less than the old version did. */
function lostPorts({ before, ports, answers }: Trial): Found | undefined {
  const worse = answers.find(isWorse);
  if (worse) {
    const answer = worse.status ? `answers with status ${worse.status}` : "does not answer";
    return found("failed", `${answer} at port ${worse.probe.Port}`);
  }
  const { Listening: listening, Exposed: exposed } = ports;
  const closed = before.filter((port) => !listening.includes(port));
  const opened = listening.filter((port) => !before.includes(port));
  // The app may only have moved to other ports, so each new port makes up for a closed one.
  if (closed.length <= opened.length) return undefined;
  // Only the image's exposed ports tell whether a closed port matters.
  const isNeeded = closed.some((port) => port.endsWith("/tcp") && exposed.includes(port));
  const result = isNeeded || listening.length === 0 ? "failed" : "not-checked";
  return found(result, `no longer listens on ${portsText(closed)}`);
}

/** Phrases about the ports at which the new version answers HTTP, or at least listens. */
function servedPorts({ ports, answers }: Trial): string[] {
  const portOf = ({ probe }: Answer) => `${probe.Port}/tcp`;
  const listening = ports?.Listening ?? answers.map(portOf);
  // An answer counts only at the service's own ports: another container may share its network.
  const answeringHttp = answers
    .filter(({ status }) => status)
    .map(portOf)
    .filter((port) => listening.includes(port));
  const onlyListening = listening.filter((port) => !answeringHttp.includes(port));
  const phrases: string[] = [];
  if (answeringHttp.length > 0) phrases.push(`answers at ${portsText(answeringHttp)}`);
  if (onlyListening.length > 0) phrases.push(`listens on ${portsText(onlyListening)}`);
  return phrases;
}
