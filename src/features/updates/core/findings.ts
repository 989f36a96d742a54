/** What one look at a service of the new version proves. */
import type { Progress } from "../../stacks/model/stack.ts";
import type { Finding, Probe } from "../model/update.ts";
import type { OwnPorts } from "../model/update_calls.ts";

const MAX_NAMED_PORTS = 4;

export interface Sight {
  readonly service: string;
  /** What the deployment's judge has seen. */
  readonly evidence: Progress["Evidence"];
  /** Whether a task runs. A finished job and a scheduled one have none. */
  readonly runs: boolean;
  /** The ports on which the old version listened. */
  readonly before: readonly string[];
  /** Undefined if the node's version cannot tell. */
  readonly ports: OwnPorts | undefined;
  /** The ports that answered before, with the HTTP status, 0 for another answer, or null. */
  readonly answers: readonly { readonly probe: Probe; readonly status: number | null }[];
}

export const isWorse = ({ probe, status }: Sight["answers"][number]): boolean =>
  status === null || (probe.Host !== undefined && (status === 0 || status >= 500));

function portsText(ports: readonly string[]): string {
  const named = ports.slice(0, MAX_NAMED_PORTS).map((port) => port.replace("/tcp", "")).join(", ");
  const more = ports.length - MAX_NAMED_PORTS;
  return `port${ports.length > 1 ? "s" : ""} ${named}${more > 0 ? ` and ${more} more` : ""}`;
}

/** `failed` holds for this look only: a later one may find that the app was still starting. */
export function findingOf(sight: Sight): Finding {
  const { service: Service, evidence, runs, before, ports, answers } = sight;
  const is = (Result: Finding["Result"], Why: string): Finding => ({ Service, Result, Why });
  const { probe, status } = answers.find(isWorse) ?? {};
  if (probe) {
    const answer = status ? `answers with status ${status}` : "does not answer";
    return is("failed", `${answer} at port ${probe.Port}`);
  }
  const { Listening: now = before, Exposed = [] } = ports ?? {};
  const gone = before.filter((port) => !now.includes(port));
  // Each new port may stand for an old one. Only the image says whether another one matters.
  if (gone.length > now.filter((port) => !before.includes(port)).length) {
    const isNeeded = gone.some((port) => port.endsWith("/tcp") && Exposed.includes(port));
    const result = isNeeded || now.length === 0 ? "failed" : "not-checked";
    return is(result, `no longer listens on ${portsText(gone)}`);
  }
  // The answer may come from another container in the same network.
  const pages = answers.filter(({ status }) => status).map(({ probe }) => `${probe.Port}/tcp`)
    .filter((port) => !ports || now.includes(port));
  const open = (ports ? now : answers.map(({ probe }) => `${probe.Port}/tcp`))
    .filter((port) => !pages.includes(port));
  const seen = [
    evidence === "completed" && "has completed",
    (evidence === "healthy" || ports?.IsHealthy) && "is healthy",
    pages.length > 0 && `answers at ${portsText(pages)}`,
    open.length > 0 && `listens on ${portsText(open)}`,
  ].filter((text) => text);
  if (seen.length > 0) return is("works", seen.join(", and "));
  if (!runs) return is("not-checked", "has not run yet");
  const why = ports ? "has no health check and no port" : "runs on a node with an older fleet";
  return is("not-checked", why);
}
