import type { Clock } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { parseUnlockKey } from "../../core/pki/unlock_key.ts";
import { clusterOf } from "../../model/view.ts";
import type { Manager } from "../manager/manager.ts";
import type { KeyLock } from "./ports.ts";
import { NOT_A_MANAGER } from "./sentences.ts";

/** Delay before retrying after the keys could not be encrypted, for example on a full disk. */
const RETRY_MS = 30_000;
/** How often a manager that replays its log checks whether it has finished. */
const REPLAY_LOOK_MS = 1_000;

/**
 * Keeps this manager's key files encrypted (sealed) with the cluster's unlock key, or unencrypted
 * if the cluster has no unlock key. While the manager replays its log after a start, the files stay
 * as they are: the store passes through earlier states then, with an old unlock key or with none.
 *
 * `onSealed` is called after the files are encrypted with a new unlock key. The callback must
 * replace the manager's own keys, because an old copy of the data directory may contain these keys
 * unencrypted, or encrypted with the old unlock key.
 */
export function followUnlockKey(
  manager: Pick<Manager, "store">,
  lock: KeyLock,
  onSealed: () => Promise<void>,
  { clock, log, logger, isRunning }: {
    readonly clock: Clock;
    readonly log: { lastIndex(): number };
    readonly logger: Logger;
    /**
     * Returns false once the manager has stopped. The node may then be a worker, and a worker's
     * keys must not be encrypted with the unlock key.
     */
    readonly isRunning: () => boolean;
  },
): void {
  let hasFailed = false;
  let cancel = () => {};
  const lastAtStart = log.lastIndex();
  const followAfter = (ms: number) => {
    cancel = clock.after(ms, () => {
      if (isRunning()) follow();
    });
  };
  const follow = () => {
    cancel();
    const isReplaying = manager.store.index < Math.min(lastAtStart, log.lastIndex());
    if (isReplaying) return followAfter(REPLAY_LOOK_MS);
    const cluster = clusterOf(manager.store);
    if (!cluster) return;
    try {
      const key = cluster.UnlockKey ? parseUnlockKey(cluster.UnlockKey) : undefined;
      if (lock.setUnlockKey(key) && key) void onSealed();
      hasFailed = false;
    } catch (error) {
      logger.faults?.note("keys-unsealed", error);
      if (!hasFailed) {
        logger.log("error", `the keys could not be sealed again yet: ${messageOf(error)}`);
      }
      hasFailed = true;
      followAfter(RETRY_MS);
    }
  };
  manager.store.onApply(() => follow(), ["cluster"]);
  follow();
}

/**
 * Unlocks this node's keys with the unlock key in `text`.
 * @throws FleetError conflict when nothing is locked, unavailable when the node is in no cluster,
 * invalid for a wrong key
 */
export function unlockKeys(lock: KeyLock, text: string, member: boolean): void {
  if (!lock.locked) {
    throw member
      ? new FleetError("conflict", "swarm is not locked")
      : new FleetError("unavailable", NOT_A_MANAGER);
  }
  lock.unlock(parseUnlockKey(text));
}
