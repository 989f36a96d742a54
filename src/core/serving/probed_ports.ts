/** Compares the ports of a new version, and its answers at them, with those of the old version. */
import type { Ruling } from "./ruling.ts";

const MAX_NAMED_PORTS = 4;
/** Proxies and apps answer with these statuses while an app starts or migrates. */
const STILL_STARTING = [502, 503, 504];
/** A program that has all its old ports back gets this long from its start for a new one. */
const NEW_PORT_MS = 60_000;

/** The new version's answer at a port that answered before, or to which a domain leads. */
export interface PortAnswer {
  readonly port: number;
  readonly expectsHttp: boolean;
  /** The HTTP status, 0 for an answer that is not HTTP, or null for no answer. */
  readonly status: number | null;
  /** Set if the old version did not answer there. `isNew` is false if it had the domain too. */
  readonly domain?: { readonly name: string; readonly isNew: boolean };
}

/** What a service's node has answered. Ports are written as `80/tcp`. */
export interface Probed {
  /** `ended`: it should run, but has just ended. `absent`: no task runs, as after a job's end. */
  readonly container: "runs" | "ended" | "absent" | "node-silent";
  /** The ports on which the old version listened. */
  readonly before: readonly string[];
  readonly listening: readonly string[];
  /** The ports that the container exposes. */
  readonly exposed: readonly string[];
  readonly answers: readonly PortAnswer[];
  /** Set if the update has left the service alone. It may have been unhealthy before. */
  readonly isUntouched: boolean;
}

const failure = (why: string, isDefinite = false): Ruling => (
  { answer: "fails", state: "unreachable", why, isDefinite }
);

const doubt = (why: string): Ruling => ({ answer: "runs", state: "running", why });

/** Undefined if the new version serves all that the old one did, and its domains. */
export function lostPorts(probed: Probed, runsMs: number): Ruling | undefined {
  const rulings = [
    ...probed.answers.filter(isBad).map((answer) => byAnswer(answer, probed, runsMs)),
    ...byClosedPorts(probed),
  ];
  return rulings.find(({ isDefinite }) => isDefinite) ??
    rulings.find(({ answer }) => answer === "fails") ?? rulings[0];
}

function isBad({ expectsHttp, status }: PortAnswer): boolean {
  if (status === null) return true;
  return expectsHttp && (status === 0 || status >= 500);
}

function byAnswer({ port, status, domain }: PortAnswer, probed: Probed, runsMs: number): Ruling {
  if (status) {
    return failure(
      `answers with status ${status} at port ${port}`,
      !STILL_STARTING.includes(status),
    );
  }
  if (!domain) return failure(`does not answer at port ${port}`);
  const why = `does not answer at port ${port}, to which ${domain.name} leads`;
  if (!domain.isNew) return doubt(`${why}, as before`);
  const { before, listening } = probed;
  const hasOldPorts = before.length > 0 && before.every((one) => listening.includes(one));
  return failure(why, hasOldPorts && runsMs >= NEW_PORT_MS);
}

function byClosedPorts({ before, listening, exposed }: Probed): Ruling[] {
  const closed = before.filter((port) => !listening.includes(port));
  const opened = listening.filter((port) => !before.includes(port));
  // The app may only have moved to other ports, so each new port makes up for a closed one.
  if (closed.length <= opened.length) return [];
  const why = `no longer listens on ${portsText(closed)}`;
  // Only the image's exposed ports tell whether a closed port matters.
  const isNeeded = closed.some((port) => port.endsWith("/tcp") && exposed.includes(port));
  return [isNeeded || listening.length === 0 ? failure(why) : doubt(why)];
}

/** Phrases about the ports at which the new version answers HTTP, or at least listens. */
export function servedPorts({ listening, answers }: Probed): string[] {
  // An answer counts only at the service's own ports: another container may share its network.
  const answeringHttp = answers
    .filter(({ status }) => status)
    .map(({ port }) => `${port}/tcp`)
    .filter((port) => listening.includes(port));
  const onlyListening = listening.filter((port) => !answeringHttp.includes(port));
  const phrases: string[] = [];
  if (answeringHttp.length > 0) phrases.push(`answers at ${portsText(answeringHttp)}`);
  if (onlyListening.length > 0) phrases.push(`listens on ${portsText(onlyListening)}`);
  return phrases;
}

function portsText(ports: readonly string[]): string {
  const named = ports.slice(0, MAX_NAMED_PORTS).map((port) => port.replace("/tcp", "")).join(", ");
  const more = ports.length - MAX_NAMED_PORTS;
  return `port${ports.length > 1 ? "s" : ""} ${named}${more > 0 ? ` and ${more} more` : ""}`;
}
