/** Reads a stack's records for other features, such as backups and safe updates. */
import { timeMs } from "@/src/model/meta.ts";
import type { PastTask } from "@/src/model/tasks/past_task.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Applied, View } from "@/src/model/view.ts";
import {
  type Deployment,
  recordId,
  type Source,
  type Stack,
  type Version,
} from "../../records/model/stack.ts";
import type { ProtectedName } from "@/src/model/domains/protection.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";

/** What a restore needs to create a stack's services again. */
export interface ServicesToRestore {
  readonly specs: readonly ServiceSpec[];
  readonly data: Stack["Data"];
  /** Which of the stack's tasks were running and which had ended, so that only the former start. */
  readonly past: readonly PastTask[];
  /**
   * By the names of services: the project's files that the restore has written to a node, which the
   * service may mount instead of their stored copies. The other files have only their paths here.
   */
  readonly written?: Readonly<Record<string, Originals>>;
  /** The secrets that keep their present data, so that no service mounts their restored files. */
  readonly keptSecrets?: readonly string[];
  /** The logins and allowed addresses that the stack's domains had. */
  readonly protections?: readonly ProtectedName[];
  /** Becomes the newest version. Without it, the history stays as it is. */
  readonly version?: Source & Pick<Version, "Warnings" | "Output" | "Standby">;
}

export const storedStack = (view: View, stack: string): Stack | undefined =>
  view.get("stack", stack);

/** The names of all stacks, including those that are down. */
export const stackNames = (view: View): string[] => Array.from(view.all("stack"), ({ ID }) => ID);

/** The volumes and folders that all stacks have recorded for their mounts. */
export const listedData = (view: View): Stack["Data"] =>
  [...view.all("stack")].flatMap(({ Data }) => Data);

/** The newest stored version that has run. */
export function versionInUse(view: View, stack: string): Version | undefined {
  return [...view.all("version")]
    .filter(({ Stack, Aborted }) => Stack === stack && Aborted === undefined)
    .sort((a, b) => b.Number - a.Number)[0];
}

/** The {@link versionInUse} of each stack that has one. */
export function versionsInUse(view: View): Version[] {
  const haveRun = [...view.all("version")].filter(({ Aborted }) => Aborted === undefined)
    .sort((a, b) => a.Number - b.Number);
  return [...new Map(haveRun.map((version) => [version.Stack, version])).values()];
}

export const currentDeployment = (
  view: View,
  stack: string,
): Deployment | undefined => view.get("deployment", view.get("stack", stack)?.Current ?? "");

export const storedVersion = (
  view: View,
  stack: string,
  number: number,
): Version | undefined => view.get("version", recordId(stack, number));

/**
 * Joins the data of a version's secrets with these names. It finds them by their ids, because a
 * name can be reused. The result is empty without names, and undefined if a secret is gone.
 */
export function contentOf(
  view: View,
  version: Version,
  names: readonly string[],
): string | undefined {
  const pieces = names.map((name) => {
    const file = version.Parts?.Files.find(({ Kind, Name }) => Kind === "secret" && Name === name);
    return view.get("secret", file?.ID ?? "")?.Spec.Data;
  });
  return pieces.includes(undefined) ? undefined : pieces.join("");
}

/** The stack's stored versions, newest first. */
export const storedVersions = (view: View, stack: string): Version[] =>
  [...view.all("version")].filter(({ Stack }) => Stack === stack).sort((a, b) =>
    b.Number - a.Number
  );

export const deploymentOf = (
  view: View,
  stack: string,
  number: number,
): Deployment | undefined => view.get("deployment", recordId(stack, number));

/** Whether a change of the store is to a deployment of the stack that is not being judged. */
export const endsJudging = (
  { table, object }: Applied,
  stack: string,
): boolean => table === "deployment" && object.Stack === stack && object.Step !== "judge";

/** Whether a change of the store gives some deployment another result. */
export const changesVerdict = ({ table, object, previous }: Applied): boolean =>
  table === "deployment" && object.Result !== previous?.Result;

/** When the stack's last `fleet down` began. It is 0 if there is no record of one. */
export function takenDownMs(view: View, stack: string): number {
  const down = view.get("deployment", recordId(stack, "down"));
  return down ? timeMs(down.Until) - down.TimeoutMs : 0;
}

/** Whether the change turns a stack's standby on or off. */
export function switchesStandby(
  { op, table, object, previous }: Applied,
): boolean {
  if (table !== "stack") return false;
  return op === "remove" ? object.Standby !== undefined : !object.Standby !== !previous?.Standby;
}

/** Whether the stack's deployment has reached its goal, and the leader only watches its tasks. */
export function isOnlyWatched(view: View, stack: string): boolean {
  const deployment = currentDeployment(view, stack);
  return deployment?.Step === "judge" && deployment.ReachedAt !== undefined;
}

/** The folders of this node from which stacks were deployed. */
export const projectsOn = (view: View, nodeId: string): { path: string; owner: string }[] =>
  versionsInUse(view).flatMap(({ Stack: owner, Folder }) =>
    Folder?.Origin?.IsTrusted && Folder.Origin.Node === nodeId ? { path: Folder.Path, owner } : []
  );
