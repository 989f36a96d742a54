/** Lets idle control loops decide on an entry before it is proposed. DESIGN.md has the rules. */
import type { Clock } from "../../base/clock.ts";
import { kindOf } from "../../base/errors.ts";
import { encodeChanges } from "../../core/store/codec.ts";
import { NextEntry, oppositeOf } from "../../core/store/next_entry.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { type EarlyDecision, type EarlyLoop, isLostRace } from "./control_loop.ts";

/** The steps of a task from its creation to its node need three rounds. */
const MAX_ROUNDS = 6;
/** A loop decides early about at most this many keys at a time. */
const MAX_KEYS = 64;
/** A larger entry costs little beside its changes, so it gets no further steps. */
const MAX_STEP_CHANGES = 400;
/**
 * Early decisions repeat a part of the loops' work, so they get only this share of the leader's
 * time. A quiet leader saves up to `MAX_SAVED_MS`, which is enough for a command.
 */
const TIME_SHARE = 0.02;
const MAX_SAVED_MS = 100;

export class EarlyDecisions {
  readonly #store: View;
  readonly #clock: Clock;
  readonly #loops = new Set<EarlyLoop>();
  /** The monotonic time at which the share will have paid for the decisions so far. */
  #paidAtMs = -Infinity;

  constructor(store: View, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** The returned function removes the loop. */
  add(loop: EarlyLoop): () => void {
    this.#loops.add(loop);
    return () => this.#loops.delete(loop);
  }

  /** Calls `propose` with the `written` entry and the decisions that follow from it. */
  propose(
    written: { readonly changes: readonly Change[]; readonly bytes: Uint8Array },
    nowMs: number,
    propose: (entry: Uint8Array) => Promise<unknown>,
  ): Promise<unknown> {
    const loops = [...this.#loops].filter((loop) => loop.isIdle());
    const isFollowed = (change: Change) => loops.some((loop) => follows(loop, change));
    const beganMs = this.#clock.monotonic();
    const hasTime = this.#paidAtMs - beganMs < MAX_SAVED_MS / TIME_SHARE;
    // The history names the apps that a node has when it is lost or drained.
    const changesNode = written.changes.some(({ table }) => table === "node");
    if (!hasTime || changesNode || !written.changes.some(isFollowed)) return propose(written.bytes);
    const entry = new NextEntry(this.#store, nowMs, written.bytes);
    const turns = loops.map((loop) => new EarlyTurns(loop, entry));
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const before = entry.applied.length;
      for (const turn of turns) turn.take();
      if (entry.applied.length === before) break;
    }
    for (const turn of turns) turn.takeBack(this.#store);
    const hasGrown = entry.applied.length > written.changes.length;
    const whole = hasGrown ? encodeIfFits(entry) : undefined;
    const tookMs = this.#clock.monotonic() - beganMs;
    this.#paidAtMs = Math.max(this.#paidAtMs, beganMs) + tookMs / TIME_SHARE;
    const stored = propose(whole ?? written.bytes);
    for (const turn of turns) turn.holdLoop(stored, { isInEntry: whole !== undefined });
    return stored;
  }
}

const follows = ({ reconciler }: EarlyLoop, { table }: Change | Applied): boolean =>
  reconciler.tables?.includes(table) ?? true;

const isTooLarge = (error: unknown): boolean => kindOf(error) === "invalid";

function encodeIfFits(entry: NextEntry): Uint8Array | undefined {
  try {
    return encodeChanges(entry.changes(), entry.view.features);
  } catch (error) {
    if (isTooLarge(error)) return undefined;
    throw error;
  }
}

/** The turns of one loop at one entry. What it leaves undone, the loop does in its next pass. */
class EarlyTurns {
  readonly #loop: EarlyLoop;
  readonly #entry: NextEntry;
  /** The changes that the reconciler's `keysOf` has got. */
  readonly #told: Applied[] = [];
  readonly #keys = new Set<string>();
  readonly #changes: Change[] = [];
  /** How many of the entry's changes the turns have looked at. */
  #seen = 0;
  #isOver = false;
  #failure: EarlyDecision["failure"];

  constructor(loop: EarlyLoop, entry: NextEntry) {
    this.#loop = loop;
    this.#entry = entry;
  }

  /** Adds the loop's answer to the changes since its last turn. */
  take(): void {
    if (this.#isOver) return;
    try {
      this.#isOver = !this.#decide();
    } catch (error) {
      this.#isOver = true;
      if (!isLostRace(error) && !isTooLarge(error)) this.#failure = { error };
    }
  }

  /** Returns whether the loop can take another turn. */
  #decide(): boolean {
    const entry = this.#entry;
    const keys = this.#newKeys();
    if (!keys || keys.length > MAX_KEYS || keys.some((key) => this.#loop.isSlow(key))) return false;
    const { reconciler } = this.#loop;
    const changes = keys.flatMap((key) =>
      reconciler.reconcile(entry.view, key, entry.nowMs).changes
    );
    if (changes.length === 0) return true;
    if (entry.applied.length + changes.length > MAX_STEP_CHANGES) return false;
    if (!entry.maybeAdd(changes)) return false;
    this.#changes.push(...changes);
    return true;
  }

  /** Tells the reconciler of the new changes. Undefined if it could not take one of them back. */
  #newKeys(): string[] | undefined {
    const { reconciler } = this.#loop;
    const { applied, view } = this.#entry;
    const changes = applied.slice(this.#seen).filter((change) => follows(this.#loop, change));
    this.#seen = applied.length;
    if (!changes.every((change) => reconciler.canTakeBack?.(change) ?? true)) return undefined;
    const keys = new Set<string>();
    for (const change of changes) {
      this.#told.push(change);
      for (const key of reconciler.keysOf(change, view)) keys.add(key);
    }
    for (const key of keys) this.#keys.add(key);
    return [...keys];
  }

  /** Returns the reconciler's memory to the state of the store. */
  takeBack(store: View): void {
    const { reconciler } = this.#loop;
    if (!reconciler.canTakeBack) return;
    for (const change of this.#told.toReversed()) reconciler.keysOf(oppositeOf(change), store);
  }

  holdLoop(stored: Promise<unknown>, { isInEntry }: { readonly isInEntry: boolean }): void {
    const failure = this.#failure;
    if (this.#keys.size === 0 && !failure) return;
    const changes = isInEntry ? this.#changes : [];
    this.#loop.hold({ keys: this.#keys, changes, ...(failure && { failure }) }, stored);
  }
}
