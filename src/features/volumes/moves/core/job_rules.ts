/** How a move is listed and cancelled, and how the moves of earlier releases become rows. */
import type { JobDescription, JobRules } from "@/src/core/control/jobs.ts";
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Sight } from "@/src/model/access/sight.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { CANCELLED } from "@/src/model/job.ts";
import { moveProgress, MoveRow, movingNames } from "../move_job.model.ts";
import { endMove, storeMove } from "./move_ends.ts";

export const moveRules: JobRules<MoveRow> = {
  schema: MoveRow,
  describe: (_view, job) => describe(job),
  cancel: (context, { ID: id }) => void endMove(context, { id, result: { Problem: CANCELLED } }),
  show,
};

function describe(job: MoveRow): JobDescription {
  const { Stack, Step: Phase, Sources } = job;
  const sumOf = (field: "Bytes" | "Total") =>
    Sources.reduce((sum, source) => sum + (source[field] ?? 0), 0);
  return {
    Kind: "move",
    ...(Stack && { Stack }),
    Names: movingNames(job),
    ...moveProgress({ Phase, Bytes: sumOf("Bytes"), Total: sumOf("Total") }),
    Cancel: { Effect: "the data stays where it is" },
  };
}

/** The move of single volumes shows only those that the person sees. */
function show({ Named: _, ...job }: MoveRow, { owns, visible }: Sight): MoveRow | undefined {
  if (job.Stack !== undefined) return owns(job.Stack) ? job : undefined;
  const Sources = job.Sources
    .map((source) => ({
      ...source,
      Names: source.Names.filter((name) => visible.get("volume", name)),
    }))
    .filter(({ Names }) => Names.length > 0);
  return Sources.length > 0 ? { ...job, Sources } : undefined;
}

/** Before the migration, each volume has a copy of its move, and a stack has one for each source. */
export const moveMigration: Migration = {
  to: 8,
  table: "volume",
  convert(tx, { ID: firstName, Move: first }) {
    if (!first) return;
    const copies = [...tx.all("volume")]
      .flatMap(({ ID: name, Move }) => Move && isSameJob(Move, first) ? [{ ...Move, name }] : []);
    const Sources = [...Map.groupBy(copies, ({ ID }) => ID).values()].map((ofSource) => ({
      ID: ofSource[0]!.ID,
      From: ofSource[0]!.From,
      Names: ofSource.map(({ name }) => name).sort(),
    }));
    const { To, StartedAt, Stack, Cause } = first;
    storeMove(tx, {
      ID: Sources[0]!.ID,
      Kind: "move",
      To,
      StartedAt,
      Sources,
      // The first source switched only after all had copied their data.
      Step: copies.some(({ Phase }) => Phase === "switch") ? "switch" : "copy",
      ...(Stack === undefined ? { Named: first.With ?? firstName } : { Stack }),
      ...(Cause && { Cause }),
    });
  },
};

const isSameJob = (a: VolumeMove, b: VolumeMove): boolean =>
  a.Stack === undefined
    ? a.ID === b.ID
    : a.Stack === b.Stack && a.To === b.To && a.StartedAt === b.StartedAt;
