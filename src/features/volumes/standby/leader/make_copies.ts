/**
 * The leader's loop that keeps standby copies up to date. Every few seconds it starts the copies
 * that are due, and drops those that are no longer needed. Each copy briefly freezes the containers
 * that use the data, so the loop backs off after a failure or a long freeze.
 */
import { untilBeat } from "../../../../base/clock.ts";
import { compareText } from "../../../../base/compare_text.ts";
import { copiesOn, momentOf } from "../../../../core/data/failover/copied_sets.ts";
import { factsOf, messageOf } from "../../../../base/errors.ts";
import { isBelowFloor } from "../../../../model/cluster/floor.ts";
import { callNode } from "../../../../model/calls/call_node.ts";
import { dueCopies } from "../core/due_copies.ts";
import { unwantedCopies } from "../core/unwanted_copies.ts";
import type { DueCopy } from "../core/due_copies.ts";
import type { UnwantedCopy } from "../core/unwanted_copies.ts";
import { nodeName } from "../../../../model/nodes/node.ts";
import type { Applied } from "../../../../model/view.ts";
import { DATA_CALLS } from "../../model/data_calls.ts";
import { longPauseText } from "../../freeze/model/long_pause.ts";
import type { VolumeWork } from "../../jobs/leader/volume_work.ts";
import type { VolumeCopy } from "../../../../model/data/volume.ts";
import { findStranger } from "../../jobs/calls/find_stranger.ts";
import { stoppedData } from "./stopped_data.ts";
import { ChangedDataSender } from "./unchanged_data.ts";
import type { SentCopy } from "./send_copy.ts";
import { appsCovering } from "../../../../core/data/standby/covered_data.ts";
import type { View } from "../../../../model/view.ts";

const POLL_MS = 5_000;
/** A copy starts at the last poll before it is due, so that copies keep their interval. */
const EARLY_MS = POLL_MS - 500;
/**
 * How many copies of each sort run at once. A first copy can take hours, so it must not hold up
 * the later copies of other data. A machine waits for the last copies before it shuts down.
 */
const MAX_RUNNING = { first: 2, later: 2, last: 8 } as const;
type CopySort = keyof typeof MAX_RUNNING;
/**
 * Pause after the first failed copy. The pause doubles with each further failure. Its upper limit
 * is one minute or the volume's copy interval, whichever is longer.
 */
const FIRST_RETRY_MS = 10_000;
const MAX_RETRY_MS = 60_000;
const MAX_BACKOFFS = 1_000;
/** After a long freeze, the app runs for this many times as long before the next copy. */
const REST_PER_PAUSE = 20;
/**
 * A "stall" is a copy that has failed because its freeze reached the time limit. Each attempt would
 * stall the service again, so these longer limits hold for the pause after it.
 */
const FIRST_STALL_RETRY_MS = 10 * 60_000;
const MAX_STALL_RETRY_MS = 24 * 60 * 60_000;

/**
 * Keeps copies of volumes on other nodes. If a volume's data is lost, one of the copies replaces
 * the lost data.
 */
export class VolumeCopies {
  readonly #work: VolumeWork;
  /** The running operations, by a volume's name for a copy and by `NAME drop` for a removal. */
  readonly #running = new Map<string, CopySort | "drop">();
  /** Whether a due copy waits for the end of another one. */
  #hasWaitingCopy = false;
  /** By volume, target node and kind: the last pause between retries, and when a copy may start again. */
  readonly #backoffs = new Map<string, { readonly pauseMs: number; readonly untilMs: number }>();

  readonly #sender: ChangedDataSender;

  constructor(work: VolumeWork) {
    this.#work = work;
    this.#sender = new ChangedDataSender(work);
  }

  start(signal: AbortSignal): void {
    const { clock, store } = this.#work.options;
    let cancel = () => {};
    const poll = () => {
      this.#startDueWork(signal, pollNow);
      cancel = clock.after(untilBeat(clock, POLL_MS), poll);
    };
    const pollNow = () => {
      cancel();
      if (!signal.aborted) cancel = clock.after(0, poll);
    };
    // The last copy of data that has just stopped does not wait for the next poll.
    const unsubscribe = store.onApply((changes) => {
      if (changes.some(hasStoppedData)) pollNow();
    }, ["volume"]);
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
    }, { once: true });
    cancel = clock.after(POLL_MS, poll);
  }

  #startDueWork(signal: AbortSignal, pollNow: () => void): void {
    const { store, clock } = this.#work.options;
    for (const copy of unwantedCopies(store)) {
      // A node of 0.1.0 would delete the last copy, and not set it aside.
      if (copy.isLast && isBelowFloor(store.get("node", copy.nodeId))) continue;
      const key = `${copy.volume} drop`;
      if (!this.#running.has(key)) this.#run(key, "drop", () => this.#drop(copy, signal));
    }
    this.#hasWaitingCopy = false;
    for (const copy of mostUrgentFirst(store, dueCopies(store, clock.now() + EARLY_MS))) {
      if (this.#running.has(copy.names[0]!)) continue;
      // A regular copy fails if the tasks stop meanwhile, and that must not delay the last one.
      const key = `${copy.names[0]!} ${copy.to} ${copy.kind}`;
      if ((this.#backoffs.get(key)?.untilMs ?? 0) > clock.monotonic()) continue;
      const sort = sortOf(store, copy);
      if (!this.#hasRoomFor(sort)) {
        this.#hasWaitingCopy = true;
        continue;
      }
      this.#run(copy.names[0]!, sort, () => this.#copy(copy, key, signal)).then(() => {
        if (this.#hasWaitingCopy) pollNow();
      });
    }
  }

  #hasRoomFor(sort: CopySort): boolean {
    return [...this.#running.values()].filter((other) => other === sort).length < MAX_RUNNING[sort];
  }

  /** Never rejects. */
  #run(volume: string, sort: CopySort | "drop", act: () => Promise<void>): Promise<void> {
    this.#running.set(volume, sort);
    return act().catch((error: unknown) =>
      this.#work.options.logger.log("warn", "a volume was not copied", {
        volume,
        error: messageOf(error),
      })
    ).finally(() => this.#running.delete(volume));
  }

  /** Makes one copy, and stores how it went. `key` is the copy's key in `#backoffs`. */
  async #copy(due: DueCopy, key: string, signal: AbortSignal): Promise<void> {
    try {
      const settled = await stoppedData(this.#work, due, signal);
      if (due.kind === "last" && Object.keys(settled).length === 0) {
        const untilMs = this.#work.options.clock.monotonic() + POLL_MS;
        return void this.#backoffs.set(key, { pauseMs: 0, untilMs });
      }
      const sent = await this.#sender.send(due, signal);
      const Stranger = await this.#strangerOnTarget(due, signal);
      await this.#recordSuccess(due, key, { ...sent, ...(Stranger && { Stranger }) }, settled);
    } catch (error) {
      if (!signal.aborted) await this.#recordFailure(due, key, error);
    }
  }

  /** Only an app's standby promises to be ready, and all its managers keep the answer. */
  async #strangerOnTarget(due: DueCopy, signal: AbortSignal): Promise<string | undefined> {
    const { options } = this.#work;
    if (appsOf(options.store, due).length === 0) return undefined;
    return await findStranger(options, { nodeId: due.to, names: due.names }, signal);
  }

  async #recordSuccess(
    due: DueCopy,
    key: string,
    { At, sizes, lost: losses, frozenMs, Stranger }: SentCopy & Pick<VolumeCopy, "Stranger">,
    settled: Readonly<Record<string, string>>,
  ): Promise<void> {
    const { clock, perform } = this.#work.options;
    const copy = {
      NodeID: due.to,
      From: due.from,
      At,
      Bytes: sizes[0] ?? 0,
      ...(Stranger && { Stranger }),
    };
    const record = {
      name: due.names[0] ?? "",
      copy,
      others: sizesOfOthers(due, sizes),
      settled,
      losses,
    };
    this.#backoffs.delete(key);
    // A sentence about the freeze, if it was long enough to matter to people.
    const longFreeze = longPauseText("the copy", frozenMs);
    const restMs = REST_PER_PAUSE * frozenMs;
    if (longFreeze) this.#backoffs.set(key, { pauseMs: 0, untilMs: clock.monotonic() + restMs });
    // The delay needs no warning if the chosen interval between copies is at least as long.
    if (longFreeze && restMs > due.everyMs) {
      const restMinutes = Math.ceil(restMs / 60_000);
      const problem = `${longFreeze}, so the next one follows after ${restMinutes} min`;
      await perform("volume.copied", { ...record, problem });
    } else {
      await perform("volume.copied", record);
    }
  }

  /** Also delays the next attempt, because each attempt can freeze containers for a while. */
  async #recordFailure(due: DueCopy, key: string, error: unknown): Promise<void> {
    const { clock, perform, store } = this.#work.options;
    const name = due.names[0] ?? "";
    if (this.#backoffs.size >= MAX_BACKOFFS) this.#backoffs.clear();
    const isStall = !!factsOf(error)?.isFrozenTooLong;
    const pauseMs = nextPauseMs(this.#backoffs.get(key)?.pauseMs ?? 0, due, isStall);
    this.#backoffs.set(key, { pauseMs, untilMs: clock.monotonic() + pauseMs });
    const node = store.get("node", due.to);
    const advice = isStall
      ? `, so the next attempt is in ${pauseMs / 60_000} min; use backups with the label ` +
        `fleet.backup.stop=true instead, and run ${commandToEndCopies(store, due)}`
      : "";
    const lacksRoom = factsOf(error)?.lacksRoom ?? false;
    const problem = `no copy on ${node ? nodeName(node) : due.to}: ${messageOf(error)}${advice}`;
    await perform("volume.copied", {
      name,
      problem,
      lacksRoom,
      others: sizesOfOthers(due, []),
      ...(due.kind === "last" && { failedLastFrom: due.from }),
    });
  }

  /** Has the node delete a copy, or set it aside if it is the last one, and drops its record. */
  async #drop({ volume: name, nodeId, isLast }: UnwantedCopy, signal: AbortSignal): Promise<void> {
    await callNode(this.#work.options, nodeId, DATA_CALLS["volume-drop"], {
      name,
      store: "copies",
      last: isLast,
    }, { signal });
    await this.#work.options.perform("volume.copied", { name, lost: nodeId });
  }
}

/** The time of the copy that the target has; undefined unless it has one of the whole set. */
const copiedAt = (view: View, due: DueCopy): string | undefined =>
  momentOf(copiesOn(view, due, due.to));

function sortOf(view: View, due: DueCopy): CopySort {
  if (due.kind === "last") return "last";
  return copiedAt(view, due) === undefined ? "first" : "later";
}

/** Last copies, and then the oldest. So all data gets its turn, even if the intervals are too short. */
function mostUrgentFirst(view: View, copies: readonly DueCopy[]): DueCopy[] {
  const timeOf = (due: DueCopy) => due.kind === "last" ? "" : copiedAt(view, due) ?? "";
  return copies.toSorted((a, b) => compareText(timeOf(a), timeOf(b)));
}

const appsOf = (view: View, { names, from }: DueCopy): string[] =>
  names.flatMap((name) => appsCovering(view, view.get("volume", name), from));

/** The command must name the app or the volume for which a person has set up the copies. */
function commandToEndCopies(view: View, due: DueCopy): string {
  const { names } = due;
  const [app] = appsOf(view, due);
  if (app !== undefined) return `fleet stack standby --off ${app}`;
  const planned = names.find((name) => view.get("volume", name)?.CopyPlan) ?? names[0];
  return `fleet volume update --copies 1 ${planned}`;
}

/** `SettledAt` marks data whose tasks have stopped on purpose, and `CopiedTo` its last copies. */
const hasStoppedData = ({ table, object }: Applied): boolean =>
  table === "volume" && object.Places.some(({ Stop }) => Stop?.SettledAt && !Stop.CopiedTo);

/** Doubles the last pause, within the limits for this kind of failure. */
function nextPauseMs(lastPauseMs: number, { everyMs }: DueCopy, isStall: boolean): number {
  const leastMs = isStall ? FIRST_STALL_RETRY_MS : FIRST_RETRY_MS;
  const mostMs = isStall ? MAX_STALL_RETRY_MS : Math.max(MAX_RETRY_MS, everyMs);
  return Math.min(Math.max(2 * lastPauseMs, leastMs), mostMs);
}

/** The sizes of all copied data but the first, by name. */
function sizesOfOthers({ names }: DueCopy, sizes: readonly number[]): Record<string, number> {
  return Object.fromEntries(names.slice(1).map((name, i) => [name, sizes[i + 1] ?? 0]));
}
