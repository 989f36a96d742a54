import { FleetError, messageOf } from "../../base/errors.ts";
import {
  aged,
  killAfterMs,
  type Renewal,
  renewed,
  renewEveryMs,
  witnessesToRenew,
} from "../../core/data/failover/lease.ts";
import { decode, list, num, obj, opt, str } from "../../model/json.ts";
import { type LeasedData, LeaseTerms, type Witness } from "../../model/data/lease.ts";
import { overlaps } from "../../model/data/task_data.ts";
import type { Deadline, LeasePorts } from "./lease_ports.ts";
import type { Ban } from "./leased_tasks.ts";
import type { Runtime } from "../runtime.ts";

/** The lease's age is read this often. One long timer would be late after a suspension. */
const TICK_MS = 1_000;
/** Covers the connection, and the witness's own wait for its leader. */
const WITNESS_TIMEOUT_MS = 5_000;
const CUT_OFF = "its node was cut off, and stopped it before its data fails over to a copy";

/** `wallMs` is only for the agent that returns after a failed upgrade. */
const StoredRenewal = obj({
  at: opt(obj({ wallMs: num, uptimeMs: num })),
  bootId: opt(str),
  over: list(str),
});

interface Parts extends Pick<LeasePorts, "storage" | "uptimeMs" | "bootId">, Runtime {
  /** Asks the leader. Its answer, even a late one, calls {@link HeldLease.renew}. */
  readonly hearsLeader: () => Promise<boolean>;
  /** Resolves to true if the witness supports a renewal. Must end when the signal aborts. */
  readonly askWitness: (witness: Witness, signal: AbortSignal) => Promise<boolean>;
  /** Called with the uptime of each renewal. */
  readonly onRenewal: (atMs: number) => void;
  /** Stops the tasks that {@link HeldLease.banOf} bans. */
  readonly enforce: () => void;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

/** The time from a renewal until a task with these names is killed; undefined if none is leased. */
function killTimeMs(data: readonly LeasedData[], names: readonly string[]): number | undefined {
  const times = data.filter(({ Name }) => names.some((name) => overlaps(name, Name)))
    .map(({ TakeOverMs }) => killAfterMs(TakeOverMs));
  return times.length > 0 ? Math.min(...times) : undefined;
}

/** This node's own lease. It has a timer only while it has terms. */
export class HeldLease {
  readonly #parts: Parts;
  #terms: LeaseTerms | undefined;
  #renewal: Renewal = { atMs: -Infinity, over: [] };
  #isRenewing = false;
  #wasOver = false;
  #endsWithAgent = false;
  #cancelTick: () => void = () => {};

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.signal.addEventListener("abort", () => this.#cancelTick(), { once: true });
  }

  get terms(): LeaseTerms | undefined {
    return this.#terms;
  }

  /** Resumes the lease of the previous agent process. Without a known renewal, it is over. */
  start(): void {
    const { storage, clock } = this.#parts;
    const text = storage.read("terms");
    if (text === undefined) return;
    this.#terms = decode(LeaseTerms, JSON.parse(text), "the lease");
    this.#cancelTick = clock.after(0, () => this.#tick());
    const renewal = storage.read("renewal");
    if (renewal) this.#renewal = this.#decodeRenewal(renewal);
  }

  /** A reboot ends the lease, because nothing tells for how long the machine was off. */
  #decodeRenewal(text: string): Renewal {
    const { uptimeMs, bootId } = this.#parts;
    const { at, over, ...stored } = decode(StoredRenewal, JSON.parse(text), "the renewal");
    if (!at) return { atMs: -Infinity, over };
    const isSameBoot = stored.bootId === bootId();
    return { atMs: isSameBoot && at.uptimeMs <= uptimeMs() ? at.uptimeMs : -Infinity, over };
  }

  /**
   * Replaces the terms; undefined gives the lease up.
   * @throws FleetError unavailable if the terms cannot be stored
   */
  hold(terms: LeaseTerms | undefined): void {
    const { storage, signal } = this.#parts;
    signal.throwIfAborted();
    this.#age();
    storage.write("terms", terms && JSON.stringify(terms));
    this.#terms = terms;
    this.#cancelTick();
    if (!terms) {
      this.#renewal = { atMs: -Infinity, over: [] };
      return storage.write("renewal", undefined);
    }
    // The leader counts from the confirmation, which comes later.
    this.#keep({ atMs: this.#parts.uptimeMs(), over: this.#renewal.over });
    this.#tick();
  }

  /**
   * Leaves no renewal to the next agent, which then needs the leader before it starts a task. So a
   * copy may take over as soon as a shutdown has ended, even if the machine stays on after all.
   */
  endWithAgent(): void {
    this.#endsWithAgent = true;
    this.#storeRenewal(undefined);
  }

  /** Returns why these terms could not be renewed after a loss of the managers, if so. */
  async problemOf(terms: LeaseTerms): Promise<string | undefined> {
    const answers = await Promise.allSettled(this.#ask(terms));
    const failures = answers.filter((answer) => answer.status === "rejected");
    const isEnough = answers.length - failures.length >= witnessesToRenew(answers.length);
    return isEnough ? undefined : messageOf(failures[0]!.reason);
  }

  renew(by: "leader" | "witnesses", askedMs: number): void {
    if (!this.#terms || this.#parts.signal.aborted) return;
    // Tasks that have outlived the lease must stop first: there may have been a failover.
    this.#age();
    this.#keep(
      renewed(this.#renewal, this.#terms.data, { by, askedMs, nowMs: this.#parts.uptimeMs() }),
    );
  }

  banOf(names: readonly string[]): Ban | undefined {
    if (!this.#terms) return undefined;
    const nowMs = this.#parts.uptimeMs();
    const { over, atMs } = aged(this.#renewal, this.#terms.data, nowMs);
    const ended = new Set(over);
    const afterMs = killTimeMs(this.#terms.data.filter(({ Name }) => ended.has(Name)), names);
    if (afterMs === undefined) return undefined;
    return { graceMs: Math.max(0, afterMs - (nowMs - atMs)), reason: CUT_OFF };
  }

  /** When a container with these volumes and folders must be dead; undefined without a lease. */
  deadlineOf(names: readonly string[]): Omit<Deadline, "containerId"> | undefined {
    const afterRenewalMs = killTimeMs(this.#terms?.data ?? [], names);
    if (afterRenewalMs === undefined) return undefined;
    return { atMs: Math.max(0, this.#renewal.atMs + afterRenewalMs), afterRenewalMs };
  }

  #keep(renewal: Renewal): void {
    const { clock, uptimeMs, bootId } = this.#parts;
    const { atMs, over } = this.#renewal = renewal;
    const at = { uptimeMs: atMs, wallMs: clock.now() - (uptimeMs() - atMs) };
    if (!this.#endsWithAgent) this.#storeRenewal(JSON.stringify({ at, bootId: bootId(), over }));
    this.#parts.onRenewal(atMs);
  }

  #storeRenewal(text: string | undefined): void {
    try {
      this.#parts.storage.write("renewal", text);
    } catch (error) {
      // The next agent process then finds an older renewal.
      this.#parts.logger.log("debug", "a renewal was not stored", { error: messageOf(error) });
    }
  }

  #age(): void {
    if (!this.#terms) return;
    const { over } = this.#renewal = aged(this.#renewal, this.#terms.data, this.#parts.uptimeMs());
    if (over.length > 0 && !this.#wasOver) {
      const message = "no leader has renewed the lease: stopping the tasks that use this data";
      this.#parts.logger.log("warn", message, { data: over.join(", ") });
    }
    this.#wasOver = over.length > 0;
    if (this.#wasOver) this.#parts.enforce();
  }

  #tick(): void {
    const terms = this.#terms!;
    this.#cancelTick = this.#parts.clock.after(TICK_MS, () => this.#tick());
    this.#age();
    const isDue = this.#wasOver ||
      this.#parts.uptimeMs() - this.#renewal.atMs >= renewEveryMs(terms.data);
    if (!isDue || this.#isRenewing) return;
    this.#isRenewing = true;
    void this.#tryRenewal(terms).finally(() => this.#isRenewing = false);
  }

  async #tryRenewal(terms: LeaseTerms): Promise<void> {
    if (await this.#parts.hearsLeader() || this.#renewal.over.length === terms.data.length) return;
    const askedMs = this.#parts.uptimeMs();
    let missing = witnessesToRenew(terms.witnesses.length);
    // A lost manager is often a witness too, so the renewal does not wait for all answers.
    await Promise.allSettled(
      this.#ask(terms).map(async (isSupported) => {
        if (!await isSupported || --missing !== 0 || this.#terms !== terms) return;
        this.renew("witnesses", askedMs);
      }),
    );
  }

  #ask({ witnesses }: LeaseTerms): Promise<boolean>[] {
    const { askWitness, clock, signal } = this.#parts;
    return witnesses.map(async (witness) => {
      const limit = new AbortController();
      const end = () => limit.abort(new FleetError("timeout", "no answer"));
      const cancel = clock.after(WITNESS_TIMEOUT_MS, end);
      signal.addEventListener("abort", end, { once: true });
      try {
        signal.throwIfAborted();
        return await askWitness(witness, limit.signal);
      } finally {
        cancel();
        signal.removeEventListener("abort", end);
      }
    });
  }
}
