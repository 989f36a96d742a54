/**
 * The leader's loop that chooses a node for each app with a standby, and brings the app's images
 * there. It stores both in the stack, so a deployment with a new image makes the standby unready
 * until the node has that image too.
 */
import { untilBeat } from "@/src/base/clock.ts";
import { messageOf, withCause } from "@/src/base/errors.ts";
import { copiedSets, strangerOn } from "@/src/core/data/failover/copied_sets.ts";
import { imageOfTask, tasksToTakeOver } from "@/src/core/data/standby/app_tasks.ts";
import { type AppLoad, appLoad, chooseStandbyNode } from "@/src/core/data/standby/standby_node.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import { type StandbyNode, standbyOf } from "@/src/model/stacks/standby.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { MAX_SENTENCE_CHARS } from "../versions/core/keep_version.ts";
import { portsOf } from "@/src/model/ports/find_taken_port.ts";
import { appsWithStandby } from "./core/standby_problems.ts";
import {
  type Blockage,
  findBlockage,
  findReplacement,
  runningTasks,
} from "./blocked_nodes.leader.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { maybeStoreFromEngine } from "@/src/features/images/rescue_image.calls.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";

const POLL_MS = 5_000;
/** At most this many apps get their images at once. */
const MAX_PREPARING = 4;
const RETRY_MS = 60_000;
/** A person can delete images, as with `docker image prune`, so the node is asked again. */
const RECHECK_MS = 30 * 60_000;

type Options = Pick<Leader, "store" | "clock" | "logger" | "ask" | "perform">;

/** What an app's standby should be now. */
interface Wanted {
  readonly load: AppLoad;
  /** The id of the standby's node. Undefined if no other node can run the app. */
  readonly nodeId: string | undefined;
  /** One task for each image of the app. */
  readonly tasks: readonly Task[];
  /** The node, the images, the ports, and a plain container that a copy has found, as one text. */
  readonly key: string;
}

/** The last time that an app's images were brought to a node. */
interface Attempt {
  readonly key: string;
  readonly repeatAtMs: number;
}

export class StandbyNodes {
  readonly #options: Options;
  /** The apps whose images are on their way. */
  readonly #busy = new Set<string>();
  /** By app, for the apps with a standby. */
  readonly #attempts = new Map<string, Attempt>();

  constructor(options: Options) {
    this.#options = options;
  }

  start(signal: AbortSignal): void {
    const { clock } = this.#options;
    let cancel = () => {};
    const poll = () => {
      this.#startDueWork(signal);
      cancel = clock.after(untilBeat(clock, POLL_MS), poll);
    };
    signal.addEventListener("abort", () => cancel(), { once: true });
    cancel = clock.after(POLL_MS, poll);
  }

  #startDueWork(signal: AbortSignal): void {
    const { store, logger } = this.#options;
    const apps = appsWithStandby(store);
    for (const app of this.#attempts.keys()) if (!apps.includes(app)) this.#attempts.delete(app);
    const sets = apps.length > 0 ? copiedSets(store) : [];
    for (const app of apps) {
      if (this.#busy.size >= MAX_PREPARING) return;
      if (this.#busy.has(app)) continue;
      const wanted = this.#wanted(appLoad(store, app, sets));
      if (!this.#isDue(wanted)) continue;
      this.#busy.add(app);
      this.#prepare(wanted, signal).catch((error: unknown) =>
        logger.log("debug", "a standby was not prepared", { app, error: messageOf(error) })
      ).finally(() => this.#busy.delete(app));
    }
  }

  #wanted(load: AppLoad): Wanted {
    const { store } = this.#options;
    const { app, from, set } = load;
    const byImage = Map.groupBy(tasksToTakeOver(store, app, from), imageOfTask);
    const tasks = [...byImage.values()].map(([task]) => task!);
    const nodeId = chooseStandbyNode(store, load)?.ID;
    const ports = runningTasks(store, load).flatMap(portsOf).map(({ port }) => port).sort();
    const stranger = set && strangerOn(store, set, nodeId ?? "");
    const key = [nodeId, ...byImage.keys(), ...ports, stranger].join(" ");
    return { load, nodeId, tasks, key };
  }

  #isDue(wanted: Wanted): boolean {
    const { store, clock } = this.#options;
    const storedId = standbyOf(store, wanted.load.app)?.Node?.NodeID;
    // If no node fits any more, the only work is to forget the stored one.
    if (wanted.nodeId === undefined) return storedId !== undefined;
    const isNodeReady = store.get("node", wanted.nodeId)?.Status.State === "ready";
    if (!isNodeReady) return false;
    if (storedId !== wanted.nodeId || !this.#wasAttempted(wanted)) return true;
    return this.#attempts.get(wanted.load.app)!.repeatAtMs <= clock.monotonic();
  }

  #wasAttempted({ load, key }: Wanted): boolean {
    return this.#attempts.get(load.app)?.key === key;
  }

  async #prepare(wanted: Wanted, signal: AbortSignal): Promise<void> {
    const { load, nodeId } = wanted;
    if (nodeId === undefined) return await this.#record(load.app, undefined);
    const blockage = await findBlockage(this.#options, load, nodeId, signal);
    const replacement = blockage && await findReplacement(this.#options, load, nodeId, signal);
    if (!replacement) return await this.#equipNode(wanted, nodeId, blockage, signal);
    // The next poll brings the images to the new node.
    this.#attempts.delete(load.app);
    await this.#record(load.app, replacement);
  }

  /** Brings the images to the node, and stores the result. */
  async #equipNode(
    wanted: Wanted,
    nodeId: string,
    blockage: Blockage | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock } = this.#options;
    const { app } = wanted.load;
    const stored = standbyOf(store, app)?.Node;
    const earlier = stored?.NodeID === nodeId ? stored : undefined;
    const choice = { NodeID: nodeId, ...(earlier?.Blocked && { Blocked: earlier.Blocked }) };
    // The choice is stored first, because it lets a worker read the images from the cluster. This
    // also clears the `Problem` of earlier images, so that it does not count against the new ones.
    if (!earlier || !this.#wasAttempted(wanted)) {
      await this.#record(app, { ...choice, Images: earlier?.Images ?? [] });
    }
    const images = await this.#bringImages(wanted, nodeId, signal);
    const TakenPort = blockage?.takenPort?.slice(0, MAX_SENTENCE_CHARS);
    await this.#record(app, {
      ...choice,
      ...images,
      ...(TakenPort !== undefined && { TakenPort }),
    });
    const pauseMs = images.Problem === undefined && !blockage ? RECHECK_MS : RETRY_MS;
    this.#attempts.set(app, { key: wanted.key, repeatAtMs: clock.monotonic() + pauseMs });
  }

  async #bringImages(
    { load: { from }, tasks }: Wanted,
    to: string,
    signal: AbortSignal,
  ): Promise<Pick<StandbyNode, "Images" | "Problem">> {
    const Images: string[] = [];
    const problems: string[] = [];
    for (const task of tasks) {
      try {
        await bringImage(this.#options, task, { from, to }, signal);
        Images.push(imageOfTask(task));
      } catch (error) {
        signal.throwIfAborted();
        problems.push(withCause(`the image of ${task.ServiceAnnotations?.Name}`, error));
      }
    }
    const Problem = problems[0]?.slice(0, MAX_SENTENCE_CHARS);
    return { Images, ...(Problem !== undefined && { Problem }) };
  }

  async #record(name: string, node: StandbyNode | undefined): Promise<void> {
    const { store, perform } = this.#options;
    if (sameValue(standbyOf(store, name)?.Node, node)) return;
    await perform("stack.standby-node", { name, ...(node && { node }) });
  }
}

/**
 * Brings the image of one service into the engine of its app's standby node. If no registry serves
 * the image, it comes from the engine of the app's own node, `from`.
 * @throws FleetError if the node `to` cannot get the image
 */
async function bringImage(
  link: Pick<Leader, "store" | "clock" | "ask">,
  task: Task,
  { from, to }: { readonly from: string | undefined; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const { Image: image = "", PullOptions } = task.Spec.ContainerSpec ?? {};
  const auth = PullOptions?.RegistryAuth;
  const args = auth === undefined ? { image } : { image, auth };
  const pull = () => callNode(link, to, DATA_CALLS["volume-image"], args, { signal });
  try {
    await pull();
  } catch (error) {
    signal.throwIfAborted();
    const request = { image, nodeId: from, onlyHeld: false };
    if (!await maybeStoreFromEngine(link, request, signal)) throw error;
    await pull();
  }
}
