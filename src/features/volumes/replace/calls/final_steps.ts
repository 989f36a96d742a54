/**
 * The leader's last two steps of a replacement, which run while the app is stopped: `complete`
 * fetches the remaining data, and `replace` swaps it in. If `replace` is interrupted while all data
 * is untouched, the job returns to `complete`.
 */
import { FleetError } from "@/src/base/errors.ts";
import { isTemporary } from "@/src/base/retry.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { JobLink } from "../../jobs/job_link.calls.ts";
import type { NodeShare, PartResult } from "../model/replacement.ts";
import { replaceOnNodes } from "./replace_steps.ts";
import { REPLACE_CALLS } from "../model/replace_calls.ts";

/**
 * How often one leader lets a job return to `complete`. After that, an interrupted node fetches its
 * data within the step `replace`.
 */
const MAX_RETURNS = 3;

/** Volumes and folders, each with its node. */
type Parts = readonly { readonly Name: string; readonly NodeID: string }[];

/** Identifies a job's work on one node. */
interface NodeJob {
  readonly nodeId: string;
  /** The time at which the job started. */
  readonly at: string;
  readonly names: string[];
}

/**
 * A node that is interrupted loses its staged data, and fetching it again can take hours. If no
 * data has changed yet, that must happen in the step `complete`, in which the job can be cancelled.
 * One object serves one job on one leader.
 */
export class FinalSteps {
  /** Whether `complete` has succeeded since the last attempt at `replace`. */
  #isStaged = false;
  /** How often the job has gone back from `replace` to `complete`. */
  #returns = 0;

  async complete(link: JobLink, shares: readonly NodeShare[]): Promise<void> {
    await replaceOnNodes(link, "complete", shares);
    this.#isStaged = true;
  }

  /**
   * Returns undefined if the job has changed nothing, and must take the step `complete` again.
   * @param onChange runs once some data may have changed
   */
  async replace(
    link: JobLink,
    shares: readonly NodeShare[],
    onChange: () => void = () => {},
  ): Promise<PartResult[] | undefined> {
    const wasStaged = this.#isStaged;
    this.#isStaged = false;
    if (this.#returns < MAX_RETURNS) {
      const results = await replaceUnlessInterrupted(link, shares, { wasStaged, onChange });
      if (results) return results;
      // One node is untouched. If another may have changed its data, the job must go forward.
      if (await areAllUntouched(link, shares.map(jobOf))) {
        this.#returns++;
        return undefined;
      }
    }
    return await replaceOnNodes(link, "replace", shares, { onChange });
  }
}

/**
 * Takes the step `replace`. Returns undefined if a node has changed nothing, and may have to fetch
 * its data again.
 * @param wasStaged whether the step `complete` has succeeded just before
 */
async function replaceUnlessInterrupted(
  link: JobLink,
  shares: readonly NodeShare[],
  { wasStaged, onChange }: { readonly wasStaged: boolean; readonly onChange: () => void },
): Promise<PartResult[] | undefined> {
  // `beforeCall` can end the step only by throwing. This flag tells its error from real failures.
  let isInterrupted = false;
  // Asking a node whether it is untouched ends its running step, so it is asked only between calls.
  const beforeCall = async (share: NodeShare, isRepeat: boolean): Promise<void> => {
    const hasStagedData = wasStaged && !isRepeat;
    if (hasStagedData) return;
    // A node that may have changed its data must go on, even if it has to fetch that data again.
    if (!await isUntouched(link, jobOf(share))) return;
    isInterrupted = true;
    throw new FleetError("canceled", "the replacement of the data was interrupted");
  };
  try {
    return await replaceOnNodes(link, "replace", shares, { onChange, beforeCall });
  } catch (error) {
    if (!isInterrupted) throw error;
    return undefined;
  }
}

function jobOf({ nodeId, request }: NodeShare): NodeJob {
  return { nodeId, at: request.at, names: request.parts.map((part) => part.name) };
}

/** Whether every node confirms that the job that started at `at` has changed none of its data. */
export function isUntouchedOnNodes(link: JobLink, parts: Parts, at: string): Promise<boolean> {
  const partsByNode = Map.groupBy(parts, (part) => part.NodeID);
  const jobs = [...partsByNode].map(([nodeId, nodeParts]) => ({
    nodeId,
    at,
    names: nodeParts.map((part) => part.Name),
  }));
  return areAllUntouched(link, jobs);
}

/** A node that does not answer may have changed its data. */
async function areAllUntouched(link: JobLink, jobs: readonly NodeJob[]): Promise<boolean> {
  const answers = await Promise.all(jobs.map((job) => isUntouched(link, job).catch(() => false)));
  return !answers.includes(false);
}

/** @throws FleetError if the node does not answer now, so that a retry can ask again */
async function isUntouched(link: JobLink, { nodeId, at, names }: NodeJob): Promise<boolean> {
  try {
    return await callNode(link, nodeId, REPLACE_CALLS["data-untouched"], { at, names }, link);
  } catch (error) {
    if (isTemporary(error)) throw error;
    return false;
  }
}
