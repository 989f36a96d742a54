/**
 * Tells a person how to take each newer image in the report: by a command, or by an edit of the
 * stack's files.
 */
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { View } from "@/src/model/view.ts";
import { currentVersions } from "@/src/features/stacks/versions/model/rollback_parts.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import type { ServiceUpdates, Update } from "../model/outdated.ts";

/** Adds a `Change` or a `Command` to each update. */
export function withInstructions(view: View, report: readonly ServiceUpdates[]): ServiceUpdates[] {
  const versions = currentVersions(view);
  return report.map((entry) => {
    if (entry.Updates.length === 0) return entry;
    const version = versions.get(entry.Stack);
    const Updates = entry.Updates.map((update) => withInstruction(view, entry, version, update));
    return { ...entry, Updates };
  });
}

/** `version` is the stack's current version; undefined if fleet has no files of the service. */
function withInstruction(
  view: View,
  entry: ServiceUpdates,
  version: Version | undefined,
  update: Update,
): Update {
  const { Kind, Image, Digest } = update;
  const labels = view.get("service", entry.ID)?.Spec.Labels;
  const imageInFile = labels?.[IMAGE_LABEL];
  // If the files name another tag or pin a digest, a command is not enough: the next deployment
  // would undo it, and start the old version on newer data.
  if (imageInFile && (Kind === "tag" || taggedImage(imageInFile) !== Image)) {
    const Value = Digest && imageInFile.includes("@") ? `${Image}@${Digest}` : Image;
    // A stack from Git is deployed by a commit.
    if (!version || labels?.[REPO_LABEL]) return { ...update, Change: { Value } };
    return { ...update, Change: { Value, Command: safeCommand(view, version) } };
  }
  if (!version) {
    return { ...update, Command: `fleet service update --image ${Image} ${entry.Service}` };
  }
  const flag = update.Step === "major" ? "--major " : "";
  return { ...update, Command: `fleet stack update ${flag}${entry.Stack}` };
}

/** Deploys the files safely, in the way in which they came. */
function safeCommand(view: View, { Stack, Folder }: Version): string {
  if (!Folder) return `fleet stack edit --safe ${Stack}`;
  return storedStack(view, Stack)?.Rules === "swarm"
    ? `fleet stack deploy --safe ${Stack}`
    : "fleet up --safe";
}
