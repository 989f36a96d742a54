import { pause } from "../../base/abortable.ts";
import {
  type Controller,
  type Exit,
  type TaskFacts,
  TemporaryError,
} from "../../core/task/controller.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { ATTACHMENT_LABEL } from "../../model/networks/network.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { ContainerParts } from "./container_parts.ts";
import { engineFind, engineGet, filtersQuery } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import { connect } from "./connections.ts";
import type { Inspection } from "./inspection.ts";

/** How often to check that the container still exists. */
const LOOK_EVERY_MS = 1_000;
/** How long a new attachment waits for the engine to create its container. */
const CREATION_MS = 10_000;

/**
 * Runs the task that puts a user's own container on an overlay network. The task runs as long as
 * the container exists. A stopped container keeps its task, because it may start again with the
 * same address. The container belongs to the user, and only `fleet network share` changes it.
 */
export class AttachmentController implements Controller {
  readonly #task: Task;
  readonly #parts: Pick<ContainerParts, "engine" | "networks">;
  #seen = false;
  /** When the wait for the container began, in monotonic milliseconds. */
  #sinceMs: number | undefined;

  constructor(task: Task, parts: Pick<ContainerParts, "engine" | "networks">) {
    this.#task = task;
    this.#parts = parts;
  }

  async prepare(signal: AbortSignal): Promise<void> {
    if (!this.#task.Spec.NetworkAttachmentSpec?.Connect) {
      await this.#parts.networks(this.#task, signal);
      return;
    }
    // Only this task knows the container's settings, so it must not end with a failure.
    await this.#connect(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw new TemporaryError(messageOf(error));
    });
  }

  /** Connects a container whose local network the cluster's network has replaced. */
  async #connect(signal: AbortSignal): Promise<void> {
    const { engine, networks } = this.#parts;
    const { ContainerID, Connect } = this.#task.Spec.NetworkAttachmentSpec!;
    const { Links, DriverOpts, GwPriority, Address6 } = Connect!;
    const [endpoint] = (await networks(this.#task, signal)).endpoints;
    const found = await engineFind<Inspection>(engine, `/containers/${ContainerID}/json`, signal);
    if (!endpoint || !found || found.NetworkSettings.Networks?.[endpoint.network]) return;
    await connect(engine, ContainerID!, [{
      ...endpoint,
      aliases: this.#task.NetworksAttachments?.[0]?.Aliases ?? [],
      links: Links,
      driverOptions: DriverOpts,
      ...(Address6 && { ipam: { IPv6Address: Address6 } }),
      ...(GwPriority !== 0 && { settings: { GwPriority } }),
    }]);
  }

  async start(): Promise<void> {}

  async wait(signal: AbortSignal): Promise<Exit> {
    this.#sinceMs ??= performance.now();
    for (;;) {
      signal.throwIfAborted();
      if (await this.#exists(signal)) this.#seen = true;
      else if (this.#seen || performance.now() - this.#sinceMs > CREATION_MS) return { code: 0 };
      await pause(LOOK_EVERY_MS, signal);
    }
  }

  async shutdown(): Promise<void> {}

  async remove(): Promise<void> {}

  facts(): Promise<TaskFacts> {
    return Promise.resolve({});
  }

  async #exists(signal: AbortSignal): Promise<boolean> {
    const { engine } = this.#parts;
    const id = this.#task.Spec.NetworkAttachmentSpec?.ContainerID;
    const filter = id ? { id: [id] } : { label: [`${ATTACHMENT_LABEL}${this.#task.ID}`] };
    try {
      const path = `/containers/json?all=true&${filtersQuery(filter)}`;
      return (await engineGet<unknown[]>(engine, path, signal)).length > 0;
    } catch (error) {
      signal.throwIfAborted();
      // An engine error does not mean that the container is gone, so try again later.
      const isAway = error instanceof FleetError && error.kind === "unavailable";
      if (isAway || error instanceof EngineError) {
        throw new TemporaryError(error.message);
      }
      throw error;
    }
  }
}
