/**
 * Spares data that has not changed its next standby copy, and its containers the freeze. The source
 * node computes a fingerprint of the files before each copy. While that stays the same, and the
 * target vouches for its copy, that copy is as good as a new one, and only its recorded time advances.
 */
import { copiesOn, momentOf } from "@/src/core/data/failover/copied_sets.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import {
  type ClockReading,
  clockReading,
  timeAfterSteps,
} from "@/src/model/cluster/clock_steps.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { type CopyStates, DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { checkCopies } from "./check_copies.ts";
import type { DueCopy } from "../core/due_copies.ts";
import { sendCopy, type SentCopy } from "./send_copy.ts";

/** A real copy follows after this time in any case. It finds damage that changes no ctime. */
const MAX_SKIPPED_MS = 60 * 60_000;
const MAX_KNOWN = 10_000;
const UNCHANGED = { frozenMs: 0, workMs: 0, isWatched: true };

interface KnownCopy {
  /** The fingerprint of the data before the copy was sent. */
  readonly fingerprint: string;
  /** The monotonic time at which it was sent. */
  readonly sentMs: number;
  /** The time that the target has for the copy. Only the time in the store advances. */
  readonly sentAt: string;
  readonly copy: SentCopy;
  /** When the fingerprint was last the same. Absent right after a real copy. */
  readonly sameAt?: ClockReading;
}

export type DataState =
  | { readonly kind: "same" }
  /** `copy` is the stored copy, with the last time at which it had every write, if that is known. */
  | { readonly kind: "changed"; readonly copy?: SentCopy };

/** It remembers the copies of one leader, so a new leader begins with a real copy. */
export class ChangedDataSender {
  readonly #work: VolumeWork;
  readonly #known = new Map<string, KnownCopy>();

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  /** Sends a copy, unless the target has the present data already. */
  async send(due: DueCopy, signal: AbortSignal): Promise<SentCopy> {
    const { store, clock } = this.#work.options;
    const key = keyOf(due);
    // The time is taken first, so that a copy never seems newer than it is.
    const reading = clockReading(store, clock.now());
    const fingerprint = await this.#fingerprint(due, signal);
    const known = this.#known.get(key);
    const maySkip = !!known && known.fingerprint === fingerprint && this.#isUsable(known, due);
    // A real copy can take hours, and meanwhile no record may promise a copy that is gone.
    const question = { nodeId: due.to, names: due.names, examines: maySkip };
    const states = await checkCopies(this.#work, question, signal);
    if (maySkip && states && isIntact(states, known)) {
      const { sizes } = known.copy;
      const copy = { ...reading, sizes, lost: states.Lost, ...UNCHANGED };
      this.#known.set(key, { ...known, copy, sameAt: reading });
      return copy;
    }
    this.#known.delete(key);
    const copy = await sendCopy(this.#work, due, signal);
    if (this.#known.size >= MAX_KNOWN) this.#known.clear();
    if (fingerprint) {
      this.#known.set(key, { fingerprint, sentMs: clock.monotonic(), sentAt: copy.At, copy });
    }
    return fingerprint && copy.sentBytes === undefined ? { ...copy, isWatched: true } : copy;
  }

  /** Asks only the source whether the data has changed since its copy. That writes to no disk. */
  async compare(due: DueCopy, signal: AbortSignal): Promise<DataState> {
    const { store, clock } = this.#work.options;
    const reading = clockReading(store, clock.now());
    const fingerprint = await this.#fingerprint(due, signal);
    const known = this.#known.get(keyOf(due));
    if (!known || !this.#isStored(known, due)) return { kind: "changed" };
    if (known.fingerprint !== fingerprint) {
      return { kind: "changed", copy: { ...known.copy, ...known.sameAt } };
    }
    this.#known.set(keyOf(due), { ...known, sameAt: reading });
    return { kind: "same" };
  }

  /** Whether the copy is recent enough, and still the one that the store has. */
  #isUsable(known: KnownCopy, due: DueCopy): boolean {
    const ageMs = this.#work.options.clock.monotonic() - known.sentMs;
    return ageMs < MAX_SKIPPED_MS && this.#isStored(known, due);
  }

  #isStored({ copy }: KnownCopy, due: DueCopy): boolean {
    const { store } = this.#work.options;
    return momentOf(copiesOn(store, due, due.to)) === timeAfterSteps(store, copy);
  }

  /** Undefined if the node cannot tell. The copy itself then reports any failure. */
  async #fingerprint({ from, names }: DueCopy, signal: AbortSignal): Promise<string | undefined> {
    const { options } = this.#work;
    const call = DATA_CALLS["data-fingerprint"];
    const answer = await callNode(options, from, call, { names }, { signal }).catch(() =>
      undefined
    );
    return answer?.fingerprint;
  }
}

const keyOf = ({ from, to, names }: DueCopy): string => JSON.stringify([from, to, names]);

const isIntact = ({ Copies }: CopyStates, { sentAt }: KnownCopy): boolean =>
  Copies.every(({ At, IsChanged }) => At === sentAt && !IsChanged);
