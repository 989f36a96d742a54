/**
 * One moment on several nodes. Each node reports two steps, and waits until all have reached them:
 *
 * 1. `ready`: it has done what is slow. It freezes its containers next.
 * 2. `frozen`: it reads its data now, and thaws its containers only after this step.
 *
 * So all containers are frozen when the last node reports `frozen`, and each node reads the data of
 * that instant. What the nodes do with the data is the caller's matter.
 */
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { nameOfNode } from "../../../core/data/reasons.ts";
import type { NodeCallOptions } from "../../../model/call_node.ts";
import { callNode } from "../../../model/call_node.ts";
import type { CallProgress } from "../../../model/node_call.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import type { VolumeWork } from "./work.ts";

/** A node call that joins the moment (`adapters/moments.ts`). */
export interface MomentCall<T> {
  readonly nodeId: string;
  send(options: NodeCallOptions): Promise<T>;
}

/**
 * Makes one call on each node, and returns their answers. The first failure ends all other calls,
 * which thaws their containers. `id` must be new, and be the one in the calls.
 * @throws FleetError that names the node
 */
export async function atOneMoment<T>(
  work: VolumeWork,
  id: string,
  calls: readonly MomentCall<T>[],
  caller: AbortSignal,
): Promise<T[]> {
  const failed = new AbortController();
  const signal = AbortSignal.any([caller, failed.signal]);
  const failOn = (nodeId: string) => (error: unknown) => {
    const node = nameOfNode(work.options.store, nodeId);
    failed.abort(new FleetError(kindOf(error), `${node}: ${messageOf(error)}`));
  };
  const reached = { ready: new Set<string>(), frozen: new Set<string>() };
  const note = (nodeId: string, { Reached: step }: CallProgress) => {
    if (step !== "ready" && step !== "frozen") return;
    if (reached[step].add(nodeId).size < calls.length) return;
    for (const { nodeId } of calls) {
      callNode(work.options, nodeId, BACKUP_CALLS["moment-pass"], { id, step }, { signal }).catch(
        failOn(nodeId),
      );
    }
  };
  const answers = await Promise.all(
    calls.map(({ nodeId, send }) =>
      send({ signal, onProgress: (progress) => note(nodeId, progress) })
        .then((answer) => {
          if (reached.frozen.size === calls.length) return answer;
          throw new FleetError("unavailable", "it did not wait for the other nodes");
        }).catch(failOn(nodeId))
    ),
  );
  signal.throwIfAborted();
  return answers as T[];
}
