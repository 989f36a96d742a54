/**
 * Decides when the leader asks a node for its volumes and folders, so that the table `volume` stays
 * up to date. The "fingerprint" in a heartbeat is a hash of the names of the node's volumes.
 */
import { untilBeat } from "@/src/base/clock.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { dataNames, isUnlisted } from "@/src/model/data/task_data.ts";
import type { Applied } from "@/src/model/view.ts";
import { VOLUME_FINGERPRINT_INTERVAL_MS, volumesFingerprint } from "@/src/model/data/volume.ts";
import { noteFailure, type VolumeWork } from "../../jobs/volume_work.leader.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { messageOf } from "@/src/base/errors.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { holdOf, type Task } from "@/src/model/tasks/task.ts";
import { fetchReport, volumesStoredOn, wouldChangeStore } from "./fetch_report.ts";
import { MAX_ASKED, PendingSearch } from "./pending_search.ts";

/**
 * How often the leader polls the nodes whose fingerprint of their volumes has not arrived. Volumes
 * can be created and removed outside fleet.
 */
const ASK_EVERY_MS = 60_000;
/** A node's fingerprint spares the node from being polled for this long. */
const FRESH_MS = 1.5 * VOLUME_FINGERPRINT_INTERVAL_MS;
/** The leader ignores a fingerprint that follows the node's last one sooner than this. */
const LEAST_GAP_MS = 5_000;
/** A node that lacks a task's data is asked this often, because a disk may have been mounted. */
const ASK_MISSING_MS = 10_000;

export class VolumeReports {
  readonly #work: VolumeWork;
  /** The ids of the nodes to ask next. */
  readonly #queue = new Set<string>();
  /** When each node last sent a fingerprint. Each poll drops the entries that are too old. */
  readonly #fingerprintAt = new Map<string, number>();
  readonly #pending: PendingSearch;
  /** The tasks that their nodes hold back, because their data is missing, replaced or outdated. */
  readonly #heldIds = new Set<string>();
  /** How many nodes from the queue are being asked now. */
  #openRequests = 0;

  constructor(work: VolumeWork) {
    this.#work = work;
    this.#pending = new PendingSearch(work);
  }

  start(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    for (const task of store.waitingTasks()) {
      if (isPendingWithMounts(task)) this.#pending.add(task);
    }
    for (const task of store.all("task")) if (isHeld(task)) this.#heldIds.add(task.ID);
    const unsubscribe = store.onApply((changes) => {
      for (const change of changes) {
        if (change.table === "node") this.#onNodeChange(change);
        else if (change.table === "task") this.#onTaskChange(change);
      }
      if (changes.some(mayAffectPendingTasks)) this.#pending.maybeSearch(signal);
      this.#askQueued(signal);
    }, ["node", "task", "volume", "service", "cluster"]);

    let cancelRegularPoll = () => {};
    const pollRegularly = () => {
      this.#queueNodesWithoutFingerprint();
      this.#askQueued(signal);
      cancelRegularPoll = clock.after(ASK_EVERY_MS, pollRegularly);
    };
    let cancelMissingPoll = () => {};
    const pollForMissing = () => {
      this.#queueNodesWithAwaitedData();
      this.#pending.maybeSearch(signal);
      this.#askQueued(signal);
      cancelMissingPoll = clock.after(untilBeat(clock, ASK_MISSING_MS), pollForMissing);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancelRegularPoll();
      cancelMissingPoll();
    }, { once: true });
    pollRegularly();
    pollForMissing();
  }

  /**
   * Takes the fingerprint of a node's volumes, and asks the node for its list only if the store may
   * be out of date. Asking is expensive, because the node must open a new TLS connection.
   */
  onFingerprint(nodeId: string, fingerprint: number, signal: AbortSignal): void {
    const { options } = this.#work;
    const { store, clock } = options;
    if (clock.monotonic() - (this.#fingerprintAt.get(nodeId) ?? -Infinity) < LEAST_GAP_MS) return;
    this.#fingerprintAt.set(nodeId, clock.monotonic());
    // The names that the node should have listed: no folders, anonymous, shared or missing volumes.
    const volumes = volumesStoredOn(store, nodeId).filter((volume) => {
      const { Shared, GoneAt } = placeOn(volume, nodeId)!;
      return !isUnlisted(volume.ID) && !Shared && !GoneAt;
    }).map(({ ID }) => ID);
    try {
      const isSame = fingerprint === volumesFingerprint(volumes);
      // The same names can still change the store, because it also records which tasks use them.
      if (isSame && !wouldChangeStore(options, { nodeId, volumes, keepsOthers: true })) return;
    } catch (error) {
      return noteFailure(options, "a node's volumes were not compared", error);
    }
    this.#queue.add(nodeId);
    this.#askQueued(signal);
  }

  #onNodeChange({ object: node, previous }: Applied<"node">): void {
    if (node.Status.State !== "ready") return;
    const isBackOrChanged = previous?.Status.State !== "ready" ||
      JSON.stringify(previous.Description?.Volumes) !== JSON.stringify(node.Description?.Volumes);
    if (isBackOrChanged) this.#queue.add(node.ID);
  }

  #onTaskChange({ op, object: task, previous }: Applied<"task">): void {
    const exists = op !== "remove";
    if (exists && isPendingWithMounts(task)) this.#pending.add(task);
    else this.#pending.delete(task);

    const isHeldNow = exists && isHeld(task);
    if (isHeldNow) this.#heldIds.add(task.ID);
    else this.#heldIds.delete(task.ID);

    const hasStarted = task.Status.State === "running" && previous?.Status.State !== "running";
    const mayHaveNewData = hasStarted || isHeldNow || hasNewMounts(task, previous);
    if (mayHaveNewData && task.NodeID !== undefined && dataNames(task).length > 0) {
      this.#queue.add(task.NodeID);
    }
  }

  #queueNodesWithoutFingerprint(): void {
    const { store, clock } = this.#work.options;
    const oldest = clock.monotonic() - FRESH_MS;
    for (const [nodeId, at] of this.#fingerprintAt) {
      if (at < oldest) this.#fingerprintAt.delete(nodeId);
    }
    for (const { ID } of store.all("node")) {
      if (!this.#fingerprintAt.has(ID)) this.#queue.add(ID);
    }
  }

  /** Queues the nodes whose next answer may let a waiting task start. */
  #queueNodesWithAwaitedData(): void {
    const { store } = this.#work.options;
    for (const { ID, Places } of store.all("volume")) {
      const missing = Places.filter(({ GoneAt }) => GoneAt);
      if (missing.length === 0) continue;
      const mayBeNeeded = this.#pending.hasTasks || servicesMounting(store, ID).length > 0;
      if (!mayBeNeeded) continue;
      for (const { NodeID } of missing) this.#queue.add(NodeID);
    }
    // After a restore of the cluster, a node is `Unheard` until it has handed back its records.
    for (const { ID, Unheard } of store.all("node")) if (Unheard) this.#queue.add(ID);
    for (const taskId of this.#heldIds) this.#queue.add(store.get("task", taskId)?.NodeID ?? "");
  }

  /** Asks the queued nodes in the background, at most {@link MAX_ASKED} at a time. */
  #askQueued(signal: AbortSignal): void {
    const { options } = this.#work;
    for (const nodeId of this.#queue) {
      if (this.#openRequests >= MAX_ASKED || signal.aborted) return;
      this.#queue.delete(nodeId);
      const node = options.store.get("node", nodeId);
      if (node?.Status.State !== "ready" || !node.Description?.Volumes) continue;
      this.#openRequests++;
      fetchReport(options, nodeId, () => this.#pending.tasks(), signal)
        .catch((error: unknown) => {
          options.logger.faults?.note("volumes-unlisted", `${nodeName(node)}: ${messageOf(error)}`);
          noteFailure(options, "a node did not list its volumes", error);
        })
        .finally(() => {
          this.#openRequests--;
          this.#askQueued(signal);
        });
    }
  }
}

/** A running task gets new mounts when its container's anonymous volumes are recorded. */
const hasNewMounts = ({ Status, Spec }: Task, previous: Task | undefined): boolean =>
  Status.State === "running" &&
  !isSameJson(Spec.ContainerSpec?.Mounts, previous?.Spec.ContainerSpec?.Mounts);

const isHeld = ({ Status }: Task) => holdOf(Status)?.Kind === "data-busy";

const isPendingWithMounts = ({ Status, Spec }: Task) =>
  Status.State === "pending" && (Spec.ContainerSpec?.Mounts?.length ?? 0) > 0;

/** Whether a change can make a pending task need the answer of a node. */
const mayAffectPendingTasks = (change: Applied) =>
  change.table !== "task" || isPendingWithMounts(change.object);
