/**
 * Takes an alias from a container once the engine may no longer answer for it, as when its service
 * gets a second replica. The engine can only do that by connecting the container again.
 */
import { Rest } from "../../base/clock.ts";
import type { Logger } from "../../base/log.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import type { Task } from "../../model/tasks/task.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import { realClock } from "../host/real_clock.ts";
import { connect, disconnect, joinsNetwork } from "./connections.ts";
import { aliasesOf, containerNetworks, type OverlayNetworks } from "./container_networks.ts";
import { type EngineApi, engineFind } from "./engine.ts";
import type { Inspection } from "./inspection.ts";

const RETRY_MS = 5_000;
const TIMEOUT_MS = 30_000;

interface Parts {
  readonly engine: EngineApi;
  readonly logger: Logger;
  readonly overlays: OverlayNetworks;
  /** The node's tasks, with their newest status. */
  readonly tasks: () => readonly Task[];
}

/** The names that a container must not have, by network. */
type Refused = Record<string, readonly string[]>;

export class Aliases {
  readonly #parts: Parts;
  readonly #rest = new Rest();
  /** For each task of the node: its container, and the names that it was last checked for. */
  readonly #checked = new Map<string, { id: string; refused: string; done: Promise<void> }>();
  #isDue = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Call this when the names on the node's networks may have changed. */
  look(): void {
    this.#isDue = true;
    this.#rest.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#isDue = false;
      const tasks = this.#parts.tasks();
      const ids = new Set(tasks.map(({ ID }) => ID));
      for (const id of this.#checked.keys()) if (!ids.has(id)) this.#checked.delete(id);
      let restMs = Infinity;
      for (const task of tasks) {
        await this.#check(task)?.catch((error: unknown) => {
          this.#parts.logger.faults?.note("container-network", error);
          restMs = RETRY_MS;
        });
      }
      if (!this.#isDue) await this.#rest.take(realClock, restMs, signal);
    }
  }

  /** Resolves when no alias can mislead a task that is about to start, and its own mislead nobody. */
  async beforeStart(task: Task, containerId: string): Promise<void> {
    const networks = new Set(task.Spec.Networks?.map(({ Target }) => Target));
    if (networks.size === 0) return;
    await this.#check(task, containerId);
    for (const other of this.#parts.tasks()) {
      if (other.Spec.Networks?.some(({ Target }) => networks.has(Target))) await this.#check(other);
    }
  }

  /** Resolves when the change of the task's aliases that has begun is over. */
  async settled(taskId: string): Promise<void> {
    await Promise.allSettled([this.#checked.get(taskId)?.done]);
  }

  #check(task: Task, startingId?: string): Promise<void> | undefined {
    if (!followsCompose(task.ServiceAnnotations?.Labels) || joinsNetwork(task)) return;
    const last = this.#checked.get(task.ID);
    const hasStarted = ["starting", "running"].includes(task.Status.State) &&
      compareStates(task.DesiredState, "shutdown") < 0;
    const id = startingId ?? (hasStarted && (last?.id ?? task.Status.ContainerStatus?.ContainerID));
    if (!id) return;
    const names = this.#refused(task);
    const refused = JSON.stringify(names);
    if (last?.id === id && last.refused === refused) return last.done;
    const done = Promise.allSettled([last?.done]).then(() => this.#drop(task, id, names));
    const check = { id, refused, done };
    this.#checked.set(task.ID, check);
    done.catch(() => check.refused = "");
    return done;
  }

  #refused(task: Task): Refused {
    return Object.fromEntries((task.NetworksAttachments ?? []).flatMap((on) => {
      const names = aliasesOf(task, on).filter((name) =>
        this.#parts.overlays.engineMayAnswer?.(task.ID, on.NetworkID, name) === false
      );
      return names.length > 0 ? [[on.Name, names]] : [];
    }));
  }

  async #drop(task: Task, id: string, refused: Refused): Promise<void> {
    if (Object.keys(refused).length === 0) return;
    const { engine, overlays } = this.#parts;
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const found = await engineFind<Inspection>(engine, `/containers/${id}/json`, signal);
    for (const [network, names] of found ? Object.entries(refused) : []) {
      // It is absent if an earlier try has ended between the two calls.
      const now = found!.NetworkSettings.Networks?.[network];
      // Old engines add the host name by themselves.
      const isWrong = (name: string): boolean =>
        names.includes(name) && name !== task.Spec.ContainerSpec?.Hostname;
      if (now && !now.Aliases?.some(isWrong)) continue;
      const { endpoints } = await containerNetworks(task, overlays, signal);
      const endpoint = endpoints.find((one) => one.network === network)!;
      if (now) await disconnect(engine, id, endpoint);
      await connect(engine, id, [endpoint]);
    }
  }
}
