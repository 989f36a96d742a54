/** Notices that a new stack is a project that was deployed under another name. */
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { normalName } from "@/src/core/stack/naming.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { Version } from "../../records/model/stack.ts";
import { nodeOfFolder } from "../../project_files/core/project_folder.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { versionsInUse } from "../../versions/model/stack_lookups.ts";

/** The current versions of all other stacks, or none if `stack` has a version itself. */
function versionsBesideNew(view: View, stack: string): Version[] {
  return currentVersion(view, stack) ? [] : versionsInUse(view);
}

/** The folders that a new stack's folder may have been before. Only a client sees if one is gone. */
export function otherProjectFolders(view: View, stack: string): string[] {
  return [...new Set(versionsBesideNew(view, stack).flatMap(({ Folder }) => Folder?.Path ?? []))];
}

/** The first `fleet up` under a new name, which leaves filled volumes behind. */
export interface Rename {
  /** Refused if the new name is only the result of a renamed folder. A chosen name gets a warning. */
  readonly kind: "refusal" | "warning";
  readonly sentence: string;
}

export function findRename(
  view: View,
  stack: string,
  request: DeployRequest,
  specs: readonly ServiceSpec[],
): Rename | undefined {
  const isUp = request.Selection !== undefined && !request.Run && !request.Takeover;
  if (!isUp) return undefined;
  const earlier = versionsBesideNew(view, stack)
    .filter((version) => isSameProject(version, request))
    // With several names, the first one is the likeliest to have the real data.
    .sort((a, b) => storedSince(view, a) < storedSince(view, b) ? -1 : 1);
  for (const { Stack: former, Folder } of earlier) {
    const names = new Set(specs.flatMap((spec) => volumesLeft(view, spec, stack, former)));
    if (names.size === 0) continue;
    const volumes = [...names].sort().join(", ");
    const data = `the data from this project's deployment as ${former} is in ${volumes}`;
    const path = request.Folder!.Path;
    if (path !== Folder!.Path && isNameOfFolder(stack, path)) {
      const ways =
        `to use it, write "name: ${former}" into the compose file; to start empty, first run "fleet stack rm ${former}", which keeps that data`;
      const sentence = `${stack} would start with empty volumes, and ${data}: ${ways}`;
      return { kind: "refusal", sentence };
    }
    const way = `to use it, remove ${stack} and deploy with "name: ${former}" in the compose file`;
    return { kind: "warning", sentence: `${stack} starts with empty volumes, and ${data}: ${way}` };
  }
  return undefined;
}

const isNameOfFolder = (stack: string, path: string): boolean =>
  normalName(path.slice(path.lastIndexOf("/") + 1)) === stack;

const storedSince = (view: View, { Stack }: Version): string =>
  view.get("stack", Stack)?.CreatedAt ?? "";

/** The same compose file in the same folder, or the same text from a folder that is gone. */
function isSameProject({ Folder, File }: Version, request: DeployRequest): boolean {
  const sent = request.Folder;
  if (!sent || !Folder?.Origin) return false;
  const isSameMachine = Folder.Origin.Node === nodeOfFolder(sent, "compose") &&
    Folder.Home === sent.Home;
  if (!isSameMachine || Folder.Origin.File !== sent.File) return false;
  if (Folder.Path === sent.Path) return true;
  return File === request.File && (sent.Gone ?? []).includes(Folder.Path);
}

/** The volumes that the same service of `former` has filled, and in whose place it gets new ones. */
function volumesLeft(view: View, spec: ServiceSpec, stack: string, former: string): string[] {
  const formerName = (name: string) => former + name.slice(stack.length);
  const placesOf = (name: string) => view.get("volume", name)?.Places ?? [];
  const slotPrefix = `${formerName(spec.Name!)}.`;
  const hasFormerData = (name: string) =>
    placesOf(name).some(({ Filled, GoneAt, Users = [] }) =>
      Filled && !GoneAt && Users.some(({ Slot }) => Slot.startsWith(slotPrefix))
    );
  return mountsOf(spec).map(({ Source = "" }) => Source)
    .filter((name) => name.startsWith(`${stack}_`) && placesOf(name).length === 0)
    .map(formerName)
    .filter(hasFormerData);
}
