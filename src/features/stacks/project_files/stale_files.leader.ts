/**
 * The leader's loop that finds "stale" files: a container has a copy that differs from the
 * project's file, or a detached mount. It stores the nodes' findings with each stack.
 */
import { Rest, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { isTemporary } from "@/src/base/retry.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import { contentDigest, entriesOfCopy } from "@/src/model/project_files/packed_files.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Applied } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { stackOf } from "../records/core/stack_services.ts";
import { lastingTasks, replacedPaths, staleFile } from "./core/stale_files.ts";
import { usedCopies, type UsedCopy } from "./core/used_copies.ts";
import { askMounts, type MountAnswers, nodesWithMounts } from "./calls/ask_mounts.ts";
import { currentVersions } from "../versions/model/rollback_parts.ts";
import type { Stack, Version } from "../records/model/stack.ts";
import type { StaleFile } from "../records/model/stale_file.ts";
import { FILE_CALLS } from "./model/file_calls.ts";

const CHECK_MS = 20_000;
const MAX_FILES_OF_STACK = 100;
const EDITED = FILE_CALLS["project-edited"];

type Parts = Pick<Leader, "store" | "writer" | "clock" | "logger" | "ask">;

/** Whether the change gives a deployment its result. */
const isVerdict = (change: Applied): boolean =>
  change.table === "deployment" && change.previous?.Result === "deploying" &&
  change.object.Result !== "deploying";

/** Checks regularly, and after each deployment. */
export async function watchFiles(leader: Parts, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = leader;
  const rest = new Rest();
  const check = new FileCheck(leader, signal);
  const unsubscribe = store.onApply((changes) => {
    if (changes.some(isVerdict)) rest.wake();
  });
  signal.addEventListener("abort", unsubscribe, { once: true });
  while (!signal.aborted) {
    await rest.take(clock, untilBeat(clock, CHECK_MS), signal);
    // A failure must not end the leader's other work.
    await check.run().catch((error: unknown) => {
      if (signal.aborted) return;
      logger.log("warn", `the files of projects are not compared: ${messageOf(error)}`);
      logger.faults?.note("leader-fails", "the files of projects are not compared");
    });
  }
}

/**
 * Compares the files of all stacks once in each `run`, and keeps the digests of copies between
 * runs.
 */
export class FileCheck {
  readonly #leader: Parts;
  readonly #signal: AbortSignal;
  /** By the id of a copy. An entry goes with its secret or config. */
  readonly #digests = new Map<string, string>();
  /** The nodes that did not answer in this run, and are not asked again in it. */
  #silent = new Set<string>();

  constructor(leader: Parts, signal: AbortSignal) {
    this.#leader = leader;
    this.#signal = signal;
  }

  async run(): Promise<void> {
    const { store } = this.#leader;
    this.#signal.throwIfAborted();
    const services = [...store.all("service")]
      .filter(({ Spec, OneOff }) => followsCompose(Spec.Labels) && !OneOff);
    const tasks = services.flatMap((service) => lastingTasks(store, service));
    const nodeIds = nodesWithMounts(store, tasks);
    const { detached, silent } = await askMounts(this.#leader, nodeIds, undefined, this.#signal);
    this.#silent = new Set(silent);
    const versions = currentVersions(store);
    const byStack = Map.groupBy(services, stackOf);
    for (const stack of [...store.all("stack")]) {
      await this.#checkStack(stack, byStack.get(stack.ID) ?? [], versions.get(stack.ID), detached);
    }
    this.#forgetRemovedCopies();
  }

  /** A service keeps its earlier findings while a node does not answer. */
  async #checkStack(
    stack: Stack,
    services: readonly Service[],
    version: Version | undefined,
    detached: MountAnswers["detached"],
  ): Promise<void> {
    const stored = stack.StaleFiles ?? [];
    const findings: StaleFile[] = [];
    for (const service of services) {
      const found = await this.#staleFilesOf(service, version, detached);
      const earlier = stored.filter((file) => file.Service === service.Spec.Name);
      findings.push(...(found ?? earlier));
    }
    const kept = findings.slice(0, MAX_FILES_OF_STACK);
    if (!isSameJson(kept, stored)) await this.#storeFindings(stack.ID, kept);
  }

  #forgetRemovedCopies(): void {
    for (const id of this.#digests.keys()) {
      if (this.#dataOf(id) === undefined) this.#digests.delete(id);
    }
  }

  /** The findings for one service. Undefined if a node does not answer. */
  async #staleFilesOf(
    service: Service,
    version: Version | undefined,
    detached: MountAnswers["detached"],
  ): Promise<StaleFile[] | undefined> {
    const { store } = this.#leader;
    const tasks = lastingTasks(store, service);
    if (tasks.some((task) => this.#silent.has(task.NodeID ?? ""))) return undefined;
    const differing = new Set<string>();
    for (const copy of usedCopies(store, service, version, detached)) {
      const differs = await this.#differs(copy);
      if (differs === undefined) return undefined;
      if (differs) differing.add(copy.source);
    }
    return [
      ...[...differing].sort().map((path) => staleFile(service, path, "copy")),
      ...replacedPaths(store, service, detached).map((path) =>
        staleFile(service, path, "replaced")
      ),
    ];
  }

  /**
   * Asks the project's node whether its file differs from the copy. Undefined if the node does not
   * answer. False also if nothing can be compared: the copy is gone, or the node is removed.
   */
  async #differs(copy: UsedCopy): Promise<boolean | undefined> {
    const { nodeId, source: path, hollow } = copy;
    const node = this.#leader.store.get("node", nodeId);
    const digest = await this.#digestOf(copy);
    if (!digest || !node) return false;
    if (!takesWork(node) || this.#silent.has(nodeId)) return undefined;
    try {
      return await callNode(this.#leader, nodeId, EDITED, { path, digest, hollow }, {
        signal: this.#signal,
      });
    } catch (error) {
      if (isTemporary(error)) this.#silent.add(nodeId);
      return undefined;
    }
  }

  /** Undefined if the cluster does not have the content, or if it is damaged. */
  async #digestOf({ ids, isPacked }: UsedCopy): Promise<string | undefined> {
    const known = this.#digests.get(ids[0]!);
    if (known) return known;
    const pieces = ids.map((id) => this.#dataOf(id));
    if (pieces.includes(undefined)) return undefined;
    try {
      const digest = await contentDigest(entriesOfCopy(pieces.join(""), isPacked));
      this.#digests.set(ids[0]!, digest);
      return digest;
    } catch {
      return undefined;
    }
  }

  #dataOf(id: string): string | undefined {
    const { store } = this.#leader;
    return (store.get("secret", id) ?? store.get("config", id))?.Spec.Data;
  }

  async #storeFindings(name: string, files: readonly StaleFile[]): Promise<void> {
    await this.#leader.writer.write((tx) => {
      const found = tx.get("stack", name);
      if (!found) return;
      const { StaleFiles: _, ...stack } = found;
      tx.update("stack", files.length > 0 ? { ...stack, StaleFiles: files } : stack);
    }, this.#signal);
  }
}
