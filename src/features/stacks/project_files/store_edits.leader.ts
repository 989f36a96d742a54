/**
 * The leader's loop that stores the edits of projects' files, so that a service finds on another
 * node the files that it has seen, and not those of its last deployment.
 */
import { Rest, untilBeat } from "@/src/base/clock.ts";
import { digestOf } from "@/src/base/digest.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Group } from "@/src/base/group.ts";
import { newId } from "@/src/base/ids.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { Semaphore } from "@/src/base/semaphore.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import { timeMs } from "@/src/model/meta.ts";
import { unstoredFiles } from "@/src/model/project_files/leaving_files.ts";
import { kindOfFile } from "@/src/model/project_files/stored_edits.ts";
import type { StoredEdit } from "@/src/model/project_files/stored_edits_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Applied } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { stackOf } from "../records/core/stack_services.ts";
import { switchesStandby } from "../versions/model/stack_lookups.ts";
import { askMounts, nodesWithMounts } from "./calls/ask_mounts.ts";
import { fetchContent, type FetchedContent } from "./calls/fetch_content.ts";
import { targetsOf } from "./core/stale_files.ts";
import {
  createPiece,
  hasStandby,
  recordEdits,
  releaseTasks,
  tasksAwaitingEdits,
  taskToFollow,
  unusedPieces,
} from "./core/stored_edits.ts";
import { dataOf, roomObstacle, type SeenFile, seenFiles } from "./model/seen_files.ts";

/** The files of an app with a standby are read this often, and all others once a minute. */
const CHECK_MS = 10_000;
const CHECK_ALL_MS = 60_000;
/** A path that changes all the time writes at most this much base64 to the managers' disks. */
const CHARS_PER_SECOND = { withStandby: 100_000, other: 2_000 };
const MAX_OBSTACLE_CHARS = 200;
/** A task waits this long for files that cannot be read. A dead node is down much sooner. */
const MAX_WAIT_MS = 120_000;

const UNREADABLE: FetchedContent = { State: "unfit", Obstacle: "could not be read" };

type Parts = Pick<Leader, "store" | "writer" | "clock" | "random" | "logger" | "ask">;

type Scope = "all" | "urgent";

const awaitsEdits = ({ table, object }: Applied): boolean =>
  table === "task" && object.EditsRead === "wanted";

const beginsToStop = (change: Applied): boolean =>
  change.table === "node" && !!change.object.Stopping && !change.previous?.Stopping;

/** By the group of a leader's work, which all features share. */
const checks = new WeakMap<Group, EditCheck>();

function editCheckOf(leader: Leader): EditCheck {
  const check = checks.get(leader.group) ?? new EditCheck(leader, leader.group.signal);
  checks.set(leader.group, check);
  return check;
}

/** Stores the present edits of these apps. */
export const storeEditsOf = (leader: Leader, apps: readonly string[]): Promise<void> =>
  editCheckOf(leader).runFor(apps);

/** Checks regularly, when a standby begins, and before a service leaves its project's node. */
export async function storeEdits(leader: Leader, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = leader;
  const rest = new Rest();
  const check = editCheckOf(leader);
  let allDueAtMs = 0;
  const unsubscribe = store.onApply((changes) => {
    if (changes.some(beginsToStop)) allDueAtMs = 0;
    if (changes.some((one) => switchesStandby(one) || awaitsEdits(one) || beginsToStop(one))) {
      rest.wake();
    }
  });
  signal.addEventListener("abort", unsubscribe, { once: true });
  while (!signal.aborted) {
    await rest.take(clock, untilBeat(clock, CHECK_MS), signal);
    const scope = clock.monotonic() >= allDueAtMs ? "all" : "urgent";
    // Half a beat less, so that the beat of that time counts.
    if (scope === "all") allDueAtMs = clock.monotonic() + CHECK_ALL_MS - CHECK_MS / 2;
    // A failure must not end the leader's other work.
    await check.run(scope).catch((error: unknown) => {
      if (signal.aborted) return;
      logger.log("warn", `the edits of projects' files are not stored: ${messageOf(error)}`);
      logger.faults?.note("leader-fails", "the edits of projects' files are not stored");
    });
  }
}

/** A service with its last task on the project's node, and the tasks that wait for its files. */
interface Followed {
  readonly service: Service;
  readonly task: Task;
  readonly awaiting: readonly Task[];
}

/** Brings the stored edits of services up to date once in each `run`. */
export class EditCheck {
  readonly #leader: Parts;
  readonly #signal: AbortSignal;
  /** By the id of the first part of a copy or edit. An entry goes with its secret or config. */
  readonly #digests = new Map<string, string>();
  /** When a stored edit may be replaced, by the id of its first part. An entry goes likewise. */
  readonly #replaceableAtMs = new Map<string, number>();
  /** The nodes that did not answer in this run, and are not asked again in it. */
  #silent = new Set<string>();
  /** One run at a time, because a run removes the pieces that are not recorded yet. */
  readonly #turn = new Semaphore(1);

  constructor(leader: Parts, signal: AbortSignal) {
    this.#leader = leader;
    this.#signal = signal;
  }

  /** @param scope `urgent` leaves out the services that only a lost node would take elsewhere */
  run(scope: Scope = "all"): Promise<void> {
    return this.#turn.run(() => this.#run([...this.#leader.store.all("service")], scope));
  }

  async runFor(apps: readonly string[]): Promise<void> {
    const { store } = this.#leader;
    const services = (): Service[] =>
      [...store.all("service")].filter((service) => apps.includes(stackOf(service)));
    if (!services().some((service) => taskToFollow(store, service))) return;
    await this.#turn.run(() => this.#run(services(), "all"));
  }

  async #run(services: readonly Service[], scope: Scope): Promise<void> {
    const { store, writer } = this.#leader;
    this.#signal.throwIfAborted();
    const followed: Followed[] = [];
    for (const service of services.filter(({ Originals }) => Originals)) {
      const task = taskToFollow(store, service);
      const awaiting = tasksAwaitingEdits(store, service);
      const isUrgent = awaiting.length + unstoredFiles(service).length > 0 ||
        hasStandby(store, service);
      if (task && this.#canAsk(task)) {
        if (isUrgent || scope === "all") followed.push({ service, task, awaiting });
      } else if (awaiting.length > 0) {
        await writer.write((tx) => releaseTasks(tx, awaiting), this.#signal);
      }
    }
    const nodeIds = nodesWithMounts(store, followed.map(({ task }) => task));
    const { detached, silent } = await askMounts(this.#leader, nodeIds, undefined, this.#signal);
    this.#silent = new Set(silent);
    for (const one of followed.sort((a, b) => b.awaiting.length - a.awaiting.length)) {
      const copied = targetsOf(detached, one.task, "copy");
      const files = seenFiles(store, one.service, one.task);
      await this.#follow(one, files.filter(({ Target }) => !copied.includes(Target)));
    }
    await this.#removeUnused();
  }

  #canAsk({ NodeID = "" }: Task): boolean {
    return takesWork(this.#leader.store.get("node", NodeID));
  }

  /** Records all edits of a service at once, so that a certificate and its key stay a pair. */
  async #follow({ service, task, awaiting }: Followed, files: readonly SeenFile[]): Promise<void> {
    const { clock, writer } = this.#leader;
    const isOverdue = awaiting.some(({ Status }) =>
      clock.now() - timeMs(Status.Timestamp) > MAX_WAIT_MS
    );
    const Files: StoredEdit[] = [];
    let isComplete = true;
    for (const file of files) {
      const content = await this.#read(file, { mayRest: awaiting.length === 0 });
      const isUnread = content === undefined || content.State === "changing";
      isComplete &&= !isUnread || isOverdue;
      const found = isUnread && isOverdue ? UNREADABLE : content;
      const edit = await this.#editOf(service, file, found);
      if (edit) Files.push(edit);
    }
    const released = isComplete ? awaiting : [];
    if (released.length === 0 && isSameJson(Files, service.StoredEdits?.Files ?? [])) return;
    await writer.write((tx) => {
      // A deployment or restart since the start of this run may have brought newer files.
      const now = tx.get("service", service.ID);
      const isCurrent = isSameJson(now?.Originals, service.Originals) &&
        isSameJson(now?.StoredEdits, service.StoredEdits);
      if (!isCurrent) return;
      recordEdits(tx, service.ID, { NodeID: task.NodeID!, Files });
      releaseTasks(tx, released);
    }, this.#signal);
  }

  /** Undefined if the node does not answer, or if the stored edit is too new to be replaced. */
  async #read(
    file: SeenFile,
    { mayRest }: { readonly mayRest: boolean },
  ): Promise<FetchedContent | undefined> {
    const replaceableAtMs = this.#replaceableAtMs.get(file.editIds?.[0] ?? "") ?? 0;
    if (mayRest && this.#leader.clock.monotonic() < replaceableAtMs) return undefined;
    if (this.#silent.has(file.nodeId)) return undefined;
    const known = [await this.#digestOf(file.copyIds)];
    if (file.editIds) known.push(await this.#digestOf(file.editIds));
    return await fetchContent(this.#leader, file, known, this.#signal)
      .catch(() => void this.#silent.add(file.nodeId));
  }

  /** Undefined if the file equals its deployed copy. In doubt, the earlier edit stays. */
  async #editOf(
    service: Service,
    file: SeenFile,
    content: FetchedContent | undefined,
  ): Promise<StoredEdit | undefined> {
    const { Source, Target, CopyID } = file;
    const kept = { Source, Target, CopyID, IDs: file.editIds ?? [] };
    switch (content?.State) {
      case "known":
        return content.Digest === await this.#digestOf(file.copyIds) ? undefined : kept;
      case "unfit":
        return { ...kept, Obstacle: content.Obstacle.slice(0, MAX_OBSTACLE_CHARS) };
      case "new": {
        const Obstacle = roomObstacle(this.#leader.store, file, content.pieces);
        if (Obstacle) return { ...kept, Obstacle };
        return { ...kept, IDs: await this.#storePieces(service, file, content.pieces) };
      }
      default:
        return service.StoredEdits?.Files
          .find((edit) => edit.Target === Target && edit.CopyID === CopyID);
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
    const rate = CHARS_PER_SECOND[hasStandby(store, service) ? "withStandby" : "other"];
    const restMs = pieces.join("").length / rate * 1_000;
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
