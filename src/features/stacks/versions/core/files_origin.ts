/**
 * Tells where a stack's files come from: a Git repository or a person's folder. If the stored files
 * were edited in the cluster since, such as in the dashboard, it also tells by whom.
 */
import type { View } from "@/src/model/view.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { Origin } from "../model/origin.ts";
import { storedVersion } from "../model/stack_lookups.ts";
import type { Source, Version } from "../../records/model/stack.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { historyOf } from "./history.ts";
import { runsTheSame } from "./same_versions.ts";

/** Where a stack's files come from, and which edits of the stored file they lack. */
export function originOf(view: View, current: Version): Origin {
  const { Stack, Folder, Base } = current;
  const Repo = servicesOf(view, Stack).map(({ Spec }) => Spec.Labels?.[REPO_LABEL]).find(Boolean);
  // A version has a `Base` if it has edits that the person's folder lacks. See `baseOf`.
  const editedVersions = historyOf(view, Stack)
    .map(({ version }) => version)
    .filter((version) => version.Base !== undefined);
  // The oldest version with these files names the author. An update of the images only repeats them.
  const firstWithFiles = editedVersions.findLast((version) =>
    version.Base === Base && runsTheSame(withoutParts(version), current)
  );
  const { Author } = firstWithFiles ?? current;
  const hasEdits = editedVersions.length > 0 ||
    [...view.all("edit")].some((edit) => edit.Stack === Stack);

  let origin: Origin = {};
  if (Repo) origin = { Repo };
  else if (Folder) origin = { Folder: Folder.Path };
  if (Base && storedVersion(view, Stack, Base)) {
    origin = { ...origin, Edited: { Base, Version: current.Number, Author } };
  }
  if (hasEditorsWork(view, current)) origin = { ...origin, IsOnlyInCluster: true };
  return Folder && hasEdits ? { ...origin, HasEdits: true } : origin;
}

/** Whether a version since the last one from the person's files comes from an editor. */
function hasEditorsWork(view: View, { Stack, Folder, Base, Number }: Version): boolean {
  const lastFromFiles = Folder ? Base ?? Number : 0;
  return historyOf(view, Stack)
    .some(({ version }) => version.FromEditor && version.Number > lastFromFiles);
}

const withoutParts = ({ Parts: _, ...source }: Version): Source => source;

/**
 * The `Base` of a version that is made in the cluster: the last version that came from the person's
 * folder. Undefined if there is no such folder, or if its files equal the new version.
 */
export function baseOf(view: View, current: Version | undefined, next: Source): number | undefined {
  if (!current?.Folder) return undefined;
  const number = current.Base ?? current.Number;
  const base = storedVersion(view, current.Stack, number);
  return base && runsTheSame(next, base) ? undefined : number;
}
