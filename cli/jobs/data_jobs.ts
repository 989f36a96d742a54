/** Where the follower finds moves, backups, restores and checks. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { segment } from "@/src/client/query.ts";
import { jobProgress } from "@/src/features/backups/jobs/job_progress.model.ts";
import type {
  StackDataStatus,
  StackResult,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { type JobName, type JobProgress, jobTitle } from "@/src/model/job.ts";
import { timeMs } from "@/src/model/meta.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { MoveResult, Volume } from "@/src/model/data/volume.ts";
import type { JobKind, JobResult } from "@/src/model/data/volume_backup.ts";
import { bytesText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import { type Followed, onChange } from "./follow.ts";
import { moveProgress } from "@/src/features/volumes/moves/move_job.model.ts";
import type { ShownVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";

const LAST = { backup: "LastBackup", restore: "LastRestore", check: "LastCheck" } as const;

export const volumePath = (name: string): string => `/fleet/volumes/${segment(name)}`;

interface Reading<Answer, Result> {
  readonly job: JobName;
  readonly id: string;
  readonly path: string;
  /** The job's progress while it runs, and the last result of its kind. */
  read(answer: Answer): readonly [JobProgress | false, Result | undefined];
  readonly failure?: string;
}

/** Its poll throws FleetError unavailable if the job has failed or is stuck. */
function dataJob<Answer, Result extends Pick<JobResult, "ID" | "Problem">>(
  { client, warn }: VerbContext,
  { job, id, path, read, failure = `the ${jobTitle(job)} failed` }: Reading<Answer, Result>,
): Followed<Result> {
  const [title, show] = [jobTitle(job), onChange(warn)];
  const held = job.Stack ? "services stay stopped" : "tasks stay stopped";
  return {
    title,
    jobs: () => [job],
    async poll(signal) {
      const [progress, result] = read(await client.get<Answer>(path, { signal }));
      if (!progress) {
        if (result?.ID !== id) return "unknown";
        if (result.Problem === undefined) return { result };
        throw new FleetError("unavailable", withCause(failure, result.Problem));
      }
      if (progress.Problem !== undefined) {
        throw new FleetError(
          "unavailable",
          withCause(
            `the ${title} is stuck, so its ${held} while fleet keeps trying`,
            progress.Problem,
          ),
        );
      }
      show(`${job.Names?.join(", ") ?? job.Stack}: ${progress.Step}`);
      return "runs";
    },
  };
}

export const volumeJob = (context: VerbContext, name: string, id: string, Kind: JobKind) =>
  dataJob<ShownVolume, JobResult>(context, {
    ...{ job: { Kind, Names: [name] }, id, path: volumePath(name) },
    read({ Job, ...volume }) {
      if (Job?.ID !== id) return [false, volume[LAST[Kind]]];
      const { Step, ...rest } = jobProgress({ ...Job, Kind });
      const bytes = Kind === "check" && context.env.stdout.isTTY && Job.Bytes;
      return [{ ...rest, Step: bytes ? `${Step} (${bytesText(bytes)})` : Step }, undefined];
    },
  });

export const stackJob = (
  context: VerbContext,
  Stack: string,
  id: string,
  Kind: "backup" | "restore",
) =>
  dataJob<StackDataStatus, StackResult>(context, {
    ...{ job: { Kind, Stack }, id, path: `/fleet/stacks/${segment(Stack)}/data` },
    read: (
      { Job, ...last },
    ) => [Job?.ID === id && jobProgress({ ...Job, Kind }), last[LAST[Kind]]],
  });

export const moveJob = (
  context: VerbContext,
  Names: readonly string[],
  id: string,
  Stack?: string,
) =>
  dataJob<Volume, MoveResult>(context, {
    ...{ job: { Kind: "move", Names, ...(Stack && { Stack }) }, id, path: volumePath(Names[0]!) },
    read: ({ Move, LastMove }) => [Move?.ID === id && moveProgress(Move), LastMove],
    failure: `${
      Names.length > 1 ? Names.join(", ") : dataTitle(Names[0]!)
    } was not moved, its data stays where it was`,
  });

export function movedText(names: readonly string[], to: string, result: MoveResult): string {
  const { Bytes = 0, LastBytes = 0 } = result;
  return `Moved ${names.join(", ")} to ${to}: sent ${bytesText(Bytes)}, of which ${
    bytesText(LastBytes)
  } were the last changes`;
}

/** When the first of these moves stopped its tasks, by the leader's clock. */
export function firstStopMs(results: readonly MoveResult[]): number | undefined {
  const stops = results.map(({ At, PauseMs = 0 }) => timeMs(At) - PauseMs);
  return stops.length > 0 ? Math.min(...stops) : undefined;
}
