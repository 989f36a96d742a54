/** Takes the values out of the plans that 0.7.0 has stored, which every viewer of the app reads. */
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { HIDDEN } from "@/src/model/access/hidden_values.ts";
import type { Repo, RepoStack } from "../repo.model.ts";

/** A plan shortens its values and may cut their names off, so the field decides for the line. */
const FIELD_WITH_VALUES =
  /^( +(?:Env|Args|Command|Mounts|command|entrypoint|healthcheck\.test|(?:ContainerSpec\.Labels|Labels|Healthcheck|LogDriver).*?): ).*/s;

export const planValuesMigration: Migration = { to: 8, table: "repo", convert: hidePlanValues };

function hidePlanValues(tx: Transaction, repo: Repo): void {
  const Stacks = repo.Stacks.map(withoutValues);
  if (JSON.stringify(Stacks) !== JSON.stringify(repo.Stacks)) {
    tx.update("repo", { ...repo, Stacks });
  }
}

function withoutValues(stack: RepoStack): RepoStack {
  const { Waiting, Changed } = stack;
  const hidden = (line: string) => line.replace(FIELD_WITH_VALUES, `$1${HIDDEN}`);
  return {
    ...stack,
    ...(Waiting && { Waiting: Waiting.map(hidden) }),
    ...(Changed && { Changed: Changed.map(hidden) }),
  };
}
