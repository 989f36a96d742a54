import { abortable } from "../../base/abortable.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import { isTemporaryOrCanceled } from "../../base/retry.ts";
import type { Member, Membership } from "./membership.ts";

/** A manager's view of the consensus group: the answer of {@link MEMBERS_ROUTE}. */
export interface GroupView {
  /** Index of the last entry that this view includes. */
  readonly index: number;
  /**
   * True if this view comes from the leader. Only the leader gets messages from all other members.
   */
  readonly leading: boolean;
  readonly members: readonly Member[];
  /**
   * Ids of nodes whose agent has no session, but which are not down yet. Only the leader has this
   * information.
   */
  readonly silentNodes: readonly string[];
}

export const MEMBERS_ROUTE = "raft.members";
/** Time limit for getting the leader's view, including the wait for a new leader. */
const WAIT_MS = 2_000;
const RETRY_MS = 50;

export interface GroupAskerOptions {
  readonly clock: Clock;
  readonly membership: Membership;
  readonly own: () => GroupView;
  readonly askLeader: (signal: AbortSignal) => Promise<unknown>;
}

/**
 * Fetches the leader's view of the consensus group, to learn which members are reachable. A
 * follower cannot determine this by itself. It only sees which of its connections are open, and a
 * connection to a vanished machine stays open for a while. The leader is asked only on demand, and
 * concurrent callers share one request.
 */
export class GroupAsker {
  readonly #options: GroupAskerOptions;
  #asking: Promise<GroupView> | undefined;

  constructor(options: GroupAskerOptions) {
    this.#options = options;
  }

  /** The leader's view, or this manager's own view if no leader answers. Never rejects. */
  view(): Promise<GroupView> {
    return this.#asking ??= this.#ask().finally(() => this.#asking = undefined);
  }

  async #ask(): Promise<GroupView> {
    const { clock, membership, own } = this.#options;
    const deadline = clock.monotonic() + WAIT_MS;
    for (;;) {
      const here = own();
      const leftMs = deadline - clock.monotonic();
      if (here.leading || membership.leaderless || leftMs <= 0) return here;
      try {
        const said = await this.#askLeader(leftMs);
        if (said.leading) return said;
      } catch (error) {
        // After a temporary failure, a new leader may answer the request.
        if (!isTemporaryOrCanceled(error)) return own();
      }
      await sleep(clock, RETRY_MS);
    }
  }

  async #askLeader(timeoutMs: number): Promise<GroupView> {
    const controller = new AbortController();
    const cancel = this.#options.clock.after(timeoutMs, () => {
      controller.abort(new FleetError("timeout", `no answer of the leader in ${timeoutMs} ms`));
    });
    try {
      return await abortable(
        this.#options.askLeader(controller.signal),
        controller.signal,
      ) as GroupView;
    } finally {
      cancel();
    }
  }
}
