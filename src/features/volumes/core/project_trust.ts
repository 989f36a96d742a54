/** A client names its project's path and files, and a restore writes them as root. */
import { managerBelow } from "../../../model/levels.ts";
import type { View } from "../../../model/view.ts";
import { isOfAdministrators } from "../../accounts/model/user.ts";
import { authorsOf } from "../../stacks/model/revival.ts";
import { ORIGIN_LEVEL } from "../../stacks/model/stack.ts";
import type { Source } from "../../stacks/model/stack.ts";
import type { StackState } from "../model/stack_backup.ts";
import { isOnNoNode } from "../model/project_return.ts";

/** The machine and its users' shells act on new files at such paths. */
const SETTINGS =
  /^\/(etc|usr|var\/(spool|lib\/(dpkg|cloud|polkit-1)))\/|^\/(root|home\/[^/]+)($|\/\.(?!env$))|\/\.git(\/|$)/;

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
  const { Folder: { Origin }, Author, Parts } = version;
  if (Origin) {
    // A secret or config can be replaced without a new version.
    const isDeployed = Files.every(({ ID, Spec }) =>
      !Spec || Parts?.Files.some((one) => one.ID === ID)
    );
    if (!Origin.IsTrusted || isDeployed) return Origin.IsTrusted;
  }
  // The cluster may no longer know the person who has brought a file in.
  return paths !== undefined && !paths.some((path) => SETTINGS.test(path)) &&
    isOfAdministrators(view, stack, Origin ? [] : [Author, ...authorsOf(view, stack)]);
}

/** The folder for the version that a restore adds. Its new author must not make it trusted. */
export function restoredFolder(
  view: View,
  stack: string,
  state: StackState,
  IsTrusted: boolean = isTrusted(view, stack, state),
): Source["Folder"] {
  if (!state.Version?.Folder) return undefined;
  const { Origin, ...folder } = state.Version.Folder;
  if (managerBelow(view, "stacks", ORIGIN_LEVEL)) return folder;
  const place = { ...Origin, ...(isOnNoNode(state.Version) && { Node: "" }) };
  return { ...folder, Origin: { ...place, IsTrusted } };
}
