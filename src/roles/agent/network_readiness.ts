import type { DesiredState } from "../../core/network/desired.ts";
import type { Operation, Plan } from "../../core/network/operations.ts";
import { portionOf, subjectsOf } from "../../core/network/portion.ts";
import type { Picture } from "../../core/network/picture.ts";
import type { NetworkHost } from "./network_host.ts";
import type { PassState } from "./network_waiters.ts";
import type { Runtime } from "../runtime.ts";

/** The groups of operations that run in this pass, and those that wait for a later one. */
export interface Portion {
  readonly now: Plan["groups"];
  readonly later: Plan["groups"];
  /** The networks that wait, by id. */
  readonly queued: ReadonlySet<string>;
}

export type Failures = Awaited<ReturnType<NetworkHost["execute"]>>;

/** Which networks are ready after the passes so far, and which ones must be tried again. */
export class NetworkReadiness {
  readonly #runtime: Runtime;
  #ready = new Map<string, { readonly gateway: string }>();
  #usable: DesiredState["networks"] = [];
  #problems = new Map<string, string>();
  /** Networks whose problem will last until an administrator solves it. */
  #lasting: ReadonlySet<string> = new Set();
  /** Networks deferred to a later pass, because each pass creates only a few networks. */
  #queued: ReadonlySet<string> = new Set();
  /**
   * The ids to retry, in order. Each id names either a network that could not be set up, or an
   * engine network that could not be removed.
   */
  #failed: ReadonlySet<string> = new Set();
  /** When a pass last completed, in monotonic milliseconds. */
  #movedMs = -Infinity;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** The networks that the last pass has set up. */
  get usable(): DesiredState["networks"] {
    return this.#usable;
  }

  get state(): Pick<PassState, "ready" | "problems" | "lasting" | "queued" | "movedMs"> {
    return {
      ready: this.#ready,
      problems: this.#problems,
      lasting: this.#lasting,
      queued: this.#queued,
      movedMs: this.#movedMs,
    };
  }

  /**
   * Stops treating a network as ready if the managers no longer want it here, or if its subnet
   * or this node's address on it has changed.
   */
  dropUnwanted({ networks }: Picture): void {
    for (const { id, gateway, subnet } of this.#usable) {
      const wanted = networks.get(id);
      if (gateway !== wanted?.gateway || subnet !== wanted.subnet) this.#ready.delete(id);
    }
  }

  /** @param isLast whether no later pass comes, because the node leaves the cluster */
  portionOf({ groups }: Plan, isLast: boolean): Portion {
    if (isLast) return { now: groups, later: [], queued: new Set() };
    const { now, later } = portionOf(groups, this.#failed);
    return { now, later, queued: new Set(later.flatMap(({ network }) => network ?? [])) };
  }

  /** Whether the portion defers work that was not tried yet. Failed work waits for the backoff. */
  hasUntriedWork({ later }: Portion): boolean {
    return later.flatMap(subjectsOf).some((subject) => !this.#failed.has(subject));
  }

  /** Whether the operation removes an unwanted network that an earlier pass could not remove. */
  isStuckLeftover(operation: Operation): boolean {
    return operation.op === "remove-engine-network" && operation.network === undefined &&
      this.#failed.has(operation.engineId);
  }

  /**
   * Notes what the next passes must try again.
   * @param problems gets the last problem of each network that waits for its retry
   */
  planRetries(
    { now, later, queued }: Portion,
    failures: Failures,
    problems: Map<string, string>,
  ): void {
    const failed = this.#failed;
    const unremoved = new Set(
      failures.flatMap(({ operation }) =>
        operation.op === "remove-engine-network" ? [operation.engineId] : []
      ),
    );
    this.#failed = new Set([
      ...later.flatMap(subjectsOf).filter((subject) => failed.has(subject)),
      ...now.flatMap(subjectsOf).filter((id) => problems.has(id) || unremoved.has(id)),
    ]);
    for (const id of queued) {
      const problem = failed.has(id) ? this.#problems.get(id) : undefined;
      if (problem !== undefined) problems.set(id, problem);
    }
  }

  /** Takes the results of a pass, and logs its new problems. */
  noteResults(
    made: DesiredState["networks"],
    { queued }: Portion,
    problems: Map<string, string>,
    lasting: ReadonlySet<string>,
  ): void {
    for (const [id, problem] of problems) {
      if (this.#problems.get(id) === problem) continue;
      this.#runtime.logger.log("error", problem, { network: id });
    }
    this.#problems = problems;
    this.#lasting = lasting;
    this.#queued = new Set([...queued].filter((id) => !problems.has(id)));
    this.#movedMs = this.#runtime.clock.monotonic();
    this.#usable = made.filter(({ id }) => !problems.has(id));
    this.#ready = new Map(this.#usable.map(({ id, gateway }) => [id, { gateway }]));
  }
}
