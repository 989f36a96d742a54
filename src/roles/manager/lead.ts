import { messageOf } from "../../base/errors.ts";
import { Group } from "../../base/group.ts";
import type { LeaderWork } from "./leader_work.ts";
import type { Runtime } from "../runtime.ts";

/** Pause before the leader's work starts again after a failure. */
const LEADER_WORK_RETRY_MS = 1_000;

export interface LeadOptions extends Runtime {
  /** Whether this manager still leads. */
  readonly leading: () => boolean;
  /** Starts the leader's work. If any loop in the group fails, all loops are stopped. */
  readonly start: (group: Group) => LeaderWork;
  /** Transfers leadership to another manager, if one is reachable. */
  readonly handOver: () => void;
}

/** Runs the leader's work while this manager leads. */
export class Lead {
  readonly #options: LeadOptions;
  #group: Group | undefined;
  #work: LeaderWork | undefined;
  #cancelRetry = () => {};

  constructor(options: LeadOptions) {
    this.#options = options;
  }

  get work(): LeaderWork | undefined {
    return this.#work;
  }

  /**
   * Starts the leader's work, unless it is already running or this manager is no longer the leader.
   */
  begin(): void {
    if (this.#group || !this.#options.leading()) return;
    const group = new Group();
    this.#group = group;
    this.#work = this.#options.start(group);
    group.wait().catch((error: unknown) => this.#failed(group, error));
  }

  async end(): Promise<void> {
    // Cancel any pending retry. Otherwise, if this manager soon became leader again, the retry
    // could start the leader's work before the store has caught up with the log.
    this.#cancelRetry();
    const group = this.#group;
    this.#group = undefined;
    this.#work = undefined;
    await group?.stop();
  }

  /**
   * After the leader's work has failed, tries to transfer leadership. If no other manager takes
   * over, the work restarts here.
   */
  #failed(group: Group, error: unknown): void {
    if (this.#group !== group) return;
    const { clock, logger, handOver } = this.#options;
    logger.faults?.note("leader-fails");
    logger.log("error", "the leader's work failed; handing over", { error: messageOf(error) });
    this.#group = undefined;
    this.#work = undefined;
    this.#cancelRetry = clock.after(LEADER_WORK_RETRY_MS, () => this.begin());
    handOver();
  }
}
