/**
 * Moves the history of stacks that fleet 0.1.0 and 0.2.0 have deployed into today's tables. Those
 * releases stored each version as a config, and its variables and files as a secret.
 */
import type { Migration } from "@/src/core/control/migrations.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Config } from "@/src/model/files/config.ts";
import { VERSION_LABEL } from "@/src/model/stacks/stack_version.ts";
import type { View } from "@/src/model/view.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { dataOf } from "../../records/core/takeover_volumes.ts";
import { recordId, type Version } from "../../records/model/stack.ts";
import { hasRun, historyOf } from "./history.ts";
import { newHistoryConfig } from "./history_config.ts";
import { isOldVersion, oldProjects, oldVersion, oldVersions } from "./migration_source.ts";
import { usedSecrets } from "./packed_secrets.ts";
import { bounded, bytesOf, MAX_VERSION_BYTES } from "./keep_version.ts";

export const versionsMigration: Migration = { to: 8, table: "config", convert: convertOldest };

/** Up to 0.7.0, only its author or its `Base` tells that a version comes from an editor. */
export const editorMigration: Migration = {
  to: 8,
  table: "version",
  convert(tx, version) {
    const { FromEditor, Cause, Base, Folder, Author } = version;
    const isEdit = Folder ? Base !== undefined : /dashboard\)?$/.test(Author);
    if (isEdit && !Cause && !FromEditor) tx.update("version", { ...version, FromEditor: true });
  },
};

/** Whether the stack has versions that are not in their table yet, and that may need its files. */
export const awaitsMigration = (view: View, stack: string): boolean =>
  oldVersions(view, stack).length > 0;

/** Converts one version of the config's stack, because an entry of the log has room for no more. */
function convertOldest(tx: Transaction, config: Config): void {
  if (!isOldVersion(config)) return;
  const stack = stackOf(config);
  const oldest = oldVersions(tx, stack)[0]!;
  const isStored = historyOf(tx, stack).some(({ version }) => version.FileConfig === oldest.ID);
  if (isStored) keepOnlyFile(tx, oldest);
  else storeVersion(tx, oldest);
  if (!awaitsMigration(tx, stack)) removeOldProjects(tx, stack);
}

function storeVersion(tx: Transaction, config: Config): void {
  const stack = stackOf(config);
  const { version, deployment } = oldVersion(tx, config);
  const history = [
    ...historyOf(tx, stack),
    ...oldVersions(tx, stack).map((old) => oldVersion(tx, old)),
  ].sort((a, b) => b.version.Number - a.version.Number);
  // Only a config that somebody has made by hand can have the number of a stored version.
  const isNumberTaken = tx.get("version", version.ID) !== undefined;
  const number = isNumberTaken ? history[0]!.version.Number + 1 : version.Number;
  const ID = recordId(stack, number);
  const fitted = withinEntry(version, config);
  tx.create("version", { ...fitted, ID, Number: number });
  if (!fitted.FileConfig) retireConfig(tx, config);

  // The leader works only on a stack's `Current` deployment. Any other that was still under way
  // would never get a result, so it ends here as `replaced`.
  const isNewest = history.find(hasRun)?.version.Number === version.Number;
  const isCurrent = isNewest && !tx.get("stack", stack)?.Current;
  if (deployment) {
    const isReplaced = deployment.Result === "deploying" && !isCurrent;
    const ended = isReplaced ? { Step: "done", Result: "replaced" } as const : {};
    tx.create("deployment", { ...deployment, ...ended, ID });
  }
  storeStack(tx, stack, { Data: dataOf(tx, stack), ...(isCurrent && { Current: ID }) });
}

/** JSON can double a text, so a file that did fit as a config's base64 may not fit as a text. */
function withinEntry(version: Version, { ID, Spec }: Config): Version {
  const whole = bounded(version, MAX_VERSION_BYTES);
  if (bytesOf(whole) <= MAX_VERSION_BYTES) return whole;
  const File = `# This file is too large for a version. The config ${Spec.Name} has its text.\n`;
  return bounded({ ...version, File, FileConfig: ID }, MAX_VERSION_BYTES);
}

/** Leaves only the compose file in the config of a stored version. That needs an entry of its own. */
function keepOnlyFile(tx: Transaction, config: Config): void {
  const Labels = { [STACK_LABEL]: stackOf(config), [VERSION_LABEL]: "file" };
  const Data = new TextEncoder().encode(oldVersion(tx, config).version.File).toBase64();
  tx.update("config", { ...config, Spec: { ...config.Spec, Labels, Data } });
  // Every stack with versions needs the config that stands for its history. A migration draws no
  // random id, so it derives one.
  const Spec = newHistoryConfig(tx, stackOf(config));
  if (Spec) tx.create("config", { ID: [...config.ID].reverse().join(""), Spec });
}

/** Removes the config, or turns it into the empty config that stands for the stack's history. */
function retireConfig(tx: Transaction, config: Config): void {
  const Spec = newHistoryConfig(tx, stackOf(config));
  if (Spec) tx.update("config", { ...config, Spec });
  else tx.remove("config", config.ID);
}

/** Removes the secrets with the old versions' variables and files, unless a service uses them. */
function removeOldProjects(tx: Transaction, stack: string): void {
  const used = usedSecrets(tx);
  for (const { ID } of oldProjects(tx, stack)) {
    if (!used.includes(ID)) tx.remove("secret", ID);
  }
}
