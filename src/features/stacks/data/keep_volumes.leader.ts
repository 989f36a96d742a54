/**
 * The leader's loop that finds the loose volumes which no deployment has named: those of an app that
 * Git has deployed without naming them, and those of an image that the manager could not read.
 */
import { Rest, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { textOf } from "@/src/base/http/answer.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { looseVolumes, MAX_INSPECTION_BYTES, tasksToKeepVolumesOf } from "./core/loose_volumes.ts";

const CHECK_MS = 60_000;
const TIMEOUT_MS = 10_000;

type Parts = Pick<Leader, "store" | "clock" | "logger" | "perform" | "askTask">;

export async function keepLooseVolumes(leader: Parts, signal: AbortSignal): Promise<void> {
  const { clock } = leader;
  const rest = new Rest();
  const check = new LooseVolumeCheck(leader, signal);
  while (!signal.aborted) {
    await check.run();
    await rest.take(clock, untilBeat(clock, CHECK_MS), signal);
  }
}

export class LooseVolumeCheck {
  readonly #leader: Parts;
  readonly #signal: AbortSignal;
  /** By a service's id, the image for which its containers were examined. Removed with the service. */
  readonly #examined = new Map<string, string | undefined>();

  constructor(leader: Parts, signal: AbortSignal) {
    this.#leader = leader;
    this.#signal = signal;
  }

  /** Never fails. A service that is busy, or whose node does not answer, waits for the next run. */
  async run(): Promise<void> {
    const { store, logger } = this.#leader;
    for (const id of this.#examined.keys()) {
      if (!store.get("service", id)) this.#examined.delete(id);
    }
    for (const service of [...store.all("service")]) {
      if (this.#signal.aborted) return;
      const image = service.Spec.TaskTemplate?.ContainerSpec?.Image;
      if (this.#examined.get(service.ID) === image) continue;
      const tasks = tasksToKeepVolumesOf(store, service);
      if (tasks.length === 0) continue;
      try {
        if (await this.#keep(service, tasks)) this.#examined.set(service.ID, image);
      } catch (error) {
        const facts = { service: service.Spec.Name, error: messageOf(error) };
        logger.log("debug", "the anonymous volumes of a service are not kept yet", facts);
      }
    }
  }

  /** Returns whether the service's spec has all anonymous volumes of the tasks' containers now. */
  async #keep({ ID: id }: Service, tasks: readonly Task[]): Promise<boolean> {
    const volumes: Record<string, string> = {};
    for (const task of tasks) {
      const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(TIMEOUT_MS)]);
      const answer = await this.#leader.askTask(task.ID, "json", signal);
      const text = await textOf(answer, MAX_INSPECTION_BYTES);
      if (answer.status !== 200) return false;
      Object.assign(volumes, looseVolumes(task, JSON.parse(text)));
    }
    if (Object.keys(volumes).length === 0) return true;
    const taskIds = tasks.map(({ ID }) => ID);
    return await this.#leader.perform("stack.keep-volumes", { id, taskIds, volumes });
  }
}
