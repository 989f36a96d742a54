import { assert } from "../../base/assert.ts";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RaftNode } from "../../core/raft/node.ts";
import type { Ready } from "../../core/raft/ready.ts";
import type { ConfChange, ConfState, Entry, RaftId } from "../../core/raft/types.ts";
import { HeldCommits } from "./held_commits.ts";
import { RaftTicker } from "./raft_ticker.ts";
import { ReadBarriers } from "./read_barriers.ts";
import { unknownOutcome } from "./unknown_outcome.ts";
import type { Proposer } from "./writer.ts";
import { lostAcknowledgedEntries } from "./member_memory.ts";
import type { RaftRunnerOptions } from "./raft_ports.ts";
import { RaftSnapshots } from "./raft_snapshots.ts";

interface Pending {
  readonly term: number;
  readonly resolve: (index: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Maximum number of proposals in flight. */
const MAX_PENDING = 4_096;
/** Interval between retries of a write while the disk is full. */
const DISK_RETRY_MS = 1_000;
const LOG_FULL = { facts: { isLogFull: true } };

/**
 * Runs one raft node: feeds it ticks and messages, persists its log entries and hard state, sends
 * its messages and applies committed entries.
 *
 * Each round keeps the order that raft requires: entries and hard state reach the disk before any
 * message that confirms them is sent. The only exception is a leader's own messages, such as
 * appends. They confirm nothing, so they may be sent before the write.
 */
export class RaftRunner implements Proposer {
  readonly #options: RaftRunnerOptions;
  readonly #pending = new Map<number, Pending>();
  readonly #confChanges = new Set<Promise<number>>();
  readonly #reads: ReadBarriers;
  #applied: number;
  #scheduled = false;
  #hurried = false;
  #stopped = false;
  /** A Ready that could not be written because the disk is full. */
  #unwritten: Ready | undefined;
  #leader: RaftId | "" = "";
  #leading = false;
  readonly #ticker: RaftTicker;
  readonly #commits: HeldCommits;
  readonly #snapshots: RaftSnapshots;

  constructor(options: RaftRunnerOptions) {
    this.#options = options;
    this.#reads = new ReadBarriers(options.clock, `${options.id}/${options.run}`);
    this.#commits = new HeldCommits(
      options.clock,
      (messages) => options.transport.send(messages),
      options.expectsEntry,
    );
    this.#ticker = new RaftTicker({
      ...options,
      onTick: () => {
        // Most ticks of an idle member change nothing, so a round starts only if there is work.
        if (options.node.hasReady()) this.#schedule();
      },
    });
    this.#snapshots = new RaftSnapshots(options);
    this.#applied = options.log.snapshot()?.meta.index ?? 0;
  }

  get leader(): RaftId | "" {
    return this.#leader;
  }

  get leading(): boolean {
    return this.#leading;
  }

  get applied(): number {
    return this.#applied;
  }

  get node(): RaftNode {
    return this.#options.node;
  }

  start(): void {
    this.#ticker.plan();
    this.#schedule();
  }

  /**
   * Stops the loop. Waiting proposals are rejected with `unavailable`, but may still be committed.
   */
  stop(): void {
    this.#stopped = true;
    this.#ticker.stop();
    this.#commits.stop();
    this.#snapshots.stop();
    this.#failAll("this manager stopped while the change was on its way");
  }

  /** Passes a message from another member to the raft node. */
  step(message: Message): void {
    // Drop messages while the disk is full, because the responses would only pile up in memory.
    // This is safe: raft resends lost messages.
    if (this.#stopped || this.#unwritten) return;
    this.#ticker.catchUp();
    this.#options.node.step(message);
    // Reads gather until the event loop has read its sockets; everything else is urgent.
    if (message.type === "read-index") this.#schedule();
    else this.#hurry();
  }

  /**
   * Reports that the connection to `id` has closed. If `id` is the leader, an election may start
   * early.
   */
  peerClosed(id: RaftId): void {
    if (this.#stopped) return;
    this.#ticker.catchUp();
    if (id === this.#leader) this.#options.node.leaderLost();
    this.#schedule();
  }

  peerConnected(): void {
    if (this.#stopped) return;
    this.#ticker.catchUp();
    this.#options.node.reportConnected();
    this.#schedule();
  }

  unreachable(id: RaftId): void {
    if (this.#stopped) return;
    this.#ticker.catchUp();
    this.#options.node.reportUnreachable(id);
    this.#schedule();
  }

  snapshotSent(id: RaftId, ok: boolean): void {
    if (this.#stopped) return;
    this.#options.node.reportSnapshot(id, ok);
    this.#schedule();
  }

  campaign(): void {
    this.#ticker.catchUp();
    this.#options.node.campaign();
    this.#schedule();
  }

  transferLeadership(to: RaftId): void {
    this.#ticker.catchUp();
    this.#options.node.transferLeadership(to);
    this.#schedule();
  }

  propose(data: Uint8Array): Promise<number> {
    const proposed = this.#track(() => this.#options.node.propose(data));
    const { meter, clock } = this.#options;
    if (meter) {
      const started = clock.monotonic();
      proposed.then(
        () => meter.observe("raft_commit_seconds", (clock.monotonic() - started) / 1000),
        () => meter.add("raft_proposals_failed_total"),
      );
    }
    return proposed;
  }

  /**
   * Proposes one change of the membership; resolves once it is applied here.
   * @throws FleetError unavailable while another change is under way
   */
  proposeConfChange(change: ConfChange): Promise<number> {
    const applied = this.#track(() => this.#options.node.proposeConfChange(change))
      .finally(() => this.#confChanges.delete(applied));
    this.#confChanges.add(applied);
    return applied;
  }

  /**
   * Calls `change` once no change of the membership is under way; it must propose its own before
   * its first `await`. Each wait ends with one change, at the latest when this manager loses the lead.
   */
  async inTurn<T>(change: (conf: ConfState) => Promise<T>): Promise<T> {
    while (this.#confChanges.size > 0) await Promise.allSettled(this.#confChanges);
    return await change(this.#options.node.members());
  }

  #track(propose: () => { index: number; term: number }): Promise<number> {
    if (this.#stopped) return Promise.reject(lostLeadership());
    if (this.#unwritten) {
      return Promise.reject(
        new FleetError(
          "unavailable",
          "no space left for the log: free some space; the change was not made",
          LOG_FULL,
        ),
      );
    }
    if (this.#pending.size >= MAX_PENDING) {
      return Promise.reject(
        new FleetError("unavailable", "too many writes are on their way; try again"),
      );
    }
    this.#ticker.catchUp();
    return new Promise((resolve, reject) => {
      const { index, term } = propose();
      this.#pending.set(index, { term, resolve, reject });
      // A single manager commits without waiting for a message. Its long series of writes would
      // never let the event loop run.
      if (this.#options.node.members().voters.length === 1) return this.#schedule();
      this.#hurry();
    });
  }

  /**
   * Resolves once this member has applied all entries that were committed before the call. The
   * store can then be read linearizably.
   * @throws FleetError unavailable if no leader confirms its leadership with a majority within
   * `timeoutMs`, or if the entries do not reach this member in time
   */
  readBarrier(timeoutMs: number): Promise<void> {
    if (this.#stopped || this.#unwritten) return Promise.reject(lostLeadership());
    return this.#reads.wait(timeoutMs, (context) => {
      this.#ticker.catchUp();
      try {
        this.#options.node.readIndex(context);
      } finally {
        this.#schedule();
      }
    });
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped || this.#unwritten) return;
    this.#scheduled = true;
    this.#options.defer(() => {
      this.#scheduled = false;
      if (this.#stopped) return;
      this.#work();
    });
  }

  /**
   * Starts a round as soon as the current batch of messages is stepped. A write waits for three
   * rounds, and a turn of the event loop before each would take as long as the round itself.
   */
  #hurry(): void {
    if (this.#hurried) return;
    this.#hurried = true;
    void Promise.resolve().then(() => {
      this.#hurried = false;
      if (!this.#unwritten) this.#work();
    });
  }

  #work(): void {
    if (this.#stopped) return;
    try {
      while (!this.#stopped && (this.#unwritten || this.#options.node.hasReady())) {
        if (!this.#round()) return;
      }
      this.#ticker.plan();
    } catch (error) {
      this.stop();
      this.#options.events.onFailure(error);
    }
  }

  /**
   * Handles one `Ready`, the raft node's batch of pending work: writes it to disk, sends its
   * messages and applies its committed entries. Returns false if the disk is full, in which case
   * the same `Ready` must be tried again.
   */
  #round(): boolean {
    const { node, transport, machine } = this.#options;
    let ready = this.#unwritten;
    if (!ready) {
      ready = node.ready();
      if (ready.messagesEarly.length > 0) this.#commits.send(ready.messagesEarly);
    }
    if (!this.#persist(ready)) return false;
    if (ready.regressed) {
      const { expected, lastIndex } = ready.regressed;
      this.#options.events.onRegression(expected);
      throw lostAcknowledgedEntries(expected, lastIndex);
    }
    if (ready.snapshot) {
      machine.restore(ready.snapshot);
      this.#applied = ready.snapshot.meta.index;
      this.#options.events.onMembers(ready.snapshot.meta.conf);
    }
    if (ready.messages.length > 0) transport.send(ready.messages);
    this.#noteSoftState(ready);
    for (const entry of ready.committed) this.#apply(entry);
    for (const read of ready.readStates) {
      this.#reads.confirm(read.context, read.index, this.#applied);
    }
    node.advance();
    this.#reads.settle(this.#applied);
    this.#snapshots.maybeTake(this.#applied);
    return true;
  }

  /**
   * Writes a Ready to the disk. A full disk is not fatal: the transaction was rolled back as a
   * whole, so the same Ready is written again once there is room. Until then this member sends
   * nothing. If this member was the leader, the others elect a new one.
   */
  #persist(ready: Ready): boolean {
    const { entries, hardState, snapshot, mustSync } = ready;
    if (!snapshot && entries.length === 0 && !hardState) return true;
    try {
      const { meter, clock } = this.#options;
      const started = meter ? clock.monotonic() : 0;
      this.#options.log.append({ entries, hardState, snapshot, mustSync });
      if (mustSync !== false) {
        meter?.observe("raft_append_seconds", (clock.monotonic() - started) / 1000);
      }
    } catch (error) {
      if (kindOf(error) !== "unavailable") throw error;
      this.#options.logger.faults?.note("state-unstored", error);
      if (!this.#unwritten) {
        this.#options.logger.log("error", "the log cannot be written; trying again", {
          error: messageOf(error),
        });
      }
      this.#unwritten = ready;
      this.#ticker.enabled = false;
      // Fail the pending proposals, although they may still be committed: other members may already
      // have the entries, and this log will store them once there is room.
      this.#failAll("this manager's disk has no space left for the log: free some space", LOG_FULL);
      this.#options.clock.after(DISK_RETRY_MS, () => this.#work());
      return false;
    }
    if (this.#unwritten) this.#options.logger.log("info", "the log can be written again");
    this.#unwritten = undefined;
    this.#ticker.enabled = true;
    return true;
  }

  #noteSoftState(ready: Ready): void {
    if (!ready.softState) return;
    const { leader, role } = ready.softState;
    const leading = role === "leader";
    if (leader === this.#leader && leading === this.#leading) return;
    if (leader !== this.#leader) this.#options.meter?.add("raft_leader_changes_total");
    const wasLeading = this.#leading;
    this.#leader = leader;
    this.#leading = leading;
    if (wasLeading && !leading) {
      this.#failAll("this manager lost the lead while the change was on its way");
    }
    this.#options.logger.log("info", leading ? "this manager leads" : "leader changed", {
      leader: leader || "none",
    });
    this.#options.events.onLeadership(leader, leading);
  }

  #apply(entry: Entry): void {
    assert(entry.index === this.#applied + 1, `entry ${entry.index} after ${this.#applied}`);
    if (entry.type === "conf") {
      const conf = this.#options.node.applyConfChange(entry);
      this.#options.machine.apply(entry.index, new Uint8Array(0));
      this.#options.events.onMembers(conf);
    } else this.#options.machine.apply(entry.index, entry.data);
    this.#applied = entry.index;
    this.#snapshots.countEntry();
    const pending = this.#pending.get(entry.index);
    if (!pending) return;
    this.#pending.delete(entry.index);
    if (pending.term === entry.term) pending.resolve(entry.index);
    else pending.reject(lostLeadership());
  }

  #failAll(...why: Parameters<typeof unknownOutcome>): void {
    const error = unknownOutcome(...why);
    for (const pending of this.#pending.values()) pending.reject(error);
    this.#pending.clear();
    this.#reads.failAll(error);
  }
}

function lostLeadership(): FleetError {
  return unknownOutcome("this manager does not lead any more");
}
