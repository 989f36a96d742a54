/**
 * Finds the versions of a stack that have declared a service's guards. Only declared guards go
 * when a new file lacks them.
 */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { declaredBeforeRemoval } from "../model/carryover.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { hasRun, historyOf } from "../../versions/core/history.ts";
import { runsTheSame } from "../../versions/core/same_versions.ts";

/** The versions that have run, newest first. */
export const deployedVersions = (view: View, stack: string): Version[] =>
  historyOf(view, stack).filter(hasRun).map(({ version }) => version);

/** A version without `Parts` does not list its services, so it counts for all of them. */
const hasDeployed = ({ Parts, Skipped = [] }: Version, service: string): boolean =>
  !Skipped.includes(service) && (!Parts || Parts.Services.some(({ Name }) => Name === service));

/**
 * The versions whose files have given `service` its guards, newest first. For a deployment from
 * `folder`, these are the folder's last version, and the later rollbacks to files of that folder.
 * Other versions do not count, because files on a disk know nothing of edits in the cluster (which
 * have a `Base`), nor of another copy of the project.
 * @param history the versions that have run, newest first
 * @param folder undefined if the new files come from no folder; only the last version counts then
 */
export function declaringVersions(
  history: readonly Version[],
  service: string,
  folder: string | undefined,
): Version[] {
  const deployed = history.filter((version) => hasDeployed(version, service));
  if (folder === undefined) return deployed.slice(0, 1);
  const ofFolder = deployed.filter(({ Base, Folder }) =>
    Base === undefined && Folder?.Path === folder
  );
  const last = ofFolder[0];
  if (!last) return [];
  const rollbacks = deployed.filter((version) =>
    version.Number > last.Number && ofFolder.some((older) => hasSameFiles(version, older))
  );
  return [...rollbacks, last];
}

/**
 * Returns a function that gives a service as each of its declaring files has it, with only its
 * routing labels. After `fleet stack rm`, the service's carryover has these labels.
 */
export function declaredGuards(
  view: View,
  stack: string,
  folder: string | undefined,
): (service: string) => ServiceSpec[] {
  let history: readonly Version[] | undefined;
  return (Name) => {
    history ??= deployedVersions(view, stack);
    const versions = declaringVersions(history, Name, folder);
    if (versions.length === 0) return declaredBeforeRemoval(view, Name, folder);
    return versions.map(({ Protection }) => ({ Name, Labels: Protection?.[Name] ?? {} }));
  };
}

/** Compares the files and variables, but not the images and secrets that they ran with. */
function hasSameFiles({ Parts: _parts, ...files }: Version, other: Version): boolean {
  return runsTheSame(files, other);
}
