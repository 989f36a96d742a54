/**
 * Adds a version to a stack's history within its limits of size, and removes what no rollback can
 * need any more.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import {
  MAX_ABORTED_VERSIONS,
  MAX_STACK_VERSIONS,
  recordId,
  type Source,
  type Version,
} from "../../records/model/stack.ts";
import { hasRun, historyOf, type StackHistoryEntry } from "./history.ts";
import { runsTheSame } from "./same_versions.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { removeOldPacked } from "./packed_secrets.ts";
import { removeDeployment } from "../../records/core/deployment_job.ts";
import { withoutMiddle } from "@/src/base/without_middle.ts";
import { MAX_OUTPUT_CHARS } from "@/src/core/stack/build/build_log.ts";

const MAX_WARNINGS = 100;
export const MAX_SENTENCE_CHARS = 2_000;
/** The room for a version in its entry of the Raft log, which has 1.5 MiB. */
export const MAX_VERSION_BYTES = 1400 * 1024;
/** By default, the build output is shortened until the whole version has at most this size. */
const ROOM_WITH_OUTPUT = 700 * 1024;

export type NewVersion =
  & Source
  & Pick<
    Version,
    | "FromEditor"
    | "Warnings"
    | "Output"
    | "Aborted"
    | "Cause"
    | "Base"
    | "Skipped"
    | "Protection"
    | "Standby"
  >;

type Parts = NonNullable<Version["Parts"]>;

/**
 * Stores a version with what `services` run now, unless it only repeats the newest one.
 * @returns the version's number
 */
export function keepVersion(
  tx: Transaction,
  { stack, author, version, services, isIdle }: {
    readonly stack: string;
    readonly author: string;
    readonly version: NewVersion;
    readonly services: readonly string[];
    /** Whether the deployment has changed no service, or only runs ended ones again. */
    readonly isIdle: boolean;
  },
): number {
  // An aborted version never ran, for example because its build failed. So it has no parts.
  const ran = version.Aborted === undefined;
  const content = ran ? { ...version, Parts: partsOf(tx, services, version) } : version;
  const history = historyOf(tx, stack);
  const newest = history[0]?.version;
  if (ran && isIdle && newest && addsNothing(newest, content)) {
    if (hasNewOrigin(newest, version)) tx.update("version", { ...newest, Folder: version.Folder! });
    return newest.Number;
  }

  const number = (newest?.Number ?? 0) + 1;
  // After a version with one merged text and no folder, a deployment that changes nothing only
  // adds the person's own files. `Repeats` keeps a rollback from choosing the old one.
  const repeatsOldVersion = isIdle && version.Folder && newest?.Parts && !newest.Folder;
  tx.create("version", {
    ID: recordId(stack, number),
    Stack: stack,
    Number: number,
    Time: timeText(tx.nowMs),
    Author: author,
    ...content,
    ...(repeatsOldVersion && { Repeats: true }),
  });

  // Aborted versions have their own limit, so they never push out a version that has run.
  const limit = ran ? MAX_STACK_VERSIONS : MAX_ABORTED_VERSIONS;
  const earlierOfSameKind = history.filter((kept) => hasRun(kept) === ran);
  // The history is sorted newest first, and the new version takes one place within the limit.
  for (const surplus of earlierOfSameKind.slice(limit - 1)) forget(tx, surplus);
  if (ran) removeOldPacked(tx, stack);
  return number;
}

/** Whether the newest version already records everything that the new one would. */
function addsNothing(newest: Version, next: NewVersion): boolean {
  if (!newest.Parts || !runsTheSame(newest, next)) return false;
  if (newest.Folder?.Path !== next.Folder?.Path || newest.Base !== next.Base) return false;
  if (!isSameJson(newest.Standby, next.Standby)) return false;
  return next.Warnings.every((warning) => newest.Warnings.includes(warning));
}

/**
 * Whether the newest version must take over the origin of `next`, which has the same files. The
 * "origin" tells a restore on which node to write the project's folder again. It changes if the
 * files come from a new machine, or now from a person who may write to the hosts (`IsTrusted`). Its
 * `Node` is empty if no node has the folder, and undefined if that is unknown.
 */
function hasNewOrigin(newest: Version, next: NewVersion): boolean {
  const origin = next.Folder?.Origin;
  const known = newest.Folder?.Origin;
  if (!origin?.IsTrusted || origin.Node === "") return false;
  // An origin that names no node never replaces a known origin.
  if (origin.Node === undefined && known) return false;
  return !isSameJson(origin, known);
}

function forget(tx: Transaction, { version, deployment }: StackHistoryEntry): void {
  const { FileConfig } = version;
  if (FileConfig && tx.get("config", FileConfig)) tx.remove("config", FileConfig);
  tx.remove("version", version.ID);
  if (deployment) removeDeployment(tx, deployment.ID);
}

/** The images, configs and secrets that the named services have now, and the mounted files. */
function partsOf(view: View, names: readonly string[], { Folder }: Source): Parts {
  const Services: Parts["Services"][number][] = [];
  const filesById = new Map<string, Parts["Files"][number]>();
  const addFile = (Kind: "secret" | "config", Name = "", ID = "") =>
    filesById.set(ID, { Kind, Name, ID });
  for (const Name of names.toSorted()) {
    const task = view.byName("service", Name)?.Spec.TaskTemplate;
    if (!task) continue;
    const { Image = "", Configs = [], Secrets = [] } = task.ContainerSpec ?? {};
    const Platforms = (task.Placement?.Platforms ?? [])
      .map(({ OS = "", Architecture = "" }) => `${OS}/${Architecture}`);
    Services.push({ Name, Image, Platforms });
    for (const { ConfigName, ConfigID } of Configs) addFile("config", ConfigName, ConfigID);
    for (const { SecretName, SecretID } of Secrets) addFile("secret", SecretName, SecretID);
  }
  // For a mounted path, `Parts` has another meaning: the names of the secrets with its content.
  const packedNames = Folder?.Paths?.flatMap((path) => path.Parts) ?? [];
  for (const name of packedNames) addFile("secret", name, view.byName("secret", name)?.ID);
  return { Services, Files: [...filesById.values()] };
}

/** The version within its limits. The output is shortened until it fits beside the files. */
export function bounded<T extends NewVersion>(version: T, room = ROOM_WITH_OUTPUT): T {
  const cut = (text: string) => withoutMiddle(text, MAX_SENTENCE_CHARS);
  let Output = withoutMiddle(version.Output, MAX_OUTPUT_CHARS);
  while (Output !== "" && bytesOf({ ...version, Output }) > room) {
    Output = withoutMiddle(Output, Output.length / 2);
  }
  const Warnings = [...new Set(version.Warnings)].slice(0, MAX_WARNINGS).map(cut);
  return {
    ...version,
    Warnings,
    Output,
    ...(version.Aborted && { Aborted: cut(version.Aborted) }),
  };
}

export const bytesOf = (value: unknown): number =>
  new TextEncoder().encode(JSON.stringify(value)).length;
