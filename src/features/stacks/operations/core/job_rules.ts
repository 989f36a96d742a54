/** Declares operations to the table `job`. They are in no list, because the next one ends them. */
import { type JobRules, putJob } from "@/src/core/control/jobs.ts";
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Sight } from "@/src/model/access/sight.ts";
import { stacksInName } from "@/src/model/access/stack_names.ts";
import { downId, Operation } from "../operation.model.ts";

export const operationRules: JobRules<Operation> = {
  schema: Operation,
  show: (operation, sight) => isOwn(operation, sight) ? operation : undefined,
};

/** After a `down`, only the name of a service tells its stack. The longest stack in it decides. */
function isOwn({ Services }: Operation, { whole, visible, owns }: Sight): boolean {
  return Services.every(({ ID, Name }) => {
    if (whole.get("service", ID)) return visible.get("service", ID) !== undefined;
    return owns(stacksInName(Name).find((stack) => whole.get("stack", stack)));
  });
}

/** Before the migration, operations have a table, in which a `down` has the id of the stack's removal. */
export const operationMigration: Migration = {
  to: 8,
  table: "operation",
  convert(tx, operation) {
    tx.remove("operation", operation.ID);
    const Stack = operation.Kind === "down" && operation.ID.slice(0, -".down".length);
    putJob(tx, { ...operation, ...(Stack && { ID: downId(Stack), Stack }) });
  },
};
