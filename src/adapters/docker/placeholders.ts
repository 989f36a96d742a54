/**
 * Stopped containers that hold the names which Docker Compose would give to a stack's services.
 * Compose does not take them for its own, so `docker compose up` fails before it starts anything.
 */
import { runPool } from "../../base/worker_pool.ts";
import { pause } from "../../base/abortable.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import {
  composeServiceOf,
  CONTAINER_NAME_LABEL,
  isPlaceholder,
  PLACEHOLDER_LABEL,
  PROJECT_LABEL,
  SERVICE_LABEL,
  stackService,
} from "../../model/compose_labels.ts";
import { ONE_OFF_LABEL } from "../../model/one_off.ts";
import { isDataName } from "../../model/task_data.ts";
import { engineCall, EngineError, engineFind, tolerateGone } from "./engine.ts";
import type { EngineApi } from "./engine.ts";
import { followEvents } from "./event_stream.ts";
import type { EngineEvent } from "./event_stream.ts";
import type { ListedContainer } from "./inspection.ts";
import { LABEL, NO_UPDATES } from "./labels.ts";
import { labelledContainers } from "./strays.ts";

/** An image without files. `docker ps -a` shows its name, and `docker start` quotes the command. */
const IMAGE = "use-fleet-compose";
const COMMAND = "fleet runs this service: type fleet compose in place of docker compose";
/** One taken name stops Compose, so further replicas get no placeholder. */
const MAX_REPLICAS = 10;
/** Limit for the names that were freed between two passes. */
const MAX_FREED = 1_000;
const STACK_LABEL = "com.docker.stack.namespace";
/** The least pause between two passes, so that one pass covers a burst of events. */
const GAP_MS = 20;
const AT_ONCE = 4;
/** With more changed stacks, one list of all containers is cheaper than a list for each. */
const MAX_SINGLE_STACKS = 4;
const RETRY_MS = 5_000;
const PASS_TIMEOUT_MS = 2 * 60_000;

type Labels = Readonly<Record<string, string>>;

const nameOf = ({ Names }: ListedContainer): string => Names?.[0]?.slice(1) ?? "";

/** The names that Compose would give to a task's container. None under Swarm's rules. */
export function composeNames(
  { Labels, Mounts }: Pick<ListedContainer, "Labels" | "Mounts">,
): string[] {
  const { [PROJECT_LABEL]: project, [SERVICE_LABEL]: key, ...labels } = Labels ?? {};
  const isOfProject = project !== undefined && labels[LABEL.serviceName] === `${project}_${key}`;
  if (!isOfProject || labels[ONE_OFF_LABEL] !== undefined) return [];
  if (labels[CONTAINER_NAME_LABEL]) return [labels[CONTAINER_NAME_LABEL]];
  const slot = Number(labels[LABEL.taskName]?.split(".")[1]);
  const names = [...new Set([1, slot <= MAX_REPLICAS && slot || 1])].map((n) =>
    `${project}-${key}-${n}`
  );
  // Compose 1 and `--compatibility` use underscores. Only data is worth a second placeholder.
  const hasData = Mounts?.some(({ RW, Name, Source }) => RW && isDataName(Name || Source || ""));
  return hasData ? [...names, `${project}_${key}_1`] : names;
}

/**
 * A stack under Swarm's rules need not be a project of Compose. So it holds only the names that it
 * has got from Compose's containers of its services, as in a takeover.
 * @returns each name with its stack
 */
function inheritedNames(
  own: readonly ListedContainer[],
  holders: readonly (readonly [name: string, labels: Labels])[],
): (readonly [string, string])[] {
  const ofSwarm = own.map(({ Labels }) => Labels ?? {})
    .filter((labels) => STACK_LABEL in labels && labels[PROJECT_LABEL] !== labels[STACK_LABEL]);
  return holders.flatMap(([name, labels]) => {
    const stack = labels[PLACEHOLDER_LABEL] ?? labels[PROJECT_LABEL] ?? "";
    const service = labels["com.docker.compose.oneoff"] === "False" &&
      stackService(stack, composeServiceOf(labels) ?? "");
    const isNeeded = ofSwarm.some((one) =>
      one[STACK_LABEL] === stack && (isPlaceholder(labels) || one[LABEL.serviceName] === service)
    );
    return isNeeded ? [[name, stack] as const] : [];
  });
}

/** Keeps a placeholder for each name while a container of its service exists on this node. */
export class Placeholders {
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  readonly #nodeId: string;
  /** The stacks that had containers at the last pass. */
  #stacks = new Set<string>();
  /** The labels of the containers that were removed since the last pass, by name. */
  readonly #freed = new Map<string, Labels>();
  /** The stacks whose containers have changed since the last pass. Undefined stands for all. */
  #changed: Set<string> | undefined;
  /** The stacks that lack a name, because another container had it at their last pass. */
  readonly #refused = new Set<string>();
  #listMs = 0;

  constructor(engine: EngineApi, logger: Logger, nodeId: string) {
    this.#engine = engine;
    this.#logger = logger;
    this.#nodeId = nodeId;
  }

  /** Follows the engine's events until `signal` is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    let rung = Promise.withResolvers<void>();
    const ring = () => rung.resolve();
    const onGap = () => {
      this.#changed = undefined;
      ring();
    };
    const onEvent = (event: EngineEvent) => {
      const stack = this.#stackOf(event);
      if (stack === undefined) return;
      if (this.#changed && this.#changed.add(stack).size > MAX_SINGLE_STACKS) onGap();
      const { Action, Actor: { Attributes: labels = {} } = {} } = event;
      if (Action === "destroy" && labels["name"] && this.#freed.size < MAX_FREED) {
        this.#freed.set(labels["name"], labels);
      }
      ring();
    };
    const filters = { type: ["container"], event: ["create", "destroy", "rename"] };
    const following = followEvents(this.#engine, filters, { onEvent, onGap }, signal)
      .finally(ring);
    for (await rung.promise; !signal.aborted; await rung.promise) {
      rung = Promise.withResolvers();
      const stacks = this.#changed && [...this.#changed.union(this.#refused)];
      this.#changed = new Set();
      try {
        await this.settle(AbortSignal.any([signal, AbortSignal.timeout(PASS_TIMEOUT_MS)]), stacks);
        // A node with many containers spends at most half of its time on listing them.
        await pause(Math.min(RETRY_MS, Math.max(GAP_MS, this.#listMs)), signal);
      } catch (error) {
        this.#logger.log("debug", "cannot hold Compose's names yet", { error: messageOf(error) });
        // The engine refuses at once while a prune removes the image, and for long on a full disk.
        await Promise.race([
          rung.promise.then(() => pause(GAP_MS, signal)),
          pause(RETRY_MS, signal),
        ]);
        onGap();
      }
    }
    await following;
  }

  /** The stack whose placeholders the event can affect. */
  #stackOf({ Action, Actor }: EngineEvent): string | undefined {
    const labels = Actor?.Attributes ?? {};
    if (isPlaceholder(labels)) return Action === "create" ? undefined : labels[PLACEHOLDER_LABEL];
    if (labels[LABEL.owner] === this.#nodeId) return labels[STACK_LABEL];
    return this.#stacks.has(labels[PROJECT_LABEL] ?? "") ? labels[PROJECT_LABEL] : undefined;
  }

  /**
   * Creates the missing placeholders, and removes those whose service has left this node.
   * @param stacks all if absent
   */
  async settle(signal: AbortSignal, stacks?: readonly string[]): Promise<void> {
    const freed = [...this.#freed];
    const beganMs = performance.now();
    const own = await this.#list(signal, stacks);
    for (const stack of stacks ?? [...this.#refused]) this.#refused.delete(stack);
    this.#listMs = performance.now() - beganMs;
    this.#stacks = new Set([
      ...this.#stacks.difference(new Set(stacks ?? this.#stacks)),
      ...own.flatMap(({ Labels }) => Labels?.[STACK_LABEL] ?? []),
    ]);
    const held = own.filter(({ Labels }) => isPlaceholder(Labels));
    const wanted = new Map([
      ...inheritedNames(own, [...freed, ...held.map((one) => [nameOf(one), one.Labels!] as const)]),
      ...own.flatMap((one) =>
        composeNames(one).map((name) => [name, one.Labels![PROJECT_LABEL]!] as const)
      ),
    ]);
    const kept = held.filter((one) => wanted.get(nameOf(one)) === one.Labels![PLACEHOLDER_LABEL]);
    await this.#remove(held.filter((one) => !kept.includes(one)), wanted.size === 0, signal);
    for (const one of kept) wanted.delete(nameOf(one));
    if (wanted.size > 0 && !await engineFind(this.#engine, `/images/${IMAGE}/json`, signal)) {
      // Two blocks of zeros are an empty tar archive.
      const call = { bytes: new Uint8Array(1024), signal };
      await engineCall(this.#engine, "POST", `/images/create?fromSrc=-&repo=${IMAGE}`, call);
    }
    const pool = { limit: AT_ONCE, onError: "continue" } as const;
    await runPool([...wanted], pool, ([name, stack]) => this.#create(name, stack, signal));
    for (const [name, labels] of freed) {
      if (this.#freed.get(name) === labels) this.#freed.delete(name);
    }
  }

  /** For a node that leaves its cluster. */
  async removeAll(signal: AbortSignal): Promise<void> {
    const held = (await this.#list(signal)).filter(({ Labels }) => isPlaceholder(Labels));
    await this.#remove(held, true, signal);
  }

  async #list(signal: AbortSignal, stacks?: readonly string[]): Promise<ListedContainer[]> {
    const owner = `${LABEL.owner}=${this.#nodeId}`;
    const labels =
      stacks?.flatMap((stack) =>
        [STACK_LABEL, PLACEHOLDER_LABEL].map((key) => [owner, `${key}=${stack}`])
      ) ?? [[owner]];
    const lists = labels.map((label) =>
      labelledContainers(this.#engine, { label, all: true }, signal)
    );
    return (await Promise.all(lists)).flat();
  }

  async #create(name: string, stack: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const body = {
      Image: IMAGE,
      Cmd: [COMMAND],
      Labels: { ...NO_UPDATES, [LABEL.owner]: this.#nodeId, [PLACEHOLDER_LABEL]: stack },
      HostConfig: { NetworkMode: "none" },
    };
    const path = `/containers/create?name=${encodeURIComponent(name)}`;
    // Without the signal, because a node that leaves must not overtake this call.
    await engineCall(this.#engine, "POST", path, { body }).catch((error: unknown) => {
      // Another container has the name, or no container can have it.
      if (!(error instanceof EngineError && [400, 409].includes(error.status))) throw error;
      if (error.status === 409) this.#refused.add(stack);
    });
  }

  async #remove(
    placeholders: readonly ListedContainer[],
    areLast: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    await runPool(
      placeholders,
      { limit: AT_ONCE, onError: "continue" },
      ({ Id }) => tolerateGone(engineCall(this.#engine, "DELETE", `/containers/${Id}`, { signal })),
    );
    if (!areLast || placeholders.length === 0) return;
    // The engine refuses while another stack or agent uses the image.
    await engineCall(this.#engine, "DELETE", `/images/${IMAGE}`, { signal }).catch(() => {});
  }
}
