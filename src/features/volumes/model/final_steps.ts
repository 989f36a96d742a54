/** The steps that a job takes while its app is stopped, and the way back from the last one. */
import { FleetError } from "../../../base/errors.ts";
import { isTemporary } from "../../../base/retry.ts";
import { callNode } from "../../../model/call_node.ts";
import { knowsCall } from "../../../model/node_call.ts";
import { BACKUP_CALLS } from "./backup_calls.ts";
import type { JobLink } from "./job_link.ts";
import type { NodeShare } from "./replace_steps.ts";
import { replaceOnNodes } from "./replace_steps.ts";
import type { PartResult } from "./replacement.ts";

/** After this many returns to `complete` on one leader, the nodes fetch within `replace`. */
const MAX_RETURNS = 3;

type Parts = readonly { readonly Name: string; readonly NodeID: string }[];

/**
 * A node that is interrupted loses its staged data, and fetching it again can take hours. If no
 * data has changed yet, that must happen in the step `complete`, in which the job can be cancelled.
 * One object serves one job on one leader.
 */
export class FinalSteps {
  #isStaged = false;
  #returns = 0;

  async complete(link: JobLink, shares: readonly NodeShare[]): Promise<void> {
    await replaceOnNodes(link, "complete", shares);
    this.#isStaged = true;
  }

  /** Returns undefined if the job has changed nothing, and must take the step `complete` again. */
  async replace(
    link: JobLink,
    shares: readonly NodeShare[],
    onChange: () => void = () => {},
  ): Promise<PartResult[] | undefined> {
    const wasStaged = this.#isStaged;
    this.#isStaged = false;
    const parts = shares.flatMap(({ nodeId: NodeID, request }) =>
      request.parts.map(({ name: Name }) => ({ Name, NodeID }))
    );
    const at = shares[0]?.request.at ?? "";
    let isInterrupted = false;
    const beforeCall = async (isRepeat: boolean): Promise<void> => {
      if ((wasStaged && !isRepeat) || this.#returns === MAX_RETURNS) return;
      if (!await askUntouched(link, parts, at)) return;
      isInterrupted = true;
      throw new FleetError("canceled", "the replacement of the data was interrupted");
    };
    try {
      return await replaceOnNodes(link, "replace", shares, { onChange, beforeCall });
    } catch (error) {
      // Another node may have begun since. Now all calls have ended.
      if (!isInterrupted || !await isUntouchedOnNodes(link, parts, at)) throw error;
      this.#returns++;
      return undefined;
    }
  }
}

/** Whether every node confirms that the job has changed none of its data. Older nodes cannot. */
export const isUntouchedOnNodes = (link: JobLink, parts: Parts, at: string): Promise<boolean> =>
  askUntouched(link, parts, at).catch(() => false);

/** @throws FleetError if the result depends on a node that does not answer now */
async function askUntouched(link: JobLink, parts: Parts, at: string): Promise<boolean> {
  const call = BACKUP_CALLS["data-untouched"];
  const answers = await Promise.allSettled(
    [...Map.groupBy(parts, ({ NodeID }) => NodeID)].map(async ([nodeId, own]) =>
      knowsCall(link.store.get("node", nodeId), call) &&
      await callNode(link, nodeId, call, { at, names: own.map(({ Name }) => Name) }, link)
    ),
  );
  if (answers.some((one) => one.status === "fulfilled" ? !one.value : !isTemporary(one.reason))) {
    return false;
  }
  const silent = answers.find((one) => one.status === "rejected");
  if (silent) throw silent.reason;
  return true;
}
