/**
 * Finds a node for the leader's work on the backup repository, such as storing the cluster's state.
 * The leader itself may not reach the repository, so nodes are tried until one succeeds.
 */
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { callNode, type CallWatch } from "@/src/model/calls/call_node.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import { clusterOf } from "@/src/model/view.ts";
import { nodesForBackups } from "../../repository/core/repository_access.ts";
import { accessOf } from "../../repository/model/backup_repository.ts";
import type { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";

/** How many nodes are tried for one call. After a failure, the next call begins with others. */
const MAX_NODES = 5;

interface AskOptions {
  /** If set, only these nodes are asked. */
  readonly among: readonly string[] | undefined;
  readonly signal: AbortSignal;
}

export class RepositoryCalls {
  readonly #work: VolumeWork;
  readonly #leaderId: string;
  readonly #watch: CallWatch;
  /** When each node last failed. An entry is removed at a success, or with its node. */
  readonly #failedMs = new Map<string, number>();

  constructor(work: VolumeWork, leaderId: string, watch: CallWatch) {
    this.#work = work;
    this.#leaderId = leaderId;
    this.#watch = watch;
  }

  /** Forgets a node that has left the cluster. */
  forget(nodeId: string): void {
    this.#failedMs.delete(nodeId);
  }

  /**
   * Adds the repository's address and key to the arguments, and returns the first node's answer
   * that is no failure.
   * @throws FleetError conflict without a repository; unavailable if all nodes fail
   */
  async askAny<C extends NodeCall>(
    call: C,
    args: Omit<ArgsOf<C>, "access">,
    { among, signal }: AskOptions,
  ): Promise<AnswerOf<C>> {
    const { store, clock } = this.#work.options;
    const cluster = clusterOf(store);
    if (!cluster?.BackupRepository) throw new FleetError("conflict", "there is no repository");
    const access = accessOf(cluster.BackupRepository, cluster);
    const request = { access, ...args } as ArgsOf<C>;
    const link = { ...this.#work.options, watch: this.#watch };
    const problems: string[] = [];
    for (const node of this.#candidates(among)) {
      try {
        const answer = await callNode(link, node.ID, call, request, { signal });
        this.#failedMs.delete(node.ID);
        return answer;
      } catch (error) {
        signal.throwIfAborted();
        this.#failedMs.set(node.ID, clock.now());
        problems.push(`${nodeName(node)}: ${failureText(error)}`);
      }
    }
    throw new FleetError(
      "unavailable",
      problems.join("; ") || "no node that can do this is ready, upgraded and has restic",
    );
  }

  #candidates(among: readonly string[] | undefined): Node[] {
    return nodesForBackups(this.#work.options.store)
      .filter((node) => takesWork(node) && (among?.includes(node.ID) ?? true))
      .sort((a, b) => this.#rankOf(a) - this.#rankOf(b))
      .slice(0, MAX_NODES);
  }

  /**
   * A lower rank is asked first: the leader (-2), other managers (-1), and workers (0). A node that
   * has failed has the time of that failure as its rank, so it comes last.
   */
  #rankOf(node: Node): number {
    const failedMs = this.#failedMs.get(node.ID);
    if (failedMs !== undefined) return failedMs;
    let rank = 0;
    if (node.Role === "manager") rank--;
    if (node.ID === this.#leaderId) rank--;
    return rank;
  }
}

const failureText = (error: unknown): string =>
  kindOf(error) === "timeout" ? "the repository does not answer" : messageOf(error);
