/**
 * The leader's loop that looks for newer images. Every few minutes, or when a person asks, it
 * checks each image tag that is due against its registry, and stores the result in the table "tag".
 */
import { Rest, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { registryOf } from "@/src/model/images/registry_login.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { beginCheck, type CheckResult, storeResult } from "../core/check_results.ts";
import { dueTags, isShortCheck, MAX_TRIES, unusedTags } from "../core/tag_checks.ts";
import type { Watched } from "../core/watched_services.ts";
import { checkTag } from "./check_tag.ts";
import type { Registries } from "./check_input.ts";

/** A new image has its first check within this time. */
const POLL_MS = 300_000;
/** Each registry has one request at a time, and this many registries are asked at once. */
const MAX_REGISTRIES = 4;

const failedCheck = (reason: string): CheckResult => (
  { contents: new Map(), versions: new Map(), failure: { reason } }
);

type Parts = Pick<Leader, "store" | "writer" | "clock" | "logger">;

export async function checkTags(
  leader: Parts,
  registries: Registries,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock, logger } = leader;
  // The pause between two rounds, which `wake` ends early.
  const rest = new Rest();
  // A new leader begins at once if a person waits (`Wanted`), or a check was interrupted (`Tries`).
  let isWanted = [...store.all("tag")].some(({ Wanted, Tries }) => Wanted || Tries);
  const unsubscribe = store.onApply((changes) => {
    if (!changes.some((change) => change.table === "tag" && change.object.Wanted)) return;
    isWanted = true;
    rest.wake();
  });
  signal.addEventListener("abort", unsubscribe, { once: true });
  while (!signal.aborted) {
    // `untilBeat` aligns the pause with those of other loops, so that the process wakes up rarely.
    if (!isWanted) await rest.take(clock, untilBeat(clock, POLL_MS), signal);
    isWanted = false;
    // A failure must not end the leader's other work.
    await checkDue(leader, registries, signal).catch((error: unknown) => {
      if (signal.aborted) return;
      logger.log("warn", `checks for newer images are not stored: ${messageOf(error)}`);
      logger.faults?.note("leader-fails", "checks for newer images are not stored");
    });
  }
}

/** One round: removes the unused tags, and checks the due ones. */
async function checkDue(leader: Parts, registries: Registries, signal: AbortSignal): Promise<void> {
  const { store, writer, clock } = leader;
  signal.throwIfAborted();
  if (unusedTags(store, clock.now()).length > 0) {
    await writer.write((tx) => {
      for (const id of unusedTags(tx, tx.nowMs)) tx.remove("tag", id);
    }, signal);
  }
  const byRegistry = Map.groupBy(dueTags(store, clock.now()), ([image]) => registryOf(image));
  const storeErrors: unknown[] = [];
  await runPool(
    [...byRegistry.values()],
    { limit: MAX_REGISTRIES, onError: "continue" },
    async (tags) => {
      storeErrors.push(...await checkRegistry(leader, registries, tags, signal));
    },
  );
  // This is thrown only now, so that one tag's error does not keep the others from being checked.
  if (storeErrors.length > 0) throw storeErrors[0];
}

/** Checks the tags of one registry in turn. Returns the errors of results that were not stored. */
async function checkRegistry(
  { store, writer }: Parts,
  registries: Registries,
  tags: readonly [string, Watched[]][],
  signal: AbortSignal,
): Promise<unknown[]> {
  const storeErrors: unknown[] = [];
  // The checks share this cache of a repository's tags.
  const lists = new Map<string, readonly string[]>();
  for (const [image, users] of tags) {
    const earlierTries = store.get("tag", image)?.Tries ?? 0;
    // A short check asks only for the digest. `beginCheck` clears the request that says so, and
    // counts the try, so that a check which crashes the leader is not repeated without end.
    let isShort = false;
    await writer.write((tx) => {
      isShort = isShortCheck(tx.get("tag", image), users, tx.nowMs);
      beginCheck(tx, image);
    }, signal);
    const result = earlierTries < MAX_TRIES
      ? await checkTag(registries, { view: store, image, users, lists, isShort }, signal)
      : failedCheck(`its check was interrupted ${MAX_TRIES} times`);
    const save = (toStore: CheckResult) =>
      writer.write((tx) => storeResult(tx, image, users, toStore), signal);
    // If the result is refused, a failure is stored in its place, so that the tag is no longer due.
    await save(result)
      .catch(() => save(failedCheck("the result of its check could not be stored")))
      .catch((error: unknown) => storeErrors.push(error));
    // The registry has asked for a pause, so its other tags wait.
    if (result.failure?.retryAfterMs) break;
  }
  return storeErrors;
}
