/**
 * The one way in which a node replaces the data of volumes and folders. The leader requests the
 * steps one by one, and this file keeps a job's progress between them.
 */
import { Recent } from "@/src/adapters/host/recent.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { repositoryFiles } from "./repository_files.ts";
import type { EngineVolumes } from "../../inventory/adapters/engine_volumes.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import type { PartResult, ReplaceStep } from "../model/replacement.ts";
import { noRoomForOldFiles, type Plan } from "./area_plan.ts";
import { type Area, areasOf } from "./areas.ts";
import { areStillUnchanged } from "./compare_with_source.ts";
import { removeOldStaging } from "./old_files_journals.ts";
import { type Outcome, outcomeOf } from "./outcomes.ts";
import { resultsOf } from "./part_results.ts";
import { realPath } from "../../disks/adapters/path_facts.ts";
import { planAreas } from "./plan.ts";
import { checkUnused, putInPlace } from "./put_in_place.ts";
import type { JobIdentity, Replacement } from "./replacement_job.ts";
import type { Source } from "./source.ts";
import { Staging } from "./staging.ts";
import type { Swaps } from "./swaps.ts";
import { findTargets, type Targets } from "./targets.ts";
import { isStillUntouched, noteUntouched } from "./untouched.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";

/** Staged data that no leader has asked for in this time is deleted. */
const MAX_IDLE_MS = 24 * 3_600_000;

/** Where a job's data lies on the disks: its real paths, and their division by mounts. */
interface Layout extends Targets {
  readonly areas: readonly Area[];
}

/** A job that has a plan, and may have fetched data. */
interface OpenJob extends JobIdentity {
  readonly layout: Layout;
  readonly plan: Plan;
  /** Fetches ("stages") the new data into hidden folders, and knows what has arrived. */
  readonly staging: Staging;
  /** The end of the job's last step. It is infinite while a step runs. */
  idleSinceMs: number;
}

/** Callers run one step at a time for each volume or folder. Only `plan` may run beside others. */
export class Replacer {
  /** Renames the old files out and the new ones in, under a journal that outlasts a crash. */
  readonly swaps: Swaps;
  readonly #engine: EngineVolumes;
  readonly #data: LocalData;
  readonly #startHelper: StartHelper;
  /** The jobs between their first and last step. At most one for each volume or folder. */
  readonly #openJobs = new Set<OpenJob>();
  /** The sources that dry runs have opened. Opening a backup checks and lists all its files. */
  readonly #plannedSources = new Recent<Source>({ keepMs: 2 * 60_000, maxValues: 2 });

  constructor(engine: EngineVolumes, data: LocalData, swaps: Swaps, startHelper: StartHelper) {
    this.#startHelper = startHelper;
    this.#engine = engine;
    this.#data = data;
    this.swaps = swaps;
  }

  /**
   * Takes one step, and catches up on the steps before it. Returns a result for each name.
   * @throws FleetError invalid without room or consent; conflict while the data is in use;
   * not-found
   */
  async run(
    step: Exclude<ReplaceStep, "drop">,
    job: Replacement,
    signal: AbortSignal,
  ): Promise<PartResult[]> {
    // Earlier swaps come first. Interrupted ones are finished, and one whose new data is lost is
    // given up if this job replaces the same data. Any other unfinished one refuses the job.
    const ownFolder = await this.swaps.ownFolderAfterRecovery(signal);
    if (step !== "plan") await this.swaps.giveUpFor(ownFolder, job);
    this.swaps.checkWhole(job.names, job);

    // An outcome is the result that an earlier attempt of this job has stored on the disk.
    const outcomes = job.names.map((name) => outcomeOf(ownFolder, name, job.at));
    const isDoneAlready = outcomes.every((outcome) => outcome?.isDone);
    if (isDoneAlready) return outcomes.map((outcome) => outcome!.result);
    if (step === "plan") return await this.#dryRun(ownFolder, job, signal);

    if (step !== "stage") await checkUnused(this.#data, job, signal);
    const openJob = await this.#resumeOrPlan(ownFolder, job, signal);
    const { layout, plan, staging } = openJob;
    const results = withEarlierDeletions(resultsOf(job.names, layout, plan), outcomes);
    // The job stays open only if `stage` or `complete` succeeds. After `replace` or a failure, it
    // is closed, which deletes its staged data.
    let awaitsNextStep = false;
    try {
      await staging.fetch(step === "stage" ? "running" : "stopped", signal);
      // A restore looks for unchanged files while the app runs, which shortens the app's pause.
      if (step === "stage" && job.compares) await staging.compareAhead(this.#startHelper, signal);
      // This note lets `isUntouched` prove later that the job has changed nothing yet.
      if (step === "complete") noteUntouched(ownFolder, job);
      if (step === "replace") {
        const node = {
          ownFolder,
          engine: this.#engine,
          data: this.#data,
          swaps: this.swaps,
          startHelper: this.#startHelper,
        };
        return await putInPlace({ node, job, layout, staging, signal }, results);
      }
      awaitsNextStep = true;
      return results;
    } finally {
      openJob.idleSinceMs = Date.now();
      if (!awaitsNextStep) await this.#closeJobs((other) => other === openJob);
    }
  }

  /** Whether the job has taken the step `complete`, and has changed none of the data since. */
  async isUntouched(job: JobIdentity, signal: AbortSignal): Promise<boolean> {
    const ownFolder = await this.swaps.ownFolderAfterRecovery(signal);
    return !this.swaps.hasJournalOf(job.names) && isStillUntouched(ownFolder, job);
  }

  /** Deletes a job's staged data. A step that still runs deletes it when it is cancelled. */
  drop({ at, names }: JobIdentity): Promise<void> {
    return this.#closeJobs((job) => job.at === at && isIdle(job) && shareData(job.names, names));
  }

  /** Deletes the staged data of jobs that the leader has abandoned. */
  expire(nowMs: number): Promise<void> {
    return this.#closeJobs((job) => nowMs - job.idleSinceMs > MAX_IDLE_MS);
  }

  /** Where the data of a volume or folder is or will be, without links. */
  async pathOf(name: string, signal: AbortSignal): Promise<string> {
    const data = await this.#data.locate(name, signal);
    return realPath(
      data?.folder ?? `${await this.#engine.rootFolder(signal)}/volumes/${name}/_data`,
    );
  }

  async #dryRun(ownFolder: string, job: Replacement, signal: AbortSignal): Promise<PartResult[]> {
    const source = await job.source(signal);
    const layout = await this.#readLayout(job, source, signal);
    const plan = await planAreas(layout.areas, {
      ownFolder,
      source,
      readsContents: false,
      mayOverwrite: job.mayOverwrite ?? false,
      signal,
    });
    if (job.sourceKey) this.#plannedSources.keep(job.sourceKey, source);
    return resultsOf(job.names, layout, plan);
  }

  /** Continues the job's earlier steps if the disks are as they were, and else plans anew. */
  async #resumeOrPlan(ownFolder: string, job: Replacement, signal: AbortSignal): Promise<OpenJob> {
    const { at, names, mayOverwrite = false, projects = [] } = job;
    const earlier = [...this.#openJobs].find((other) => isSameJob(other, job));
    const source = earlier?.staging.source ?? this.#plannedSources.take(job.sourceKey ?? "") ??
      await job.source(signal);
    const layout = await this.#readLayout(job, source, signal);
    // The job can be dropped while the disks are read, so the set is checked last.
    if (earlier && await isPlanCurrent(earlier, layout, signal) && this.#openJobs.has(earlier)) {
      earlier.idleSinceMs = Infinity;
      return earlier;
    }

    await this.#closeJobs((other) => isIdle(other) && shareData(other.names, names));
    // No record names staged data beside a path, so only a job on that path can free its room.
    for (const target of layout.targets) await removeOldStaging(target.path);
    const planning = { ownFolder, source, readsContents: true, mayOverwrite, signal };
    const plan = await planAreas(layout.areas, planning);
    checkConsent(job, plan);
    const staging = new Staging(this.swaps.open(ownFolder), plan.plans, source, projects);
    const openJob = { at, names, layout, plan, staging, idleSinceMs: Infinity };
    this.#openJobs.add(openJob);
    return openJob;
  }

  async #readLayout(job: Replacement, source: Source, signal: AbortSignal): Promise<Layout> {
    await job.checkLinks?.();
    const targets = await findTargets(job.names, source, (name) => this.pathOf(name, signal));
    const protectedPaths = [...await repositoryFiles(job.repository), ...job.spared ?? []];
    return {
      ...targets,
      areas: await areasOf(targets, signal, protectedPaths, job.pathsOfOtherApps),
    };
  }

  /** Forgets the jobs that are over, and deletes their staged data. */
  async #closeJobs(isOver: (job: OpenJob) => boolean): Promise<void> {
    const jobs = [...this.#openJobs].filter(isOver);
    for (const job of jobs) this.#openJobs.delete(job);
    for (const job of jobs) await this.swaps.close(job.staging.record);
  }
}

const isIdle = (job: OpenJob): boolean => job.idleSinceMs !== Infinity;

const isSameJob = (a: JobIdentity, b: JobIdentity): boolean =>
  a.at === b.at && a.names.join() === b.names.join();

const shareData = (a: readonly string[], b: readonly string[]): boolean =>
  a.some((name) => b.some((other) => overlaps(name, other)));

/** @throws FleetError invalid if the plan deletes old files, and nobody has allowed that */
function checkConsent(job: Replacement, plan: Plan): void {
  if (job.mayOverwrite || job.isUndo) return;
  const withoutRoom = plan.plans.find(({ kept }) => kept === "nothing");
  if (!withoutRoom) return;
  throw noRoomForOldFiles(withoutRoom, "make room on it, or restore with --overwrite");
}

/**
 * An earlier attempt of the job may have deleted the old files, and so made room. The new plan
 * then claims to keep them, but the result must say that they are gone.
 */
function withEarlierDeletions(
  planned: readonly PartResult[],
  outcomes: readonly (Outcome | undefined)[],
): PartResult[] {
  return planned.map((result, i) => {
    const earlier = outcomes[i]?.result;
    return earlier?.kept === "nothing" ? earlier : result;
  });
}

/** Whether links, mounts, the fetched data and the files that stay are as the job found them. */
async function isPlanCurrent(job: OpenJob, layout: Layout, signal: AbortSignal): Promise<boolean> {
  if (JSON.stringify(job.layout) !== JSON.stringify(layout)) return false;
  if (!job.staging.isIntact) return false;
  const { plans, source } = job.staging;
  for (const { area, selection: { staying }, stamps } of plans) {
    // `stamps` has the inodes and ctimes from the time at which the plan chose the files that stay.
    if (stamps && !await areStillUnchanged(area, source, { staying, stamps }, signal)) return false;
  }
  return true;
}
