/** What a node reports about its overlay networks, to users and to the managers. */
import type { MeshKind } from "../../core/network/balancing/balancer.ts";
import type { Balancing } from "../../core/network/balancing/balancing.ts";
import type { Picture } from "../../core/network/picture.ts";
import {
  MAX_PROBLEMS,
  type NetworkProblem,
  type ProblemScope,
} from "../../model/networks/network_problem.ts";
import type { OverlaySupport } from "../../model/nodes/node.ts";

/** The current state of a node's overlay networks, as shown to users. */
export interface NetworkState {
  /** The load balancer in use; absent before the first check. */
  readonly mesh?: MeshKind;
  readonly networks: number;
  /** Subnets by network name. */
  readonly subnets: Readonly<Record<string, string>>;
  /** The number of repairs since the agent started. A repair undoes another program's change. */
  readonly drift: number;
  /**
   * The number of audits, which look for changes made by other programs. Includes audits that were
   * skipped because the kernel reported no change.
   */
  readonly audits: number;
  /** Problems on this node, keyed by what they concern, such as a network name or a port. */
  readonly problems: Readonly<Record<string, string>>;
  /** The missing program behind each of the problems that has this cause, by the same keys. */
  readonly missing: Readonly<Record<string, string>>;
  readonly balancing: Balancing;
}

/** The most problems in the node's answer about itself. */
const MAX_LISTED = 256;

/** Problems by what they concern. */
type Problems = ReadonlyMap<string, NetworkProblem>;

/** The problems to report. Those of single ports come last, so that they hide no other. */
function listed(problems: Problems): (readonly [string, NetworkProblem])[] {
  const rank = ([, { scope }]: readonly [string, NetworkProblem]): number => scope.Port ? 1 : 0;
  return [...problems].sort((a, b) => rank(a) - rank(b)).slice(0, MAX_LISTED);
}

export function shownProblems(all: Problems): Pick<NetworkState, "problems" | "missing"> {
  const problems = listed(all);
  return {
    problems: Object.fromEntries(problems.map(([subject, { sentence }]) => [subject, sentence])),
    missing: Object.fromEntries(
      problems.flatMap(([subject, { missing }]) => missing ? [[subject, missing.program]] : []),
    ),
  };
}

/** @param refused the ids of the networks that the node cannot have */
export function subnetsByName(
  networks: Picture["networks"],
  refused: ReadonlySet<string>,
): NetworkState["subnets"] {
  const usable = [...networks].filter(([id]) => !refused.has(id));
  return Object.fromEntries(usable.map(([, { name, subnet }]) => [name, subnet]));
}

/**
 * The problems for the node's description, each once, and without the one in `told`.
 * @param lostAddress a peer that the managers count on, and that does not answer
 */
export function describedProblems(
  problems: Problems,
  { lostAddress, told }: Readonly<Record<"lostAddress" | "told", string | undefined>>,
): Pick<OverlaySupport, "Problems" | "Scopes"> {
  const scopes = new Map<string, ProblemScope>();
  for (const [, { sentence, scope, missing }] of listed(problems)) {
    scopes.set(missing?.message ?? sentence, scope);
  }
  if (lostAddress !== undefined) {
    scopes.set(
      `network traffic to the node at ${lostAddress} gets no answer: check the firewalls between the two nodes`,
      { Kind: "none" },
    );
  }
  const Problems = [...scopes.keys()].filter((one) => one !== told).slice(0, MAX_PROBLEMS);
  return Problems.length > 0 ? { Problems, Scopes: Problems.map((one) => scopes.get(one)!) } : {};
}
