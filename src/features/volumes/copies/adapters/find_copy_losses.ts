/**
 * Compares standby copies that have arrived with the current ones, to find the data that their
 * source has lost. The trees are only read if the source's facts suggest a loss.
 */
import { timeMs } from "@/src/model/meta.ts";
import { sizesOf } from "../../content/data_facts.adapters.ts";
import { isTrifle, lossBetween } from "../../content/compare_content.core.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { isEmpty } from "../../disks/adapters/folders.ts";
import { find } from "../../disks/adapters/walk.ts";
import { holdsDatabase } from "../../inventory/adapters/data_traits.ts";
import {
  emptyBefore,
  hasOnlyPassedThrough,
  keepsMostData,
  type LowMark,
  nextLowMark,
  PASSING_MS,
  stillLacks,
} from "../copy_losses.core.ts";
import {
  type CopyFacts,
  copyNote,
  currentCopy,
  type NotedLoss,
  openLosses,
} from "./kept_copies.ts";
import type { Content } from "../../content/content.model.ts";

interface Arrival {
  readonly directory: string;
  readonly facts: CopyFacts;
}

/** A loss whose good copy is not set aside yet. */
export type NewLoss = Omit<NotedLoss, "aside">;

/** Work on a copy that has arrived is not given up halfway. */
const NEVER = new AbortController().signal;

/** For each of the copies of one moment, what it has lost since the current copy, if anything. */
export async function findLosses(copies: readonly Arrival[]): Promise<(NewLoss | undefined)[]> {
  const parts = copies.map(({ directory, facts }) => ({
    directory,
    old: contentOf(copyNote(directory).current ?? {}),
    now: contentOf(facts),
  }));
  const mayHaveInbox = keepsMostData(parts);
  const losses: (NewLoss | undefined)[] = [];
  for (const part of parts) losses.push(await findLoss(part, mayHaveInbox));
  return losses;
}

async function findLoss(
  { directory, old, now }: { directory: string; old: Content; now: Content },
  mayBeInbox: boolean,
): Promise<NewLoss | undefined> {
  const current = currentCopy(directory);
  const next = `${directory}/next`;
  if (current === undefined || isEmpty(current)) return undefined;
  if (!isEmpty(next) && !lossBetween(old, now)) return undefined;
  const isDatabase = await holdsDatabase(current, []);
  if (mayBeInbox && !isDatabase && hasOnlyPassedThrough(copyNote(directory).low, now)) {
    return undefined;
  }
  // The source's totals include the logs of databases, and these sizes tell them apart.
  const good = { ...old, ...await sizesOf(current, NEVER) };
  const kind = lossBetween(good, { ...now, ...await sizesOf(next, NEVER) });
  // Files without bytes count too, because their names can be the data.
  if (!kind && isEmpty(next) && good.files > 0) return { kind: "emptied", good, isDatabase };
  return kind && { kind, good, isDatabase };
}

/** The earlier losses and the `added` one, without those whose data is there in the new copy. */
export function remainingLosses({ directory, facts }: Arrival, added?: NotedLoss): NotedLoss[] {
  return [...openLosses(directory), ...(added ? [added] : [])]
    .filter(({ good, isDatabase }) => stillLacks(good, contentOf(facts), isDatabase));
}

/** The mark that goes with the new copy, which is of the time `at`. */
export async function lowMarkAfter({ directory, facts }: Arrival, at: string): Promise<LowMark> {
  const { low } = copyNote(directory);
  const now = contentOf(facts);
  // The first copy has no history. An inbox may just then hold a few small files.
  const hasOnlyNewTrifles = !low && isTrifle(now) && !await hasOldFile(`${directory}/next`, at);
  return nextLowMark(hasOnlyNewTrifles ? emptyBefore(at) : low, now, at);
}

async function hasOldFile(tree: string, at: string): Promise<boolean> {
  const limit = `@${Math.floor((timeMs(at) - PASSING_MS) / 1_000)}`;
  const firstOld = ["-type", "f", "!", "-newermt", limit, "-print0", "-quit"];
  let isFound = false;
  const errorCount = await find([bytePath(tree)], firstOld, NEVER, () => isFound = true);
  return isFound || errorCount > 0;
}

/** Creation times are compared only within one `generation`, which here is one source node. */
function contentOf(facts: CopyFacts): Content {
  const { at: _, labels: __, parents: ___, from = "", ...content } = facts;
  return { ...content, generation: from };
}
