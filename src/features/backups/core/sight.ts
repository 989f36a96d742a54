/** What a limited account sees of backups and their checks. */
import type { Sight, SightRules } from "@/src/model/access/sight.ts";
import { ALL_STACKS, type StackBackups } from "../records/model/stack_backup.ts";
import type { Objects } from "@/src/model/objects.ts";

export const sight: SightRules = {
  job: { show: showJob },
  backup: { show: showBackups },
  // It says which backups are damaged. Routes show that only for the backups that they list.
  check: { show: (checks) => checks },
};

/** The schedule of all stacks applies to the person's stacks too. */
function showBackups(backups: StackBackups, { owns }: Sight): StackBackups | undefined {
  const { ID, Version, CreatedAt, UpdatedAt, Plan } = backups;
  if (ID === ALL_STACKS) return { ID, Version, CreatedAt, UpdatedAt, ...(Plan && { Plan }) };
  return owns(ID) ? backups : undefined;
}

/** The job of single volumes shows only the parts that the person sees. */
function showJob(job: Objects["job"], { owns, visible }: Sight): Objects["job"] | undefined {
  if (job.Stack !== undefined) return owns(job.Proves ?? job.Stack) ? job : undefined;
  const { Missing: _missing, ...shown } = job;
  const Parts = job.Parts.filter(({ Name }) => visible.get("volume", Name));
  return Parts.length > 0 ? { ...shown, Parts } : undefined;
}
