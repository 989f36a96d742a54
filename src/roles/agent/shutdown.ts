/**
 * What the agent does before it ends on purpose. It announces a planned stop, and if the machine
 * goes down, it stops the tasks with copied data and waits for their last copy.
 */
import { sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import { shutdownWaves } from "../../core/task/shutdown_order.ts";
import { type NodeStop, OUTAGE_MS, type StopAnswer } from "../../model/data/planned_stop.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Runtime } from "../runtime.ts";

/** The longest time that a shutdown takes. The service manager must allow for it. */
export const MAX_SHUTDOWN_MS = 150_000;
/** The part of that time that the tasks get to stop. systemd gives the engine as much. */
const MAX_STOPS_MS = 90_000;
/** The time to notice that the old leader's connection is dead, and to find the new leader. */
const RECONNECT_MS = 30_000;
/**
 * A node with data at stake waits this long for a silent leader. A leader that comes later knows of
 * an outage, and starts no copy of this node's data by itself.
 */
const LEADER_WAIT_MS = OUTAGE_MS + RECONNECT_MS;
/**
 * A witness outwaits an election, so that the new leader can withdraw the leases that depend on it.
 */
const ELECTION_WAIT_MS = 10_000;
/** Any other node waits only this long. */
const SHORT_WAIT_MS = 2_000;
const POLL_MS = 250;

/** `silent`: no leader has answered in time. */
export type Reply = StopAnswer | "silent";

export interface ShutdownParts extends Runtime {
  /** Sends the announcement once, and waits a short time for the leader's answer. */
  readonly announce: () => Promise<Reply>;
  /** The data that can fail over without a person, as far as the node itself knows. */
  readonly leasedData: () => readonly string[];
  /** Whether other nodes need this one to renew their leases without a leader. */
  readonly isWitness: () => boolean;
  /** The tasks whose containers may run. The node starts none of them again. */
  readonly tasks: () => readonly Task[];
  readonly stopTask: (id: string, signal: AbortSignal, maxGraceMs?: number) => Promise<void>;
}

/** Ends after {@link MAX_SHUTDOWN_MS} at the latest, and never fails. */
export async function stopInOrder(stop: NodeStop, parts: ShutdownParts): Promise<void> {
  const { clock, logger } = parts;
  if (stop === "agent") return void await parts.announce();
  const limit = new AbortController();
  const cancel = clock.after(MAX_SHUTDOWN_MS, () => limit.abort());
  try {
    await stopAndCopy(parts, limit.signal);
  } catch (error) {
    const fields = limit.signal.aborted ? {} : { error: messageOf(error) };
    logger.log("warn", "the last copy is not complete: its apps wait for this node", fields);
  } finally {
    cancel();
  }
}

async function stopAndCopy(parts: ShutdownParts, signal: AbortSignal): Promise<void> {
  const { clock, logger } = parts;
  const killAtMs = clock.monotonic() + MAX_STOPS_MS;
  // A node with leased data must stop its tasks first, and waits for a leader afterwards.
  const isOnlyWitness = parts.isWitness() && parts.leasedData().length === 0;
  const first = await ask(parts, isOnlyWitness ? ELECTION_WAIT_MS : SHORT_WAIT_MS);
  // Without a leader, each further write could be lost in a failover that this node cannot prevent.
  let data = first === "silent" ? parts.leasedData() : first.data;
  if (first === "silent" && data.length === 0) return;
  await stopTasks(parts, data, killAtMs, signal);
  for (;;) {
    const reply = await ask(parts, LEADER_WAIT_MS, signal);
    if (reply === "silent") return logger.log("warn", "no manager answers: there is no last copy");
    if (reply.data.some((name) => !data.includes(name))) {
      data = reply.data;
      await stopTasks(parts, data, killAtMs, signal);
    }
    if (!reply.isCopying) return;
    await sleep(clock, POLL_MS, signal);
  }
}

/** Repeats the announcement until a leader answers, or `waitMs` has passed. */
async function ask(parts: ShutdownParts, waitMs: number, signal?: AbortSignal): Promise<Reply> {
  const { clock, announce } = parts;
  const untilMs = clock.monotonic() + waitMs;
  for (;;) {
    const reply = await announce();
    if (reply !== "silent" || clock.monotonic() >= untilMs) return reply;
    await sleep(clock, POLL_MS, signal);
  }
}

async function stopTasks(
  parts: ShutdownParts,
  data: readonly string[],
  killAtMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { clock, logger, tasks } = parts;
  const waves = shutdownWaves(tasks(), data);
  if (waves.length > 0) logger.log("info", "stopping the tasks with copied data for a last copy");
  for (const [index, wave] of waves.entries()) {
    // A slow app must leave time for the database that stops after it.
    const leftMs = Math.max(0, killAtMs - clock.monotonic());
    const graceMs = index === waves.length - 1 ? leftMs : leftMs / 2;
    await Promise.all(wave.map(({ ID }) => stopWithin(parts, ID, graceMs, signal)));
  }
}

/** The first stop has no deadline of its own, because a stop with one skips the task's hooks. */
async function stopWithin(
  { clock, stopTask }: ShutdownParts,
  taskId: string,
  limitMs: number,
  signal: AbortSignal,
): Promise<void> {
  const killed = Promise.withResolvers<void>();
  const cancel = clock.after(limitMs, () => killed.resolve(stopTask(taskId, signal, 0)));
  await Promise.race([stopTask(taskId, signal), killed.promise]).finally(cancel);
}
