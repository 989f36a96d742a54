import { sleep } from "../../../base/clock.ts";
import { NS_PER_MS } from "../../../base/duration.ts";
import { factsOf, kindOf } from "../../../base/errors.ts";
import { isTemporary, retry } from "../../../base/retry.ts";
import type { NodeCallOptions } from "../../../model/call_node.ts";
import { callNode } from "../../../model/call_node.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "../../../model/node_call.ts";
import { nodesForBackups } from "../core/backups.ts";
import { tasksWith } from "../core/listing.ts";
import { dataNames } from "../../../model/task_data.ts";
import type { View } from "../../../model/view.ts";
import type { VolumeJob } from "../../../model/volume_backup.ts";
import type { BackupSubject } from "../model/backup_calls.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import { noteFailure } from "./work.ts";
import type { VolumeWork } from "./work.ts";

const MAX_ATTEMPTS = 5;
export const RETRY_MS = 5_000;
/** How long tasks may take to stop, in addition to their service's grace period. */
export const STOP_MS = 3 * 60_000;
export const STOP_LOOK_MS = 200;
const START_MS = 2 * 60_000;
/** Time limit for saving the data of a stopped service. */
export const MAX_STOPPED_MS = 10 * 60_000;
/** The maximum number of slots that a snapshot names for each volume or folder. */
export const MAX_NAMED_SLOTS = 20;

export const hostsOf = (view: View): string[] =>
  [...view.all("node")].flatMap(({ Description }) => Description?.Hostname ?? []);

/**
 * Returns the longest stop grace period, in milliseconds, among the tasks that use the data on
 * this node.
 */
function graceMs(view: View, names: readonly string[], nodeId: string): number {
  const periods = [...view.tasksOfNode(nodeId)].filter((task) =>
    dataNames(task).some((name) => names.includes(name))
  )
    .map(({ Spec }) => (Spec.ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS);
  return Math.max(0, ...periods);
}

/** Sends the requests of backups, restores and checks to nodes, and repeats them if that helps. */
export class BackupRequests {
  readonly #work: VolumeWork;
  readonly #isAlone: () => boolean;

  /** `isAlone` says whether only one job of the cluster runs. */
  constructor(work: VolumeWork, isAlone: () => boolean) {
    this.#work = work;
    this.#isAlone = isAlone;
  }

  /**
   * Sends a request to a node. After a temporary failure of the connection or the storage, removes
   * any stale lock left by a killed restic process and retries the request.
   */
  async ask<C extends NodeCall>(
    nodeId: string,
    call: C,
    request: ArgsOf<C> & Pick<BackupSubject, "access">,
    options: NodeCallOptions,
  ): Promise<AnswerOf<C>> {
    const { signal } = options;
    return await this.patiently(
      signal,
      () => callNode(this.#work.options, nodeId, call, request, options),
      async (error) => {
        const host = factsOf(error)?.lockHolder;
        if (host !== undefined) await this.#unlock(nodeId, host, request.access, signal);
      },
    );
  }

  /** Retries `act` after temporary failures. */
  patiently<T>(
    signal: AbortSignal,
    act: () => Promise<T>,
    beforeRetry?: (error: unknown) => Promise<void>,
  ): Promise<T> {
    const { clock } = this.#work.options;
    return retry(act, {
      clock,
      isWorthRetry: isTemporary,
      limit: { attempts: MAX_ATTEMPTS },
      pauseMs: RETRY_MS,
      signal,
      beforeRetry,
    });
  }

  /**
   * Removes the lock that a killed restic process has left in the repository. The request goes to
   * the machine that ran the process, because only that machine can tell whether the process has
   * exited. If that machine is gone, another node removes the lock once the lock is old enough.
   */
  async #unlock(
    nodeId: string,
    host: string,
    access: BackupSubject["access"],
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.#work.options;
    const holder = nodesForBackups(store).find(({ Description }) => Description?.Hostname === host);
    const request = { access, hosts: this.#isAlone() ? hostsOf(store) : [] };
    await callNode(
      this.#work.options,
      holder?.ID ?? nodeId,
      BACKUP_CALLS["backup-unlock"],
      request,
      { signal },
    )
      .catch((error: unknown) => noteFailure(this.#work.options, "a lock stays", error));
  }

  /**
   * Retries `act` while it fails with `conflict`, which means that a container still uses the data.
   * Gives up when the job's tasks have had enough time to stop.
   */
  async whenUnused<T>(
    job: Pick<VolumeJob, "Names" | "NodeID">,
    name: string,
    act: () => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { clock, store } = this.#work.options;
    const giveUpMs = clock.monotonic() + STOP_MS + graceMs(store, job.Names ?? [name], job.NodeID);
    for (;;) {
      try {
        return await act();
      } catch (error) {
        if (kindOf(error) !== "conflict" || clock.monotonic() > giveUpMs) throw error;
      }
      await sleep(clock, STOP_LOOK_MS, signal);
    }
  }

  /** The number of running tasks that use some of the data. */
  runningWith(names: readonly string[], nodeId: string): number {
    return new Set(names.flatMap((name) => tasksWith(this.#work.options.store, nodeId, name))).size;
  }

  /**
   * Waits for the volume's tasks to start again after a backup, for at most `START_MS`. `tasks` is
   * the number of tasks that used the volume before the backup. A timeout does not fail the backup,
   * because the service itself reports tasks that fail to start.
   */
  async whenBack(
    names: readonly string[],
    nodeId: string,
    tasks: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#work.options;
    const giveUpMs = clock.monotonic() + START_MS;
    while (this.runningWith(names, nodeId) < tasks && clock.monotonic() < giveUpMs) {
      await sleep(clock, STOP_LOOK_MS, signal);
    }
  }
}
