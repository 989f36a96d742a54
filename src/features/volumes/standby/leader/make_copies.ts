/**
 * The leader's loop that keeps standby copies up to date. Each copy briefly freezes the containers
 * that use the data, so the loop backs off after a failure.
 */
import { factsOf, messageOf, withCause } from "@/src/base/errors.ts";
import { untilBeat } from "@/src/base/clock.ts";
import { copiesOn, momentOf } from "@/src/core/data/failover/copied_sets.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";
import { costsAfter } from "@/src/core/data/standby/copy_pace.ts";
import { timeAfterSteps } from "@/src/model/cluster/clock_steps.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { type CopySort, type RunningCopy, untilTurn } from "../core/copy_turns.ts";
import { type DueCopy, nextCopies, type NextCopy } from "../core/due_copies.ts";
import { unwantedCopies, type UnwantedCopy } from "../core/unwanted_copies.ts";
import { timeMs } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import type { CopyCost, VolumeCopy } from "@/src/model/data/volume.ts";
import { findStranger } from "../../jobs/find_stranger.calls.ts";
import { stoppedData } from "./stopped_data.ts";
import { ChangedDataSender } from "./unchanged_data.ts";
import type { SentCopy } from "./send_copy.ts";
import { appsCovering } from "@/src/core/data/standby/covered_data.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";

/** A change of the plans, such as a new standby, is noticed after this time at the latest. */
const POLL_MS = 5_000;
/** Each poll plans all copies. So copies that are due within this time share one poll. */
const MIN_POLL_MS = 500;
/** A timer can fire this much before the clock shows its time. */
const TIMER_ERROR_MS = 10;
/**
 * Pause after the first failed copy. The pause doubles with each further failure. Its upper limit
 * is one minute or the volume's copy interval, whichever is longer.
 */
const FIRST_RETRY_MS = 10_000;
const MAX_RETRY_MS = 60_000;
const MAX_BACKOFFS = 1_000;
/** After this time, a copy counts without the project's files, because the data matters more. */
const MAX_REFRESH_MS = 30_000;
/**
 * A "stall" is a copy that has failed because its freeze reached the time limit. Each attempt would
 * stall the service again, so these longer limits hold for the pause after it.
 */
const FIRST_STALL_RETRY_MS = 10 * 60_000;
const MAX_STALL_RETRY_MS = 24 * 60 * 60_000;

type CopySender = Pick<ChangedDataSender, "send" | "compare">;

interface StartedCopy extends RunningCopy {
  readonly copy: DueCopy;
  readonly stop: AbortController;
}

/**
 * Keeps copies of volumes on other nodes. If a volume's data is lost, one of the copies replaces
 * the lost data.
 */
export class VolumeCopies {
  readonly #work: VolumeWork;
  /** The running copies, by the first name of their data. */
  readonly #running = new Map<string, StartedCopy>();
  /** The volumes of which a copy is being dropped. */
  readonly #dropping = new Set<string>();
  /** By {@link keyOf}, the monotonic time since which a due copy waits for another one. */
  #waitingSince = new Map<string, number>();
  /** The data whose copies were made before an outage of the managers. */
  #ofUnknownAge = new Set<string>();
  /** The monotonic time of the next poll, and the function that cancels it. */
  #nextPoll = { atMs: Infinity, cancel: () => {} };
  /** By {@link keyOf}: the last pause between retries, and when a copy may start again. */
  readonly #backoffs = new Map<string, { readonly pauseMs: number; readonly untilMs: number }>();

  readonly #sender: CopySender;

  constructor(work: VolumeWork, sender: CopySender = new ChangedDataSender(work)) {
    this.#work = work;
    this.#sender = sender;
  }

  /**
   * @param followsOutage makes all copies due at once. Only a wall clock tells how long the managers
   * were off, and it can be behind after a boot. So a copy can be older than its time says.
   */
  start(signal: AbortSignal, followsOutage = false): void {
    if (followsOutage) this.#ofUnknownAge = copiedNames(this.#work.options.store);
    const unsubscribe = this.#work.options.store.onApply((changes) => {
      // The last copy of data that has just stopped does not wait for the next poll.
      if (changes.some(hasStoppedData)) this.#pollWithin(0, signal);
      this.#giveWayToMoves();
    }, ["volume"]);
    signal.addEventListener("abort", () => {
      unsubscribe();
      this.#nextPoll.cancel();
    }, { once: true });
    this.#pollWithin(POLL_MS, signal);
  }

  #pollWithin(ms: number, signal: AbortSignal): void {
    const { clock } = this.#work.options;
    const atMs = clock.monotonic() + ms;
    if (signal.aborted || atMs >= this.#nextPoll.atMs) return;
    this.#nextPoll.cancel();
    const cancel = clock.after(ms, () => {
      this.#nextPoll = { atMs: Infinity, cancel: () => {} };
      this.#pollWithin(untilBeat(clock, POLL_MS), signal);
      this.#dropUnwantedCopies(signal);
      this.#startDueCopies(signal);
    });
    this.#nextPoll = { atMs, cancel };
  }

  /** A source sends one patch at a time to a target, so a late copy would cancel the move's. */
  #giveWayToMoves(): void {
    const { store } = this.#work.options;
    for (const { copy, stop } of this.#running.values()) {
      const moves = copy.names.map((name) => reservedMove(store.get("volume", name)));
      if (moves.some((move) => move?.To === copy.to)) stop.abort();
    }
  }

  #dropUnwantedCopies(signal: AbortSignal): void {
    const { store } = this.#work.options;
    for (const copy of unwantedCopies(store)) {
      if (!takesWork(store.get("node", copy.nodeId))) continue;
      if (this.#dropping.has(copy.volume)) continue;
      this.#dropping.add(copy.volume);
      this.#logFailure(copy.volume, this.#drop(copy, signal))
        .then(() => this.#dropping.delete(copy.volume));
    }
  }

  /** Also sets the timer for the copies that cannot start yet. */
  #startDueCopies(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    const nowMs = clock.monotonic();
    const waitingBefore = this.#waitingSince;
    this.#waitingSince = new Map();
    for (const next of nextCopies(store, clock.now()).sort(mostUrgentFirst)) {
      const { copy, startMs } = next;
      const key = keyOf(copy);
      const running = this.#running.get(copy.names[0]!);
      if (running && keyOf(running.copy) === key) continue;
      const untilRetryMs = (this.#backoffs.get(key)?.untilMs ?? nowMs) - nowMs;
      const untilStartMs = this.#ofUnknownAge.has(copy.names[0]!) ? 0 : startMs - clock.now();
      const untilDueMs = Math.max(untilStartMs, untilRetryMs);
      if (untilDueMs > TIMER_ERROR_MS) {
        this.#pollWithin(Math.max(untilDueMs, MIN_POLL_MS), signal);
        continue;
      }
      const dueMs = waitingBefore.get(key) ?? nowMs;
      const untilTurnMs = this.#untilTurn(copy, nowMs);
      if (untilTurnMs > 0) {
        this.#waitingSince.set(key, dueMs);
        this.#pollWithin(untilTurnMs, signal);
        continue;
      }
      this.#startCopy(next, dueMs, signal);
    }
  }

  /** The same data is never copied twice at once. */
  #untilTurn(copy: DueCopy, nowMs: number): number {
    if (this.#running.has(copy.names[0]!)) return Infinity;
    return untilTurn(sortOf(this.#work.options.store, copy), [...this.#running.values()], nowMs);
  }

  #startCopy(next: NextCopy, dueMs: number, signal: AbortSignal): void {
    const { copy } = next;
    const { store, clock } = this.#work.options;
    const name = copy.names[0]!;
    const sort = sortOf(store, copy);
    const stop = new AbortController();
    this.#running.set(name, { copy, stop, sort, beganMs: clock.monotonic() });
    const copied = this.#copy(next, dueMs, AbortSignal.any([signal, stop.signal]));
    this.#logFailure(name, copied).then(() => {
      this.#running.delete(name);
      this.#pollWithin(this.#waitingSince.size > 0 ? 0 : MIN_POLL_MS, signal);
    });
  }

  /** Never rejects. */
  #logFailure(volume: string, work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) =>
      this.#work.options.logger.log("warn", "a volume was not copied", {
        volume,
        error: messageOf(error),
      })
    );
  }

  /** Makes one copy, and stores how it went. `dueMs` is the monotonic time at which it was due. */
  async #copy(next: NextCopy, dueMs: number, signal: AbortSignal): Promise<void> {
    const due = next.copy;
    const key = keyOf(due);
    try {
      if (await this.#postponeIfIdle(next, signal)) return;
      const settled = await stoppedData(this.#work, due, signal);
      if (due.kind === "last" && Object.keys(settled).length === 0) {
        const untilMs = this.#work.options.clock.monotonic() + POLL_MS;
        return void this.#backoffs.set(key, { pauseMs: 0, untilMs });
      }
      const sent = await this.#sender.send(due, signal);
      if (due.kind === "regular") await this.#refreshStandby(due);
      const Stranger = await this.#strangerOnTarget(due, signal);
      const Costs = this.#costsWith(sent, due, dueMs);
      await this.#recordSuccess(
        due,
        key,
        { ...sent, Costs, ...(Stranger && { Stranger }) },
        settled,
      );
    } catch (error) {
      if (!signal.aborted) await this.#recordFailure(due, key, error);
    }
  }

  /**
   * Returns true if idle data needs no copy yet. The end of its idleness is stored before the next
   * copy starts, so that `fleet status` shows if that copy is late.
   */
  async #postponeIfIdle(
    { copy: due, idleUntilMs = -Infinity }: NextCopy,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { store, clock } = this.#work.options;
    const idleMs = idleUntilMs - clock.now();
    if (idleMs <= TIMER_ERROR_MS) return false;
    const untilMs = clock.monotonic() + Math.min(idleMs, due.everyMs);
    const state = await this.#sender.compare(due, signal);
    if (state.kind === "same") {
      this.#backoffs.set(keyOf(due), { pauseMs: 0, untilMs });
      return true;
    }
    if (!state.copy) return false;
    const { Costs: idleCosts = [], Stranger } = copiesOn(store, due, due.to)[0] ?? {};
    const Costs = idleCosts.map(({ IsIdle: _, ...cost }) => cost);
    const confirmed = { ...state.copy, Costs, ...(Stranger && { Stranger }) };
    await this.#recordSuccess(due, keyOf(due), confirmed, {});
    return false;
  }

  /**
   * The time of a copy also stands for the project's files, so they are read before it is stored.
   * A last copy must not wait, and the stop of its node has caused a reading already.
   */
  async #refreshStandby(due: DueCopy): Promise<void> {
    const { store, clock, refreshStandby } = this.#work.options;
    const apps = appsOf(store, due);
    if (!refreshStandby || apps.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = clock.after(MAX_REFRESH_MS, resolve);
    refreshStandby(apps).then(resolve, () => resolve());
    await promise;
    cancel();
  }

  /** The costs to store with a copy that has just arrived. */
  #costsWith(sent: SentCopy, due: DueCopy, dueMs: number): CopyCost[] {
    const { store, clock } = this.#work.options;
    const { frozenMs, workMs, sentBytes, isWatched } = sent;
    const At = timeAfterSteps(store, sent);
    const TookMs = Math.round(clock.monotonic() - dueMs);
    // The clock can have jumped by less than a stored step.
    const AgeMs = Math.min(Math.max(0, Math.round(clock.now() - timeMs(At))), TookMs);
    const cost = {
      TookMs,
      AgeMs,
      FrozenMs: Math.round(frozenMs),
      WorkMs: Math.round(workMs),
      ...(sentBytes !== undefined && { SentBytes: sentBytes }),
      ...(isWatched && { SentBytes: 0, IsIdle: true }),
    };
    const isFirst = copiedAt(store, due) === undefined;
    return costsAfter(cost, isFirst ? undefined : storedCosts(store, due) ?? []);
  }

  /** Only an app's standby promises to be ready. */
  async #strangerOnTarget(due: DueCopy, signal: AbortSignal): Promise<string | undefined> {
    const { options } = this.#work;
    if (appsOf(options.store, due).length === 0) return undefined;
    return await findStranger(options, { nodeId: due.to, names: due.names }, signal);
  }

  async #recordSuccess(
    due: DueCopy,
    key: string,
    sent: SentCopy & Pick<VolumeCopy, "Costs" | "Stranger">,
    settled: Readonly<Record<string, string>>,
  ): Promise<void> {
    const { At, stepsMs, sizes, lost: losses, Costs, Stranger } = sent;
    const copy = {
      NodeID: due.to,
      From: due.from,
      At,
      Bytes: sizes[0] ?? 0,
      ...(Costs && { Costs }),
      ...(Stranger && { Stranger }),
    };
    const record = {
      name: due.names[0] ?? "",
      copy,
      stepsMs,
      others: sizesOfOthers(due, sizes),
      settled,
      losses,
    };
    this.#backoffs.delete(key);
    this.#ofUnknownAge.delete(record.name);
    await this.#work.options.perform("volume.copied", record);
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
    const problem = withCause(`no copy on ${node ? nodeName(node) : due.to}`, error) + advice;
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

const copiedNames = (view: View): Set<string> =>
  new Set([...view.all("volume")].filter(({ Copies }) => Copies?.length).map(({ ID }) => ID));

/** The time of the copy that the target has; undefined unless it has one of the whole set. */
const copiedAt = (view: View, due: DueCopy): string | undefined =>
  momentOf(copiesOn(view, due, due.to));

function sortOf(view: View, due: DueCopy): CopySort {
  if (due.kind === "last") return "last";
  return copiedAt(view, due) === undefined ? "first" : "later";
}

const storedCosts = (view: View, due: DueCopy): readonly CopyCost[] | undefined =>
  copiesOn(view, due, due.to)[0]?.Costs;

/** A regular copy fails if the tasks stop meanwhile, and that must not delay the last one. */
const keyOf = ({ names, to, kind }: DueCopy): string => `${names[0]!} ${to} ${kind}`;

/** Last copies, and then those whose promise ends first. So all data gets its turn. */
function mostUrgentFirst(a: NextCopy, b: NextCopy): number {
  const isLast = ({ copy }: NextCopy) => Number(copy.kind === "last");
  return isLast(b) - isLast(a) || a.lateMs - b.lateMs;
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
