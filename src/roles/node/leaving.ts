import { causeSuffix, FleetError, messageOf } from "../../base/errors.ts";
import { type Logger, silentLogger } from "../../base/log.ts";
import type { RpcDialer } from "../../model/calls/rpc.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Manager } from "../manager/manager.ts";
import { HeldCredentials, storedAddresses } from "./identity.ts";
import type { Joined } from "./joining.ts";
import { callLeader } from "./leader_dial.ts";
import type { NodeNetwork } from "./ports.ts";
import type { Running } from "./running.ts";
import { heardManagersState } from "./local_state.ts";

/**
 * Throws the error for `leave` on a node that is not an active cluster member: the node is locked,
 * failed to start, or belongs to no cluster. In the first two cases the node is still a member and
 * can leave only with `--force`. The message for a locked node is the same as Docker's.
 */
export function refuseLeaveOutside(
  why: { readonly locked: boolean; readonly error: string },
): never {
  throw new FleetError(
    "unavailable",
    why.locked
      ? "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message."
      : why.error
      ? `this node's manager does not run${causeSuffix(why.error)}; use \`--force\` to leave anyway`
      : "This node is not part of a swarm",
  );
}

/**
 * Refuses `leave` without `--force` on a manager. The message says what would be lost. It counts
 * the reachable managers as the leader sees them.
 */
export async function refuseLeave(manager: Manager, lost = ""): Promise<never> {
  const { managers: members } = await heardManagersState(manager);
  const head =
    "You are attempting to leave the swarm on a node that is participating as a manager. " +
    lost;
  if (members.length <= 1) {
    throw new FleetError(
      "unavailable",
      head +
        "Removing the last manager erases all current state of the swarm. Use `--force` to ignore this message. ",
    );
  }
  const reachable = members.filter((member) => member.reachable).length;
  const quorumBreaks = reachable - 1 < Math.floor((members.length - 1) / 2) + 1;
  const loss = quorumBreaks
    ? `Removing this node leaves ${members.length - 1} managers of which only ${
      reachable - 1
    } can be reached: quorum would be lost. `
    : "";
  throw new FleetError(
    "unavailable",
    head + loss +
      "Demote it first (fleet node demote), or use `--force` to suppress this message. ",
  );
}

/** Maximum number of containers listed in the message. */
const MAX_NAMED = 5;

/**
 * Returns a sentence listing the containers that would lose a cluster network if this node left the
 * cluster. Returns an empty string if there are no such containers.
 */
export function containersThatLose(attached: readonly Task[]): string {
  const places = attached.map(({ ID, Name, NetworksAttachments }) =>
    `${Name ?? `of attachment ${ID}`} (${NetworksAttachments?.[0]?.Name ?? ""})`
  ).sort();
  if (places.length === 0) return "";
  const more = places.length > MAX_NAMED ? ` and ${places.length - MAX_NAMED} more` : "";
  return `This node loses the cluster's networks, and so do your containers: ${
    places.slice(0, MAX_NAMED).join(", ")
  }${more}. `;
}

/**
 * Checks whether this node may leave without `--force`.
 * @throws FleetError unavailable on a manager, and when containers would lose a network
 */
export async function checkLeave(manager: Manager | undefined, lost: string): Promise<void> {
  if (manager) await refuseLeave(manager, lost);
  if (lost === "") return;
  throw new FleetError(
    "unavailable",
    `${lost}Remove them first (docker rm -f), disconnect them (docker network disconnect), or use \`--force\` to leave anyway. `,
  );
}

/** Timeout for notifying the managers that this node is leaving. */
const LEAVE_TIMEOUT_MS = 3_000;

/** Removes this manager from the consensus group, if other managers can be reached. */
export async function leaveCluster(
  manager: Manager,
  dialer: RpcDialer,
  logger: Logger,
): Promise<void> {
  const others = manager.members().filter((member) =>
    member.nodeId !== manager.nodeId && member.reachable
  );
  if (others.length === 0) return;
  try {
    if (manager.runner.leading) {
      const heir = others.find((member) => manager.confState().voters.includes(member.nodeId));
      if (heir) {
        manager.runner.transferLeadership(heir.nodeId);
        const caller = await dialer.connect(heir.addr, { timeoutMs: LEAVE_TIMEOUT_MS });
        try {
          await untilLeads(caller, heir.nodeId);
          await caller.call("raft.leave", {}, { timeoutMs: LEAVE_TIMEOUT_MS });
        } finally {
          caller.close();
        }
      }
    } else {
      const here = () => Promise.resolve(null);
      await manager.onLeader("raft.leave", {}, here, AbortSignal.timeout(LEAVE_TIMEOUT_MS));
    }
  } catch (error) {
    logger.log(
      "warn",
      "left without the other managers' consent; remove this node on another manager",
      {
        error: messageOf(error),
      },
    );
  }
}

/**
 * Returns the addresses of the managers to notify that this node is leaving. If this node is itself
 * a manager, unreachable managers are left out.
 */
export function managersToTell({ manager, identity }: Running): string[] {
  return manager
    ? manager.members().flatMap(({ nodeId, addr, reachable }) =>
      reachable && nodeId !== identity.nodeId ? [addr] : []
    )
    : storedAddresses(identity);
}

/**
 * Tells the leader that this node has left. This frees the node's host name, so that the machine
 * gets the same name if it joins again.
 */
export async function tellLeaving(
  dialer: RpcDialer,
  managers: readonly string[],
  logger: Logger,
  route: "node.leave" | "raft.leave" = "node.leave",
): Promise<void> {
  if (managers.length === 0) return;
  const late = AbortSignal.timeout(LEAVE_TIMEOUT_MS);
  const tooLate = new Promise<never>((_, reject) =>
    late.addEventListener("abort", () => reject(late.reason), { once: true })
  );
  const limits = { timeoutMs: LEAVE_TIMEOUT_MS, signal: late };
  await Promise.race([callLeader(dialer, managers, route, {}, limits), tooLate]).catch(
    (error: unknown) => {
      logger.log("info", "left without telling the managers", { error: messageOf(error) });
    },
  );
}

/**
 * Called after a failed join. Asks the managers to remove this node's entry, and does not fail if
 * they do not answer.
 */
export async function takeBackJoin(
  { reply, credentials, managerAddr }: Joined,
  network: NodeNetwork,
): Promise<void> {
  const dialer = network.dialer(
    new HeldCredentials(credentials),
    reply.clusterId,
    () => undefined,
  );
  const route = reply.role === "manager" ? "raft.leave" : "node.leave";
  // Log no error: removing the entry also ends this connection, so the call can report a failure
  // although it succeeded.
  await tellLeaving(dialer, [managerAddr], silentLogger, route);
}

/**
 * How many times to poll, 100 ms apart, for the leadership transfer to complete. A transfer takes
 * one round trip, or at most as long as an election.
 */
const TRANSFER_POLLS = 30;

async function untilLeads(
  caller: Awaited<ReturnType<RpcDialer["connect"]>>,
  nodeId: string,
): Promise<void> {
  for (let i = 0; i < TRANSFER_POLLS; i++) {
    const leader = await caller.call("cluster.leader", {}).catch(() => undefined) as
      | { nodeId: string }
      | undefined;
    if (leader?.nodeId === nodeId) return;
    await new Promise((resolve) => AbortSignal.timeout(100).addEventListener("abort", resolve));
  }
}
