import { abortable } from "../../base/abortable.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { factsOf, FleetError, kindOf } from "../../base/errors.ts";
import type { RpcCaller, RpcDialer } from "../../model/calls/rpc.ts";
import { unknownOutcome } from "./unknown_outcome.ts";

/** How long a call waits for a leader; an election usually takes less. */
const LEADER_WAIT_MS = 3_000;
const LEADER_POLL_MS = 50;
/** The pause before a call is sent again that a former leader has refused. */
const RETRY_MS = 250;

const LEADER_GONE = "the leader was replaced or lost while the change was on its way";
const LEADER_SILENT = "the leader did not answer in time";

/** The refusal of a write that has changed nothing, because this manager does not lead. */
export function notLeader(sentence: string = "this manager does not lead"): FleetError {
  return new FleetError("unavailable", sentence, { facts: { isNotLeader: true } });
}

export interface LeaderCallsOptions {
  readonly dialer: RpcDialer;
  readonly clock: Clock;
  /**
   * Returns the leader's id and address, `"here"` if this manager leads, or undefined if no leader
   * is known.
   */
  readonly leader: () => { readonly nodeId: string; readonly addr: string } | "here" | undefined;
  /** Builds the "no leader" error message, which lists the unreachable managers. */
  readonly noLeader: () => string;
}

interface Connection {
  readonly nodeId: string;
  readonly caller: RpcCaller;
  /** Whether the connection was closed because `nodeId` no longer leads. */
  lost: boolean;
}

/** Passes calls from a follower to the leader, over one connection that stays open. */
export class LeaderCalls {
  readonly #options: LeaderCallsOptions;
  #connection: Connection | undefined;
  #dialling: { readonly nodeId: string; readonly connected: Promise<Connection> } | undefined;
  #cancelWait: () => void = () => {};

  constructor(options: LeaderCallsOptions) {
    this.#options = options;
  }

  /**
   * Waits for a leader and calls it, or runs `here` if this manager is the leader.
   * @throws FleetError from the leader's answer; unavailable when no leader can be reached, or when
   * it is unknown whether the leader has made the change
   */
  async call<T>(
    route: string,
    body: unknown,
    here: () => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T | unknown> {
    for (let leftMs = LEADER_WAIT_MS;; leftMs -= RETRY_MS) {
      try {
        return await this.#callOnce(route, body, here, signal);
      } catch (error) {
        // A leader steps down without telling its followers.
        if (leftMs <= 0 || !factsOf(error)?.isNotLeader) throw error;
      }
      await sleep(this.#options.clock, RETRY_MS, signal);
    }
  }

  async #callOnce(
    route: string,
    body: unknown,
    here: () => Promise<unknown>,
    signal: AbortSignal | undefined,
  ): Promise<unknown> {
    const leader = await this.#awaitLeader(signal);
    if (leader === "here") return await here();
    const connection = await this.#connect(leader, signal);
    try {
      return await connection.caller.call(route, body, signal ? { signal } : {});
    } catch (error) {
      if (connection.lost || error === connection.caller.closed.reason) {
        throw unknownOutcome(LEADER_GONE, { cause: error });
      }
      // If `signal` is aborted, the caller's own time limit has expired. Otherwise the leader
      // failed to respond in time.
      if (kindOf(error) === "timeout" && !signal?.aborted) {
        throw unknownOutcome(LEADER_SILENT, { cause: error });
      }
      throw error;
    }
  }

  /**
   * Called when the leader changes or becomes unknown. Fails the calls that are still waiting for
   * the old leader. These calls would not fail by themselves, because a hung leader keeps its
   * connections open. If there is a new leader, they fail at once. Otherwise they fail after the
   * time that an election may take.
   */
  leaderChanged(): void {
    this.#cancelWait();
    const connection = this.#connection;
    if (!connection) return;
    const { clock, leader } = this.#options;
    const found = leader();
    if (found !== "here" && found?.nodeId === connection.nodeId) return;
    if (found) this.#lose(connection);
    else this.#cancelWait = clock.after(LEADER_WAIT_MS, () => this.#lose(connection));
  }

  #lose(connection: Connection): void {
    if (this.#connection === connection) this.#connection = undefined;
    connection.lost = true;
    connection.caller.close();
  }

  close(): void {
    this.#cancelWait();
    this.#dialling = undefined;
    this.#connection?.caller.close();
    this.#connection = undefined;
  }

  /**
   * Returns the connection to the leader, opening it if needed. Concurrent callers share one
   * connection, because a node accepts only a few connections.
   */
  async #connect(
    leader: { nodeId: string; addr: string },
    signal: AbortSignal | undefined,
  ): Promise<Connection> {
    const kept = this.#connection;
    if (kept?.nodeId === leader.nodeId && !kept.caller.closed.aborted) return kept;
    if (this.#dialling?.nodeId !== leader.nodeId) this.#dial(leader);
    return await abortable(this.#dialling!.connected, signal);
  }

  #dial({ nodeId, addr }: { nodeId: string; addr: string }): void {
    if (this.#connection) this.#lose(this.#connection);
    const connected = this.#options.dialer.connect(addr, { expectNodeId: nodeId })
      .then((caller): Connection => {
        const connection = { nodeId, caller, lost: false };
        if (this.#dialling === dialling) this.#connection = connection;
        // While the connection was being opened, the leader changed or `close` was called.
        else this.#lose(connection);
        return connection;
      }).finally(() => {
        if (this.#dialling === dialling) this.#dialling = undefined;
      });
    // Prevent an unhandled rejection: all callers may have given up by now.
    connected.catch(() => {});
    const dialling = { nodeId, connected };
    this.#dialling = dialling;
  }

  async #awaitLeader(signal?: AbortSignal): Promise<{ nodeId: string; addr: string } | "here"> {
    const { clock, leader, noLeader } = this.#options;
    const deadline = clock.monotonic() + LEADER_WAIT_MS;
    for (;;) {
      const found = leader();
      if (found) return found;
      if (clock.monotonic() >= deadline) throw new FleetError("unavailable", noLeader());
      await new Promise<void>((resolve) => clock.after(LEADER_POLL_MS, resolve));
      signal?.throwIfAborted();
    }
  }
}
