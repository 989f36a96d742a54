/**
 * Decides whether a restore may write a project's files back to their old paths. A client has named
 * those paths and contents, and the node writes them as root, so they must come from people who may
 * write to the hosts anyway. `Folder.Origin` records that trust.
 */
import type { View } from "@/src/model/view.ts";
import { isOfAdministrators } from "@/src/features/accounts/model/user.ts";
import { storedVersion } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Source, Version } from "@/src/features/stacks/records/model/stack.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import { isOnNoNode } from "../../records/model/project_folder.ts";
import { isFromBackup } from "../../records/core/old_records.ts";

/** Paths at which a new file changes what the machine, a user's shell or Git does. */
const SYSTEM_SETTINGS: readonly RegExp[] = [
  /^\/(etc|usr|var\/(spool|lib\/(dpkg|cloud|polkit-1)))\//,
  // A home folder itself, and its hidden entries other than `.env`.
  /^\/(root|home\/[^/]+)($|\/\.(?!env$))/,
  /\/\.git(\/|$)/,
];

const isSystemSetting = (path: string): boolean =>
  SYSTEM_SETTINGS.some((pattern) => pattern.test(path));

/**
 * Whether the version's paths and contents are all from people who may write to the hosts.
 * @param paths what a restore would write in the folder. Without them, only `Origin` gives trust.
 */
export function isTrusted(
  view: View,
  stack: string,
  { Version: version, Files }: StackState,
  paths?: readonly string[],
): boolean {
  if (!version?.Folder) return false;
  const { Origin } = version.Folder;
  if (Origin && !Origin.IsTrusted) return false;
  if (Origin && hasOnlyDeployedFiles(version, Files)) return true;

  // The cluster may no longer know who has brought a file in, so the remaining rule is strict:
  // harmless paths, and a stack that only administrators have changed.
  // `Origin` vouches for the version's authors, so with it no version's author needs a check.
  const versionsToCheck = Origin ? [] : versionsUpTo(view, version);
  if (!versionsToCheck || !paths) return false;
  if (paths.some(isSystemSetting)) return false;
  // Besides the authors, this requires that only administrators can change the stack now.
  return isOfAdministrators(view, stack, versionsToCheck);
}

/**
 * Whether the backup's secrets and configs are still those that the version has deployed. Somebody
 * can replace one without a new version, and the trust in `Origin` does not cover the new value.
 */
function hasOnlyDeployedFiles(version: Version, files: StackState["Files"]): boolean {
  // `HasOtherFiles` says that the version has inherited such a replaced value.
  if (version.Folder?.Origin?.HasOtherFiles) return false;
  // A file without `Spec` is external, so the backup lacks its value and no restore writes it.
  return files.every(({ ID, Spec }) =>
    !Spec || version.Parts?.Files.some((deployed) => deployed.ID === ID)
  );
}

/**
 * A version and all that it can stem from by edits and rollbacks. Undefined if the cluster has
 * forgotten one of them, or if one came from a backup, whose real author is unknown.
 */
function versionsUpTo(view: View, { Stack, Number, Time }: Version): Version[] | undefined {
  // Another time shows that the cluster's version with this number is not the backup's.
  if (storedVersion(view, Stack, Number)?.Time !== Time) return undefined;
  const versions: Version[] = [];
  for (let number = 1; number <= Number; number++) {
    const earlier = storedVersion(view, Stack, number);
    if (!earlier) return undefined;
    versions.push(earlier);
  }
  return versions.some(isFromBackup) ? undefined : versions;
}

/**
 * The `Folder` of the version that a restore adds. It records the trust in the backup's version,
 * so that a restore by an administrator does not make untrusted files trusted.
 */
export function restoredFolder(
  view: View,
  stack: string,
  state: StackState,
  IsTrusted: boolean = isTrusted(view, stack, state),
): Source["Folder"] {
  if (!state.Version?.Folder) return undefined;
  const { Origin, ...folder } = state.Version.Folder;
  // An empty `Node` says that the folder is on no node, but on a laptop or in Git.
  const node = isOnNoNode(state.Version) ? { Node: "" } : {};
  return { ...folder, Origin: { ...Origin, ...node, IsTrusted } };
}
