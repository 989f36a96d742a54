/**
 * The leader's loop that stores the edits of the project's files for apps with a standby, so that a
 * failover brings back the files that the app sees, and not those of its last deployment.
 */
import { Rest, untilBeat } from "@/src/base/clock.ts";
import { digestOf } from "@/src/base/digest.ts";
import { messageOf } from "@/src/base/errors.ts";
import { newId } from "@/src/base/ids.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { knowsCall } from "@/src/model/calls/node_call.ts";
import { managerBelow } from "@/src/model/levels.ts";
import { kindOfFile, matchingEdits } from "@/src/model/project_files/stored_edits.ts";
import type { StoredEdit } from "@/src/model/project_files/stored_edits_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { switchesStandby } from "../../versions/model/stack_lookups.ts";
import { askMounts, nodesWithMounts } from "../calls/ask_mounts.ts";
import { fetchContent } from "./fetch_content.ts";
import {
  createPiece,
  dataOf,
  recordEdits,
  roomObstacle,
  type SeenFile,
  seenFiles,
  taskToFollow,
  unusedPieces,
} from "../core/stored_edits.ts";
import { STORED_EDITS_LEVEL } from "../model/file_content.ts";
import { FILE_CALLS } from "../model/file_calls.ts";

const CHECK_MS = 10_000;
/** A path that changes all the time writes at most this much base64 to the managers' disks. */
const CHARS_PER_SECOND = 100_000;
const MAX_OBSTACLE_CHARS = 200;

type Parts = Pick<Leader, "store" | "writer" | "clock" | "random" | "logger" | "ask">;

/** Whether a task that mounts its project's files is told to stop, as for a move or a drain. */
const endsFollowedTask = (view: View, change: Applied): boolean => {
  if (change.table !== "task" || change.previous?.DesiredState !== "running") return false;
  const { DesiredState, Originals, ServiceID = "" } = change.object;
  const service = Originals && DesiredState !== "running" && view.get("service", ServiceID);
  return !!service && taskToFollow(view, service) !== undefined;
};

/** Checks regularly, when a standby begins, and when an app leaves its project's node. */
export async function storeEdits(leader: Parts, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = leader;
  const rest = new Rest();
  const check = new EditCheck(leader, signal);
  const unsubscribe = store.onApply((changes) => {
    if (changes.some((change) => switchesStandby(change) || endsFollowedTask(store, change))) {
      rest.wake();
    }
  });
  signal.addEventListener("abort", unsubscribe, { once: true });
  while (!signal.aborted) {
    await rest.take(clock, untilBeat(clock, CHECK_MS), signal);
    // A failure must not end the leader's other work.
    await check.run().catch((error: unknown) => {
      if (signal.aborted) return;
      logger.log("warn", `the edits of projects' files are not stored: ${messageOf(error)}`);
      logger.faults?.note("leader-fails", "the edits of projects' files are not stored");
    });
  }
}

/** Brings the stored edits of all services up to date once in each `run`. */
export class EditCheck {
  readonly #leader: Parts;
  readonly #signal: AbortSignal;
  /** By the id of the first part of a copy or edit. An entry goes with its secret or config. */
  readonly #digests = new Map<string, string>();
  /** When a stored edit may be replaced, by the id of its first part. An entry goes likewise. */
  readonly #replaceableAtMs = new Map<string, number>();
  /** The nodes that did not answer in this run, and are not asked again in it. */
  #silent = new Set<string>();

  constructor(leader: Parts, signal: AbortSignal) {
    this.#leader = leader;
    this.#signal = signal;
  }

  async run(): Promise<void> {
    const { store } = this.#leader;
    this.#signal.throwIfAborted();
    if (managerBelow(store, "kernel", STORED_EDITS_LEVEL)) return;
    const followed = [...store.all("service")].flatMap((service) => {
      const task = taskToFollow(store, service);
      return task && this.#canAsk(task) ? [{ service, task }] : [];
    });
    const nodeIds = nodesWithMounts(store, followed.map(({ task }) => task));
    const { detached, silent } = await askMounts(this.#leader, nodeIds, undefined, this.#signal);
    this.#silent = new Set(silent);
    for (const { service, task } of followed) {
      if (this.#silent.has(task.NodeID!)) continue;
      await this.#follow(service, task.NodeID!, seenFiles(store, service, task, detached));
    }
    await this.#removeUnused();
  }

  #canAsk({ NodeID = "" }: Task): boolean {
    const node = this.#leader.store.get("node", NodeID);
    return node?.Status.State === "ready" && knowsCall(node, FILE_CALLS["project-content"]);
  }

  /** Records all edits of a service at once, so that a certificate and its key stay a pair. */
  async #follow(service: Service, NodeID: string, files: readonly SeenFile[]): Promise<void> {
    const Files: StoredEdit[] = [];
    for (const file of files) {
      const edit = await this.#editOf(service, file);
      if (edit) Files.push(edit);
    }
    if (isSameJson(Files, service.StoredEdits?.Files ?? [])) return;
    await this.#leader.writer.write((tx) => {
      // A deployment or restart since the start of this run may have brought newer files.
      const now = tx.get("service", service.ID);
      const isCurrent = isSameJson(now?.Originals, service.Originals) &&
        isSameJson(now?.StoredEdits, service.StoredEdits);
      if (isCurrent) recordEdits(tx, service.ID, { NodeID, Files });
    }, this.#signal);
  }

  /** Undefined if the file equals its deployed copy. In doubt, the earlier edit stays. */
  async #editOf(service: Service, file: SeenFile): Promise<StoredEdit | undefined> {
    const { store, clock } = this.#leader;
    const { Source, Target, CopyID } = file;
    const isOfFile = (edit: StoredEdit) => edit.Target === Target && edit.CopyID === CopyID;
    const earlier = service.StoredEdits?.Files.find(isOfFile);
    const container = service.Spec.TaskTemplate?.ContainerSpec;
    const storedIds = matchingEdits(store, container, service.StoredEdits).find(isOfFile)?.IDs;
    const isResting = clock.monotonic() < (this.#replaceableAtMs.get(storedIds?.[0] ?? "") ?? 0);
    if (isResting || this.#silent.has(file.nodeId)) return earlier;

    const copyDigest = await this.#digestOf(file.copyIds);
    const known = storedIds ? [copyDigest, await this.#digestOf(storedIds)] : [copyDigest];
    const content = await fetchContent(this.#leader, file, known, this.#signal)
      .catch(() => void this.#silent.add(file.nodeId));
    const kept = { Source, Target, CopyID, IDs: storedIds ?? [] };
    switch (content?.State) {
      case "known":
        return content.Digest === copyDigest ? undefined : kept;
      case "unfit":
        return { ...kept, Obstacle: content.Obstacle.slice(0, MAX_OBSTACLE_CHARS) };
      case "new": {
        const replacedIds = storedIds ?? file.copyIds;
        const Obstacle = file.isPacked && roomObstacle(store, replacedIds, content.pieces);
        if (Obstacle) return { ...kept, Obstacle };
        return { ...kept, IDs: await this.#storePieces(service, file, content.pieces) };
      }
      default:
        return earlier;
    }
  }

  /** Each piece needs a write of its own. A piece that is never recorded is removed as unused. */
  async #storePieces(
    service: Service,
    file: SeenFile,
    pieces: readonly string[],
  ): Promise<string[]> {
    const { store, writer, clock, random } = this.#leader;
    const kind = kindOfFile(store, file.CopyID) ?? "secret";
    const ids: string[] = [];
    for (const data of pieces) {
      const id = newId(random);
      await writer.write((tx) => createPiece(tx, kind, { id, service, data }), this.#signal);
      ids.push(id);
    }
    const restMs = pieces.join("").length / CHARS_PER_SECOND * 1_000;
    this.#replaceableAtMs.set(ids[0]!, clock.monotonic() + restMs);
    return ids;
  }

  async #digestOf(ids: readonly string[]): Promise<string> {
    const digest = this.#digests.get(ids[0]!) ??
      await digestOf(ids.map((id) => dataOf(this.#leader.store, id)).join(""));
    this.#digests.set(ids[0]!, digest);
    return digest;
  }

  async #removeUnused(): Promise<void> {
    const { store, writer } = this.#leader;
    // No new task can inherit a piece that no service refers to.
    for (const { kind, id } of unusedPieces(store)) {
      await writer.write((tx) => void (tx.get(kind, id) && tx.remove(kind, id)), this.#signal);
    }
    for (const byId of [this.#digests, this.#replaceableAtMs]) {
      for (const id of byId.keys()) if (!kindOfFile(store, id)) byId.delete(id);
    }
  }
}
