/** Judges a clone that has not started. The seal itself stops some apps, whose backups are sound. */
import { failed, type Objection, unprovable } from "./data_verdict.ts";
import { withCause } from "@/src/base/errors.ts";

/** A service of the clone that does not work. */
export interface FailedService {
  /** Its key in the compose file. */
  readonly service: string;
  readonly why: string;
  /** The end of its log, without secret values. */
  readonly log: readonly string[];
  /** The names that it has asked for, and that the seal has kept from resolving. */
  readonly refusedNames: readonly string[];
}

export interface FailedStart {
  /** Dependencies come first. Never empty. */
  readonly failures: readonly FailedService[];
  /** The keys of all services. */
  readonly services: readonly string[];
  /** Whether the same version has passed a proof, and so needs nothing outside the seal. */
  readonly hasStartedBefore: boolean;
}

/** How common resolvers, languages and clients report a name or an address that is out of reach. */
const OUT_OF_REACH = new RegExp(
  [
    "ENOTFOUND|EAI_AGAIN|ENETUNREACH|NXDOMAIN|SERVFAIL|UnknownHost|getaddrinfo|bad address",
    "(could not|couldn't|can't|cannot|failed to|unable to) (resolve|translate|lookup)",
    "name resolution|name or service not known|name does not resolve|no such host",
    "server misbehaving|network (is )?unreachable|no route to host",
    // The seal drops the packets to an address, so the client only runs out of time.
    "ETIMEDOUT|i/o timeout|connect.*time(d )?out|: timed out",
  ].join("|"),
  "i",
);
const MISSING_FILE = /no such file|ENOENT|FileNotFound/i;

export function objectionToStart(start: FailedStart): Objection {
  // The kernel kills a proof's containers first, so that the memory goes to live apps.
  const killed = start.failures.find(({ why }) => why.includes("out of memory"));
  if (killed) return unprovable(`${killed.service} has run out of memory`);
  const isBySeal = (failure: FailedService) =>
    !start.hasStartedBefore && reachesOutside(failure, start.services);
  const failure = start.failures.find((failure) => !isBySeal(failure));
  const { service, why, log } = failure ?? start.failures[0]!;
  const objection = failure
    ? failed(withCause(`${service} does not start`, why))
    : unprovable(`${service} needs the internet or another app to start`);
  const Log = log.at(-1);
  return Log === undefined ? objection : { ...objection, Log };
}

/** The name of a service that has crashed does not resolve either, so it does not count. */
function reachesOutside(
  { log, refusedNames }: FailedService,
  services: readonly string[],
): boolean {
  if (log.some((line) => MISSING_FILE.test(line))) return false;
  // A resolver can add the host's search domain to a service's name.
  const isOfService = (name: string) =>
    services.some((service) => `${name}.`.startsWith(`${service.toLowerCase()}.`));
  if (refusedNames.some((name) => !isOfService(name))) return true;
  const namesService = (line: string) =>
    line.split(/[^\w.-]+/).some((word) => services.includes(word));
  return log.some((line) => OUT_OF_REACH.test(line) && !namesService(line));
}
