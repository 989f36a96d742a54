/**
 * Says how many managers the cluster can lose and still have a quorum. A manager that has just
 * joined is no voter until it has caught up.
 */
import { type Check, fine } from "../problem.ts";
import type { NextStep } from "../app_verdict.ts";

/**
 * Returns a sentence that says how many managers the cluster can lose, such as
 * `3 managers, 3 reachable: survives the loss of 1`.
 */
export function toleranceSentence(total: number, reachable: number): string {
  const quorum = Math.floor(total / 2) + 1;
  const noun = total === 1 ? "manager" : "managers";
  const head = `${total} ${noun}, ${reachable} reachable`;
  if (reachable < quorum) {
    return `${head}: quorum is lost, ${quorum} must be reachable before anything can change`;
  }
  const spare = reachable - quorum;
  const survives = spare === 0
    ? "does not survive the loss of one"
    : `survives the loss of ${spare}`;
  return `${head}: ${survives}${adviceOnCount(total)}`;
}

function adviceOnCount(total: number): string {
  if (total === 1) return "; add two managers to survive one failure";
  if (total === 2) return " by itself; the other continues with fleet stack failover";
  if (total % 2 === 0) return `; an even number is no safer than ${total - 1}, add or remove one`;
  return "";
}

/** A manager with an empty store can judge neither the quorum nor the cluster. */
export const WITHOUT_STATE = {
  Sentence: "this new manager has not received the cluster's state yet",
  WayOut: "if this lasts, run fleet doctor on another manager",
} as const;

/** What a manager knows from its live connections, and not from the stored state. */
export interface Managers {
  readonly selfId: string;
  readonly managers: readonly {
    nodeId: string;
    addr: string;
    reachable: boolean;
    voter: boolean;
  }[];
  /** Nodes that have just lost their connection and are not marked down yet. */
  readonly silentNodes?: readonly string[];
  /** Set if no quorum has confirmed that this manager's state is current. */
  readonly stale?: boolean;
}

/** The nodes that do not answer. A manager that has only lost its session is not among them. */
export function silentNodeIds(
  { managers, silentNodes = [] }: Pick<Managers, "managers" | "silentNodes">,
): Set<string> {
  const ids = new Set(silentNodes);
  for (const { nodeId, reachable } of managers) {
    if (reachable) ids.delete(nodeId);
    else ids.add(nodeId);
  }
  return ids;
}

/** A part of `GET /fleet/info`. */
export interface ManagerCounts {
  readonly Managers?: number;
  readonly Voters?: number;
  readonly ManagersReachable?: number;
  readonly Tolerance?: string;
}

export function managerCounts({ managers, stale }: Omit<Managers, "selfId">): ManagerCounts {
  const voters = managers.filter((manager) => manager.voter);
  const seen = voters.filter((manager) => manager.reachable).length;
  const joining = managers.length - voters.length;
  // A stale read means that no quorum responded, so at most half of the managers are reachable.
  const reachable = stale ? Math.min(seen, Math.max(1, Math.floor(voters.length / 2))) : seen;
  const catchingUp = joining > 0 ? `; ${joining} more still catching up` : "";
  return {
    Managers: managers.length,
    Voters: voters.length,
    ManagersReachable: reachable,
    Tolerance: managers.length === 0
      ? WITHOUT_STATE.Sentence
      : toleranceSentence(voters.length, reachable) + catchingUp,
  };
}

const WAY_FOR_ONE_OF_TWO = "start the other manager; if it is lost, take its apps over: " +
  "fleet stack failover --all; or only continue without it: fleet recover";

/** The step for an app that its machine keeps stopped until a leader answers. */
export const START_WITHOUT_LEADER: NextStep = {
  Aim: "Bring the managers back first. If they stay off, type on a manager",
  Command: "fleet recover",
};

/** What a person types on a manager that has lost the quorum. */
export function stepWithoutQuorum(voters: number): NextStep {
  return voters === 2
    ? {
      Aim: "Start the other manager. If it stays off, take its apps over",
      Command: "fleet stack failover --all",
    }
    : { Aim: "Start the silent managers. If they are gone", Command: "fleet recover --dry-run" };
}

/**
 * The health check of the quorum. It is fine if there are at least three managers and all are
 * reachable. It is an error if the quorum is lost, and a notice otherwise.
 */
export function quorumCheck(counts: ManagerCounts): Check {
  const { Managers = 0, Voters = Managers, ManagersReachable = 0, Tolerance = "" } = counts;
  const statement = fine("cluster", Tolerance);
  if (ManagersReachable <= Voters / 2) {
    return {
      ...statement,
      Kind: "quorum-lost",
      Title: "No leader: nothing can be changed",
      Severity: "error",
      WayOut: Voters === 2 ? WAY_FOR_ONE_OF_TWO : "fleet recover --dry-run",
      Next: stepWithoutQuorum(Voters),
    };
  }
  if (ManagersReachable >= Math.max(3, Managers)) return statement;
  const WayOut = wayToMoreManagers(Managers, Voters, ManagersReachable);
  return { ...statement, Kind: "few-managers", Severity: "notice", WayOut };
}

function wayToMoreManagers(managers: number, voters: number, reachable: number): string {
  if (reachable < voters) return "bring the unreachable managers back";
  if (voters < managers) {
    return "wait a minute; a new manager catches up only if it and the leader can connect to each other";
  }
  if (managers === 1) {
    return "with three machines, fleet promote NODE NODE; with two, fleet promote NODE; with one, make backups";
  }
  return "fleet join-token manager, or fleet promote NODE";
}
