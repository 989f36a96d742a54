/**
 * Lets `docker stack rm` remove a stack's history. That command removes the configs with the
 * stack's label, and has no other way to say that a stack is gone. So one empty config stands for
 * the history, and its removal deletes the stack's versions.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Config } from "@/src/model/files/config.ts";
import { VERSION_LABEL } from "@/src/model/stacks/stack_version.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { removeDeployment } from "../../records/core/deployment_job.ts";

/** A config's name has at most 64 characters. */
const MAX_STACK_CHARS = 50;

const isHistory = ({ Spec }: Config): boolean => Spec.Labels?.[VERSION_LABEL] === "all";

/** The spec for the config that stands for the history. Undefined if the stack has one already. */
export function newHistoryConfig(view: View, stack: string): Config["Spec"] | undefined {
  const exists = [...view.all("config")].some((config) =>
    isHistory(config) && stackOf(config) === stack
  );
  if (exists) return undefined;
  const baseName = `${stack.slice(0, MAX_STACK_CHARS)}.history`;
  let Name = baseName;
  for (let suffix = 2; view.byName("config", Name); suffix++) Name = `${baseName}${suffix}`;
  return { Name, Labels: { [STACK_LABEL]: stack, [VERSION_LABEL]: "all" }, Data: "" };
}

/**
 * Deletes a stack's history if the removed `config` stands for it. The stack's list of data stays,
 * as its volumes do.
 */
export function forgetHistory(tx: Transaction, config: Config): void {
  if (!isHistory(config)) return;
  const name = stackOf(config);
  for (const { ID, Stack } of [...tx.all("deployment")]) {
    if (Stack === name) removeDeployment(tx, ID);
  }
  for (const table of ["version", "edit"] as const) {
    for (const { ID, Stack } of [...tx.all(table)]) {
      if (Stack === name) tx.remove(table, ID);
    }
  }
  const stack = tx.get("stack", name);
  if (!stack) return;
  // A clone's mark stays with its data, which a deployment under this name would get again.
  if (stack.Data.length === 0 && !stack.Clone) return tx.remove("stack", name);
  // A new stack of this name chooses its own rules (Compose's or Swarm's), its node and its standby.
  const { Home: _, Standby: __, ...withoutHome } = stack;
  tx.update("stack", { ...withoutHome, Rules: "swarm" });
}
