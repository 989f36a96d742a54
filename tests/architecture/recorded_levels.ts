/** Each feature's `levels.txt` has a digest of its stored schemas for each of its levels. */
import { StackRecord } from "@/src/features/backups/records/model/stack_backup.ts";
import { levelOwners } from "@/src/model/levels.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { fromRoot } from "./source_files.ts";
import { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";

interface Stored {
  readonly name: string;
  readonly level: number;
  readonly schemas: object;
  readonly file: string;
}

const OWNERS = levelOwners(FEATURES);

const TABLES = OWNERS.map(({ name, level, tables }): Stored => {
  const folder = name === "kernel" ? "src/model" : `src/features/${name}`;
  return { name, level, schemas: tables, file: `${folder}/levels.txt` };
}).filter(({ schemas }) => Object.keys(schemas).length > 0);

/** The record of a stack's backup has schemas of several features, so it has the highest level. */
const STACK_RECORD: Stored = {
  name: "stack_record",
  level: Math.max(...OWNERS.map(({ level }) => level)),
  schemas: { record: StackRecord },
  file: "src/features/volumes/record_levels.txt",
};

/** A safe update stores its deployment as a text, so the table's digest does not cover it. */
const UPDATE_ORDER: Stored = {
  name: "update_order",
  level: STACK_RECORD.level,
  schemas: { order: DeploymentOrder },
  file: "src/features/updates/order_levels.txt",
};

/** All stored schemas by their owner, with the lines of the owner's file. */
export const RECORDED_LEVELS = [...TABLES, STACK_RECORD, UPDATE_ORDER].map((stored) => ({
  ...stored,
  lines: Deno.readTextFileSync(fromRoot(stored.file)).trim().split("\n"),
}));
