/** What a limited account sees of backups and their checks. */
import type { Sight, SightRules } from "@/src/model/access/sight.ts";
import { ALL_STACKS, type StackBackups } from "../records/model/stack_backup.ts";

export const sight: SightRules = {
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
