/**
 * Freezes containers while the last changes of their data are copied. The engine pauses only those
 * that `unseen_freeze.ts` cannot reach, because its pause marks a container as unhealthy. The list
 * of frozen containers is on disk, so that the next agent can unfreeze them if this one is killed.
 */
import type { Logger } from "@/src/base/log.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { Semaphore } from "@/src/base/semaphore.ts";
import { replaceFile } from "@/src/adapters/host/replace_file.ts";
import type { EngineVolumes } from "../../inventory/adapters/engine_volumes.ts";
import type { Inspection } from "@/src/adapters/docker/inspection.ts";
import { FileLease } from "./file_lease.ts";
import { findRuncContainer } from "./runc_container.ts";
import { thawBriefly, thawProcesses } from "./thaw.ts";
import { type FreezeTarget, whileFrozenUnseen } from "./unseen_freeze.ts";
import { noteFreeze } from "@/src/adapters/docker/freeze_times.ts";

const CALL_TIMEOUT_MS = 10_000;
/**
 * Timeout for one unpause request. If a request takes longer, the engine may be stuck waiting for a
 * frozen program in the container (see {@link thawBriefly}).
 */
const UNPAUSE_TIMEOUT_MS = 2_000;
const RETRY_MS = 1_000;
const CLOSE_TIMEOUT_MS = 3_000;

export class FrozenContainers {
  readonly #volumes: EngineVolumes;
  readonly #path: string;
  readonly #logger: Logger;
  /** The containers that fleet may have frozen. The file at `#path` has the same list. */
  readonly #frozen = new Set<string>();
  /** The containers of each call of `during` that runs or waits. */
  readonly #calls = new Map<Promise<unknown>, readonly string[]>();
  readonly #saving = new Semaphore(1);
  readonly #closing = new AbortController();

  constructor(volumes: EngineVolumes, path: string, logger: Logger) {
    this.#volumes = volumes;
    this.#path = path;
    this.#logger = logger;
  }

  /** Unfreezes the containers that an earlier agent left frozen. */
  async thawLeftFrozen(): Promise<void> {
    let ids: string[] = [];
    try {
      ids = JSON.parse(await Deno.readTextFile(this.#path)) as string[];
    } catch {
      return;
    }
    for (const id of ids) this.#frozen.add(id);
    const thaw = () => this.#thaw(ids, { isStirred: true }).then(() => this.#save());
    void this.#inTurn(ids, thaw);
  }

  /**
   * Runs `work` while these containers are frozen. Calls with a common container take turns;
   * otherwise one call could unfreeze it while another still needs it frozen. A container that a
   * person has paused stays paused. The signal of `work` aborts if the freeze ends early.
   * @param prepare runs in this call's turn, before the freeze
   * @throws if a container cannot be frozen; `work` then does not run, because it would see files
   * that change
   * @throws FleetError unavailable if the freeze has ended early
   */
  during<T>(
    ids: readonly string[],
    work: (signal: AbortSignal) => Promise<T>,
    prepare?: () => Promise<void>,
  ): Promise<T> {
    return this.#inTurn(ids, async () => {
      await prepare?.();
      return await this.#during([...new Set(ids)], work);
    });
  }

  #inTurn<T>(ids: readonly string[], work: () => Promise<T>): Promise<T> {
    const overlappingCalls = [...this.#calls]
      .filter(([, otherIds]) => otherIds.some((id) => ids.includes(id)))
      .map(([otherCall]) => otherCall);
    const call = Promise.allSettled(overlappingCalls).then(work);
    this.#calls.set(call, ids);
    return call.finally(() => this.#calls.delete(call));
  }

  async #during<T>(ids: readonly string[], work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    const found = await Promise.all(ids.map((id) => this.#volumes.inspect(id, signal)));
    const targets = found.flatMap((container) => (container && targetOf(container)) ?? []);
    const unreachable = ids.filter((id) => !targets.some((target) => target.id === id));
    const running = ids.filter((_, i) => found[i]?.State.Status !== "paused");
    // The list is stored before the freeze, in case this agent is killed during it.
    for (const id of running) this.#frozen.add(id);
    // The tasks must not report the engine's pause as a person's.
    using noted = new DisposableStack();
    for (const id of unreachable) if (running.includes(id)) noted.defer(noteFreeze(id));
    try {
      await this.#save();
      const frozenWork = () => whileFrozenUnseen(targets, work, this.#closing.signal);
      return await this.#whilePaused(unreachable, frozenWork);
    } finally {
      for (const id of ids) this.#frozen.delete(id);
      await this.#save();
    }
  }

  /** Runs `work` while the engine has paused the containers. */
  async #whilePaused<T>(ids: readonly string[], work: () => Promise<T>): Promise<T> {
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    const pauses = await Promise.allSettled(ids.map(async (id) => {
      // If a person has paused this container, it stays paused.
      const answer = await this.#volumes.freeze(id, "pause", signal);
      if (answer === "was-paused" && this.#frozen.delete(id)) await this.#save();
      if (answer !== "was-paused") this.#frozen.add(id);
    }));
    try {
      // Throw only after all pause requests have settled. Otherwise a pause could take effect after
      // `#thaw`, and leave the container frozen.
      for (const pause of pauses) {
        if (pause.status === "rejected") throw pause.reason;
      }
      return await work();
    } finally {
      await this.#thaw(ids.filter((id) => this.#frozen.has(id)));
    }
  }

  /** The ids of the paused containers that fleet has not frozen. */
  async pausedByPeople(signal: AbortSignal): Promise<string[]> {
    // A freeze can end or begin while the engine answers.
    const frozenBefore = new Set(this.#frozen);
    const paused = await this.#volumes.paused(signal);
    return paused.filter((id) => !frozenBefore.has(id) && !this.#frozen.has(id));
  }

  /**
   * Unfreezes all containers before the agent ends. If the engine does not answer in time, the next
   * agent unfreezes them.
   */
  async close(): Promise<void> {
    this.#closing.abort(new FleetError("unavailable", "the node's agent is stopping: try again"));
    const signal = AbortSignal.timeout(CLOSE_TIMEOUT_MS);
    await Promise.all(
      [...this.#frozen].map((id) => this.#volumes.freeze(id, "unpause", signal).catch(() => {})),
    );
  }

  /**
   * Unfreezes containers, retrying until the engine has unpaused all of them.
   *
   * Set `isStirred` if {@link thawBriefly} may already have run on these containers. That
   * function briefly thaws and refreezes the processes, to free an engine that waits for one of
   * them. It can leave them frozen without the engine's knowledge. With `isStirred`, the processes
   * are therefore also thawed through their cgroup, once the engine has unpaused them.
   */
  async #thaw(ids: readonly string[], { isStirred = false } = {}): Promise<void> {
    await Promise.all(ids.map((id) => this.#thawContainer(id, isStirred)));
  }

  async #thawContainer(id: string, isStirred: boolean): Promise<void> {
    let mayBeFrozen = isStirred;
    while (true) {
      try {
        await this.#volumes.freeze(id, "unpause", AbortSignal.timeout(UNPAUSE_TIMEOUT_MS));
        if (mayBeFrozen) await thawProcesses(id);
        this.#frozen.delete(id);
        return;
      } catch (error) {
        this.#logger.faults?.note("container-frozen", error);
        this.#logger.log("warn", "a container is still frozen; trying again", {
          container: id,
          error: messageOf(error),
        });
        mayBeFrozen = true;
        await thawBriefly(id);
      }
      await new Promise((resolve) => Deno.unrefTimer(setTimeout(resolve, RETRY_MS)));
    }
  }

  async #save(): Promise<void> {
    await this.#saving.run(async () =>
      await replaceFile(this.#path, JSON.stringify([...this.#frozen]))
    );
  }
}

/** Undefined if only the engine can freeze the container. */
function targetOf({ Id, Name = Id, State }: Inspection): FreezeTarget | undefined {
  const container = findRuncContainer(Id, State.Pid);
  if (!container || !FileLease.isSupported(container.stateFile)) return undefined;
  return { ...container, name: Name.replace(/^\//, ""), hasHealthCheck: !!State.Health };
}
