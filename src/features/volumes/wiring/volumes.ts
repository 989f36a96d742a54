/**
 * The node's side of the feature `volumes`. It creates the adapters, starts their background work,
 * and connects each call from the leader to the adapter that answers it.
 */
import { AssertionError } from "@/src/base/assert.ts";
import { ownCommand } from "@/src/wiring/own_command.ts";
import { helperStarter } from "../patch/adapters/agent/helper_process.ts";
import { PatchSender } from "../patch/adapters/agent/patch_sender.ts";
import { copyProblem, hasGnuCopies } from "../disks/adapters/coreutils.ts";
import {
  type CallContext,
  countingBytes,
  type NodeCalls,
  serveCalls,
} from "@/src/roles/exchange/node_calls.ts";
import { KeptTrees } from "../kept/adapters/kept_trees.ts";
import { NodeVolumes } from "../node_volumes/node_volumes.adapters.ts";
import { silentMounts } from "../disks/adapters/silent_mounts.ts";
import { findStrangers } from "../inventory/adapters/strangers.ts";
import { ServedPaths } from "../inventory/adapters/served_paths.ts";
import { checkRoom, isRenamed, renameFolder } from "../moves/adapters/renamed_folders.ts";
import { TcpWitnessListener } from "../standby/witness_listener.adapters.ts";
import type { VolumeSupport } from "@/src/model/nodes/node.ts";
import { PRUNE_CALLS } from "@/src/model/calls/prune_calls.ts";
import type { Infer } from "@/src/model/json.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import type { Host } from "@/src/features/node_part.ts";
import type { DataGuard } from "../guard/node/data_guard.ts";
import type { CopyGuard } from "../guard/node/compose_copy_guard.ts";
import type { AgentData } from "@/src/roles/agent/agent_ports.ts";
import { openCopyGuard, openDataGuard } from "../guard/open_guards.wiring.ts";
import { Checkpoints } from "../checkpoints/adapters/checkpoints.ts";
import { applyEdit, noteCommon, readEdit } from "../set_aside/adapters/left_files.ts";
import { CHECKPOINT_CALLS } from "../checkpoints/checkpoint.model.ts";
import { keepMovedData } from "../set_aside/adapters/entries.ts";
import { noteUnchanged } from "../moves/adapters/handed_over.ts";
import { leave, noteAllSent } from "../moves/adapters/moved_away.ts";
import type { Sources } from "../request_sources.adapters.ts";
import { replaceCalls } from "./replace_calls.ts";
import { onFailedDisks } from "../disks/adapters/failed_disks.ts";
import { isFolder } from "@/src/model/data/task_data.ts";

const LIST_TIMEOUT_MS = 15_000;
const EXPIRE_EVERY_MS = 60 * 60_000;

type DataCallArgs<Name extends keyof typeof DATA_CALLS> = Infer<typeof DATA_CALLS[Name]["args"]>;

/** Everything that this node does with the volumes and folders on its own disks. */
export class OwnVolumes {
  /** Checks before each start of a task that its data is the expected one. */
  readonly guard: DataGuard;
  /** Stops a second copy of a service that Docker Compose has started. */
  readonly #composeCopyGuard: CopyGuard;
  readonly volumes: NodeVolumes;
  readonly #engine: Host["engine"];
  readonly #tasks: Host["tasks"];
  readonly #logger: Host["logger"];
  readonly #checkpoints: Checkpoints;
  readonly #kept: KeptTrees;
  readonly #startHelper = helperStarter(ownCommand());
  readonly #patches = new PatchSender(this.#startHelper);
  #openBackup: Sources["openBackup"] = () => {
    throw new AssertionError("the feature backups is missing");
  };
  #hasGnuCopies = false;
  #endWatch = (): void => {};
  #expiry: ReturnType<typeof setInterval> | undefined;

  constructor({ engine, options: { dataDir }, logger, tasks }: Host) {
    this.#engine = engine;
    this.#tasks = tasks;
    this.#logger = logger;
    this.volumes = new NodeVolumes(engine, dataDir, logger, this.#startHelper);
    this.#checkpoints = new Checkpoints(this.volumes);
    this.#kept = new KeptTrees(this.volumes);
    this.guard = openDataGuard(engine, this.volumes, logger);
    this.#composeCopyGuard = openCopyGuard(engine, this.guard, logger);
  }

  /**
   * Creates the listener for questions between nodes that have lost the leader. Such a node asks
   * others, its witnesses, before it keeps writing to its data. They share the port of transfers.
   */
  witnessDoor(): TcpWitnessListener {
    return new TcpWitnessListener(this.volumes.listener);
  }

  /** Starts the adapters, the watch for mounts that stop answering, and the expiry of old data. */
  async start(): Promise<void> {
    await this.volumes.start();
    this.#hasGnuCopies = await hasGnuCopies().catch(() => false);
    const { faults } = this.#logger;
    const served = new ServedPaths(this.#engine);
    const mounted = () => served.list(AbortSignal.timeout(LIST_TIMEOUT_MS));
    this.#endWatch = silentMounts.watch(mounted, faults);
    const expire = () =>
      this.#expire(Date.now(), AbortSignal.timeout(LIST_TIMEOUT_MS)).then(
        () => faults?.end("old-data-stays"),
        (error) => faults?.note("old-data-stays", error),
      );
    this.#expiry = setInterval(expire, EXPIRE_EVERY_MS);
    Deno.unrefTimer(this.#expiry);
  }

  async #expire(nowMs: number, signal: AbortSignal): Promise<void> {
    await this.volumes.expire(nowMs, signal);
    await this.#checkpoints.expire(nowMs, signal);
    const own = await this.volumes.engine.ownFolder(signal).catch(() => undefined);
    if (own === undefined) return;
    void this.volumes.received.earlySeparation.maybeRun(own);
    await this.#patches.expire(own, nowMs);
  }

  async close(): Promise<void> {
    clearInterval(this.#expiry);
    this.#endWatch();
    await this.#patches.close();
    await this.#checkpoints.close();
    await this.volumes.close();
  }

  /** The names of the volumes that have data on this node. */
  names(signal: AbortSignal): Promise<string[]> {
    return this.volumes.withData(AbortSignal.any([signal, AbortSignal.timeout(LIST_TIMEOUT_MS)]));
  }

  /**
   * Returns any reasons why this node cannot move or copy volumes. They are included in
   * the node's description.
   */
  support(): VolumeSupport {
    const Problem = copyProblem({ hasGnuCopies: this.#hasGnuCopies });
    const StoppedCopies = this.#composeCopyGuard.stopped();
    return {
      ...(Problem && { Problem }),
      ...(StoppedCopies.length > 0 && { StoppedCopies }),
    };
  }

  /**
   * The hooks with which the agent protects its tasks' data. One guard checks before each start
   * that the data is the expected one. The other stops a second copy of the task's service that
   * Docker Compose has started.
   */
  agentData(): AgentData {
    return {
      apply: (assignments) => this.guard.apply(assignments),
      guard: (task, inner) => this.guard.guard(task, this.#composeCopyGuard.guard(task, inner)),
      run: async (executor, signal) => {
        await Promise.all([this.guard.run(executor, signal), this.#composeCopyGuard.run(signal)]);
      },
    };
  }

  /** Lets data be replaced from the backup repository, which `open` reads. */
  setBackupSource(open: Sources["openBackup"]): void {
    this.#openBackup = open;
  }

  calls(): NodeCalls {
    return {
      ...replaceCalls(this.guard, {
        volumes: this.volumes,
        checkpoints: this.#checkpoints,
        openBackup: (request, signal) => this.#openBackup(request, signal),
      }),
      ...this.#dataCalls(),
    };
  }

  /** The tables say what each of these calls is for. */
  #dataCalls(): NodeCalls {
    const volumes = this.volumes;
    return serveCalls({ ...DATA_CALLS, ...CHECKPOINT_CALLS, ...PRUNE_CALLS }, {
      "volumes": (_, { signal }) => volumes.withData(signal),
      "data": ({ folders }, { signal }) =>
        this.guard.answer(folders, () => volumes.describe(folders, signal), signal),
      "data-recall": ({ node }, { signal }) => this.guard.recall(node, signal),
      "data-unique": (_, { signal }) => this.guard.possiblyLeft(signal),
      "data-users": ({ names }, { signal }) =>
        findStrangers(this.#engine, { names, all: true }, signal),
      "volume-sizes": async ({ names }, { signal }) => ({
        Volumes: await volumes.sizes(signal, names),
      }),
      "copy-sizes": (_, { signal }) => this.#kept.copySizes(signal),
      "kept-trees": (request, { signal }) => this.#kept.list(request, signal),
      "kept-archive": async ({ name, time, isLeft }, { signal }) => {
        if (!isLeft) return await this.#kept.archive(`${name}@${time}`, signal);
        await this.guard.checkSource([name], signal);
        return await this.#kept.archiveInPlace(name, signal);
      },
      "moved-expire": ({ names }, { signal }) => volumes.expireMoved(Date.now(), names, signal),
      "moved-keep": async ({ name }, { signal }) =>
        keepMovedData(await volumes.engine.ownFolder(signal), name),
      "data-present": ({ parts }, { signal }) => volumes.received.presentData(parts, signal),
      "data-compare": (handover, { signal }) =>
        noteUnchanged(volumes, this.#patches, handover, signal),
      "data-aliases": ({ name, folders }, { signal }) =>
        volumes.data.aliases(name, folders, signal),
      "data-mounts": async ({ names }, { signal }) => {
        const root = await volumes.engine.rootFolder(signal);
        await silentMounts.check(
          names.map((name) => name.startsWith("/") ? name : `${root}/volumes/${name}/_data`),
        );
      },
      "paused-containers": (_, { signal }) => volumes.pausedByPeople(signal),
      "data-tasks": ({ names }, { signal }) => volumes.data.taskIds(names, signal),
      "data-stranger": async ({ names, findsInner }, { signal }) => {
        const failed = await onFailedDisks(names.filter(isFolder));
        if (failed.length > 0) return { hasDiskFailed: true };
        const inner = findsInner && await volumes.findInnerOwner(names, signal);
        if (inner) return { inner };
        const name = await volumes.findStranger(names, signal);
        return name === undefined ? {} : { name };
      },
      "data-fingerprint": async ({ names }, { signal }) => {
        await this.guard.checkSource(names, signal);
        const fingerprint = await volumes.fingerprint(names, signal);
        return fingerprint === undefined ? {} : { fingerprint };
      },
      "copy-state": ({ names, examines }, { signal }) =>
        volumes.received.copyStates(names, examines, signal),
      "data-offer": async ({ names, quiet, to, as }, { signal }) => {
        const checkSource = (open: AbortSignal) => this.guard.checkSource(names, open);
        await checkSource(signal);
        // `unused` marks the last pass of a move, for which the data's tasks must have stopped.
        if (quiet === "unused") this.guard.checkUnused(names);
        const patch = { sender: this.#patches, to, as, checkSource };
        return await volumes.offerAll(names, quiet, patch, signal);
      },
      "data-fetch": (args, { signal, say }) => this.#fetch(args, say, signal),
      "data-sent": ({ names, move, at, ...ofProject }, { signal }) =>
        noteAllSent(volumes, names, { move, at }, signal, ofProject),
      "edit-read": async ({ name }, { signal }) => {
        const { folder } = await volumes.data.find(name, signal);
        return readEdit(await volumes.engine.ownFolder(signal), name, folder);
      },
      "edit-apply": async ({ name, text, base }, { signal }) => ({
        digest: applyEdit((await volumes.data.find(name, signal)).folder, text, base),
      }),
      "edit-sent": async ({ name, digest }, { signal }) =>
        noteCommon(await volumes.engine.ownFolder(signal), name, digest),
      "data-adopted": ({ name, at }, { signal }) => volumes.received.isAdopted(name, at, signal),
      "data-leave": ({ name, move }, { signal }) => leave(volumes, name, move, signal),
      "data-room": ({ parts }, { signal }) => checkRoom(volumes, parts, signal),
      "data-rename": ({ name, to }, { signal }) => renameFolder(volumes, name, to, signal),
      "data-renamed": ({ name, to }, { signal }) => isRenamed(volumes, name, to, signal),
      "volume-label": ({ name, labels }) => volumes.label(name, labels),
      "data-prune": ({ ids }, { signal }) => this.#kept.prune(ids, signal),
      "volume-image": ({ image, auth }, { signal }) =>
        this.#tasks()?.fetchImage(image, auth, signal),
      "checkpoint": (args, { signal }) => this.#runCheckpointStep(args, signal),
      "checkpoint-room": (request, { signal }) => this.#checkpoints.checkRoom(request, signal),
      "volume-drop": ({ name, store, last }, { signal }) =>
        volumes.received.drop(name, store, signal, last),
      "volume-remove": async ({ name, afterTasks }, { signal }) => {
        if (afterTasks) await volumes.engine.untilTasksLeave(name, signal);
        await volumes.remove(name, signal);
      },
    });
  }

  /** Fetches the data that another node has offered, and reports the received bytes as progress. */
  async #fetch(
    { port, ticket, certificate, at, from, ...rest }: DataCallArgs<"data-fetch">,
    reportProgress: CallContext["say"],
    signal: AbortSignal,
  ) {
    // Only the last pass of a transfer has `at`, the time of the copied data.
    const last = at === undefined ? undefined : { at, from };
    const request = { ...rest, ticket: { port, ticket, certificate }, last };
    const { fetcher } = this.volumes.received;
    const { result, Bytes } = await countingBytes(
      reportProgress,
      (onBytes) => fetcher.patchAll(request, { start: this.#startHelper, onBytes }, signal),
    );
    const { parts, pauseMs, afterMs, workMs, lost, wasIdle } = result;
    return {
      Labels: parts.map(({ facts }) => facts.labels),
      Bytes,
      PauseMs: pauseMs,
      Patch: { Sizes: parts.map(({ diskBytes }) => diskBytes), AfterMs: afterMs, WorkMs: workMs },
      ...(wasIdle && { WasIdle: true }),
      ...(lost.length > 0 && { Lost: lost }),
    };
  }

  /**
   * Runs one step of a checkpoint, which saves a stack's data before an update. The step `copy`
   * must read the tasks' real data, so the data is checked before and after it.
   */
  async #runCheckpointStep(
    { step, request }: Infer<typeof CHECKPOINT_CALLS.checkpoint.args>,
    signal: AbortSignal,
  ): Promise<void> {
    if (step === "copy") await this.guard.checkSource(request.names, signal);
    await this.#checkpoints[step](request, signal);
    if (step === "copy") await this.volumes.data.checkCurrent(request.names, signal);
  }
}
