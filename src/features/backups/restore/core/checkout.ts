/**
 * Makes the answer to `fleet stack checkout`: the same files that a restore writes into a project's
 * folder, but with relative paths, so that a client can write them anywhere.
 */
import { FleetError } from "@/src/base/errors.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { cleanPath, overlaps, writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import type { Checkout, CheckoutMark } from "@/src/features/stacks/read/checkout.model.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import type { ProjectItem } from "../../records/model/project_folder.ts";
import { ownFolder } from "./own_folder.ts";
import { projectItems } from "./project_items.ts";
import { isWithin, liesInLostData, namesOfData } from "./project_plan.ts";
import { isTrusted } from "./project_trust.ts";
import type { Project } from "../../records/core/stored_project.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";

export interface CheckoutRequest {
  readonly stack: string;
  /** What the stack runs. It must have a `Version`. */
  readonly state: StackState;
  /** The parsed compose file of that version. */
  readonly file: StackFile;
  /** The services whose profiles are off. */
  readonly inactive: readonly string[];
  /** The name of the folder that gets the files. Compose names a project after its folder. */
  readonly folderName: string;
  /** The absolute path of that folder, if the client has told it. */
  readonly folder?: string | undefined;
}

/** @throws FleetError conflict if the files would go into lost data */
export function planCheckout(view: View, request: CheckoutRequest): Checkout {
  const { stack, state, file } = request;
  const version = state.Version!;
  // A stack from the dashboard has no folder, so any path can stand for one.
  const Folder = portable(version.Folder) ?? { Path: `/${stack}`, Home: "/root" };
  const root = commonFolder(Folder);
  const folderName = root === Folder.Path ? request.folderName : undefined;
  const clone = cloneOf(view, stack);
  const project: Project = { stack, state, version, Folder, file, folderName, clone };
  const { items: all, command } = projectItems(project);
  const items = withoutData(view, project, all);
  const inside = items.filter(({ path }) => isWithin(path, root));
  const projectPath = pathBelow(root, Folder.Path);
  const Own = request.folder && ownFolder(view, project, request.folder, projectPath);
  if (Own) checkNotLost(view, project, cleanPath(`${Own.Root}/${projectPath}`));
  return {
    Mark: markOf(project),
    Time: version.Time,
    Author: version.Author,
    From: version.Folder?.Path ?? "",
    IsTrusted: isTrusted(view, stack, state),
    Project: projectPath,
    Items: inside.map(({ path, packed }) => ({ Path: pathBelow(root, path), Packed: packed })),
    Notes: [
      // A clone has no data in any project's folder.
      ...clone ? [] : pathNotes(project, inside),
      ...items.filter((item) => !inside.includes(item)).map(outsideNote),
      ...serviceNotes(project, request.inactive),
      ...originNotes(project),
    ],
    Command: command,
    ...(Own && { Own }),
  };
}

/** Data around the project, as with `.:/app`, does not count, or no compose file would be left. */
function withoutData(view: View, project: Project, items: readonly ProjectItem[]): ProjectItem[] {
  const names = namesOfData(view, project.state);
  const isPartOf = (path: string, name: string): boolean =>
    isWithin(project.Folder.Path, name) ? path === name : isWithin(path, name);
  return items.filter(({ path }) => !names.some((name) => isPartOf(path, name)));
}

/** Files in a lost data folder would make that data seem to have survived. */
function checkNotLost(view: View, { Folder }: Project, ownFolder: string): void {
  if (!liesInLostData(view, ownFolder, Folder.Origin?.Node ?? "")) return;
  throw new FleetError(
    "conflict",
    `${ownFolder} is a part of lost data: restore that data first, or choose a new folder`,
  );
}

/** A merged text works on any machine, and the files behind it may need others outside the folder. */
function portable(folder: Version["Folder"]): Version["Folder"] {
  const origin = folder?.Origin;
  if (!origin?.OnDisk?.IsMerged) return folder;
  const { Unshown: _unshown, ...OnDisk } = origin.OnDisk;
  return { ...folder!, Origin: { ...origin, OnDisk } };
}

const pathBelow = (root: string, path: string): string =>
  path.slice(root.length).replace(/^\//, "");

/** The innermost folder that has the project and the stored files beside it, such as `../conf`. */
function commonFolder({ Path, Paths = [] }: Project["Folder"]): string {
  const stepsUp = Paths.filter(({ Parts }) => Parts.length > 0)
    .map(({ Relative = "" }) => Relative.split("/").filter((name) => name === "..").length);
  const names = Path.split("/");
  return cleanPath(`/${names.slice(0, names.length - Math.max(0, ...stepsUp)).join("/")}`);
}

function markOf({ stack, version, clone }: Project): CheckoutMark {
  const pwd = version.Project?.Variables.find(({ Name }) => Name === "PWD")?.Value;
  const home = version.Folder?.Home;
  const Variables = { ...(home && { HOME: home }), ...(pwd && { PWD: pwd }) };
  return { Stack: stack, Version: version.Number, Variables, ...(clone && { CloneOf: clone.Of }) };
}

/** The relative paths that services mount, and that the checkout does not have. */
function pathNotes({ state, Folder }: Project, written: readonly ProjectItem[]): string[] {
  const data = state.Services.flatMap(({ TaskTemplate }) => writtenSources(TaskTemplate));
  const notes = state.Data.flatMap(({ Path, Source }) => {
    if (Path === undefined) return [];
    if (data.some((name) => overlaps(name, Source))) {
      return `${Path} is the app's data, and stays in ${Source} on its node`;
    }
    const isWritten = written.some(({ path }) => path === cleanPath(`${Folder.Path}/${Path}`));
    return isWritten ? [] : `${Path} is not stored in the cluster, and stays in ${Source}`;
  });
  return [...new Set(notes)];
}

const outsideNote = ({ path }: ProjectItem): string =>
  `${path} is outside the project, and is not written: fleet up needs it at that path`;

function serviceNotes({ stack, file, Folder }: Project, inactive: readonly string[]): string[] {
  const built = Object.keys(file.services).filter((key) => file.services[key]!.build);
  const lacked = Folder.Origin?.OnDisk?.Unshown ? "mounted files" : "files and variables";
  return [
    ...built.map((key) =>
      `the cluster lacks the build sources of ${stackService(stack, key)}, which keeps its image`
    ),
    ...inactive.map((key) =>
      `the cluster lacks the ${lacked} of ${stackService(stack, key)}: its profile is off`
    ),
  ];
}

function originNotes({ state, Folder }: Project): string[] {
  const notes: string[] = [];
  if (Folder.Origin?.OnDisk?.IsMerged) {
    notes.push("the cluster has one merged file in place of the compose and env files");
  }
  const repo = state.Services.map(({ Labels }) => Labels?.[REPO_LABEL]).find(Boolean);
  if (repo) notes.push(`the repository ${repo} deploys this stack, so its next commit wins`);
  return notes;
}
