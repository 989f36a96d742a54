/** The leader's loop that has the nodes delete the data of removed clones. */
import { sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { sentence } from "@/src/features/backups/jobs/core/job_records.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { CLONE_CALLS } from "../records/model/clone_calls.ts";
import type { Leftover } from "../records/model/leftover.ts";

const POLL_MS = 250;
/** The pause after a round in which a node was down, or has failed. */
const RETRY_MS = 15_000;
/** How long a client can read why a clone was not made. */
const REASON_KEPT_MS = 10 * 60_000;

type Tools = Pick<Leader, "store" | "clock" | "logger" | "ask" | "perform">;

/** Works on each leftover by itself, until `signal` says that this manager no longer leads. */
export function deleteLeftovers(leader: Tools, signal: AbortSignal): void {
  const { store } = leader;
  /** A new clone of the same name makes a new row, so a row's key has its time. */
  const keyOf = ({ ID, CreatedAt }: Leftover) => `${ID} ${CreatedAt}`;
  const running = new Set<string>();
  const startAll = (): void => {
    for (const leftover of store.all("leftover")) {
      const key = keyOf(leftover);
      if (running.has(key)) continue;
      running.add(key);
      const read = () => [...store.all("leftover")].find((row) => keyOf(row) === key);
      // Only the end of the leadership makes it fail.
      untilGone(leader, read, signal).then(() => running.delete(key), () => {});
    }
  };
  signal.addEventListener("abort", store.onApply(startAll, ["leftover"]), { once: true });
  startAll();
}

async function untilGone(
  leader: Tools,
  read: () => Leftover | undefined,
  signal: AbortSignal,
): Promise<void> {
  let pauseMs = 0;
  for (;;) {
    await sleep(leader.clock, pauseMs, signal);
    const leftover = read();
    if (!leftover) return;
    pauseMs = await takeStep(leader, leftover, signal).catch((error: unknown) => {
      leader.logger.log("debug", "a clone was not removed yet", { error: messageOf(error) });
      return RETRY_MS;
    });
  }
}

/** Returns the time until the next step. */
async function takeStep(leader: Tools, leftover: Leftover, signal: AbortSignal): Promise<number> {
  const { store, clock, perform } = leader;
  const { ID: name, GoneAt } = leftover;
  if (GoneAt !== undefined) {
    if (clock.now() - timeMs(GoneAt) < REASON_KEPT_MS) return REASON_KEPT_MS;
    await perform("clone.expire", { name });
    return POLL_MS;
  }
  if (currentDeployment(store, name)?.Step === "stop") return POLL_MS;
  const nodeIds: string[] = [];
  const failures: Record<string, string> = {};
  await Promise.all(
    leftover.NodeIDs.filter((id) => store.get("node", id)).map(async (id) => {
      const failure = await deleteOn(leader, id, leftover, signal);
      if (failure === undefined) nodeIds.push(id);
      else failures[id] = failure;
    }),
  );
  signal.throwIfAborted();
  const isDone = Object.keys(failures).length === 0;
  if (isDone || nodeIds.length > 0 || !isSameJson(failures, leftover.Failures)) {
    await perform("clone.deleted", { name, nodeIds, failures });
  }
  return isDone ? POLL_MS : RETRY_MS;
}

/** Returns the reason why the node has not deleted the data. */
async function deleteOn(
  leader: Tools,
  nodeId: string,
  { ID: clone, Names: names }: Leftover,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (!isReady(leader.store, nodeId)) return "it is down";
  try {
    await callNode(leader, nodeId, CLONE_CALLS["clone-delete"], { clone, names }, { signal });
    return undefined;
  } catch (error) {
    return sentence(messageOf(error));
  }
}
