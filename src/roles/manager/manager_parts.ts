/** What a node gives its manager, and what it hears from it. */
import type { Random } from "../../base/random.ts";
import type { Message } from "../../core/raft/message.ts";
import type * as link from "../../model/cluster/raft_link.ts";
import type { RpcDialer } from "../../model/calls/rpc.ts";
import type { View } from "../../model/view.ts";
import type { Trust } from "../node/ports.ts";
import type { ExternalCa } from "./external_ca.ts";
import type { MemoryRecordStorage } from "./member_memory.ts";
import type { MembershipOptions } from "./membership.ts";
import type { RaftLog } from "./raft_ports.ts";
import type { MeasuredRuntime } from "../runtime.ts";
import type { MachineClocks } from "./cluster_clock.ts";

export type RaftInbox = link.RaftInbox<Message>;
export type ManagerTransport = link.RaftTransport<Message>;

export interface ManagerParts
  extends
    MeasuredRuntime,
    MachineClocks,
    Pick<MembershipOptions, "nodeId" | "addr" | "tickMs" | "knownManagers" | "joinedIndex"> {
  readonly log: RaftLog & MemoryRecordStorage;
  readonly openTransport: (inbox: RaftInbox, run: link.Run) => ManagerTransport;
  readonly dialer: RpcDialer;
  readonly trust: Trust;
  readonly external: ExternalCa;
  readonly random: Random;
  readonly defer: (fn: () => void) => void;
  readonly features: View["features"];
  /**
   * Receives the ids of all nodes that the cluster has blocked (`BlockedNodes`). It is called at
   * startup, and again whenever the cluster object changes.
   */
  readonly onBlocked: (nodeIds: readonly string[]) => void;
  /** Called when this manager cannot continue; the error says why. */
  readonly onFailure: (error: unknown) => void;
  /** Called when this node was removed from the consensus group. */
  readonly onRemoved: () => void;
  /** Called when this manager learns of a new leader, which can be itself. */
  readonly onElected?: (nodeId: string) => void;
}
