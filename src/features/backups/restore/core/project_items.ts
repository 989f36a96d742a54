/**
 * Turns a stack's version, with its secrets and configs, back into the files of its project, so
 * that a restore can write the missing ones.
 */
import { nameOf } from "@/src/core/stack/naming.ts";
import type { PathAccess } from "@/src/features/stacks/records/model/stack.ts";
import type { ProjectItem } from "../../records/model/project_folder.ts";
import { projectSettings } from "./project_settings.ts";
import { pathIn, type Project } from "../../records/core/stored_project.ts";
import { packed, PRIVATE, PUBLIC } from "./packed_item.ts";
import { mountItems } from "./project_mounts.ts";
import { composeFileNames, textItems } from "./project_texts.ts";
import type { ProjectEntry } from "@/src/model/stacks/stack_project.ts";
import { ownDataName } from "@/src/model/stacks/clone.ts";

/** The items in the order of writing, their former owners, and the command that deploys them. */
export function projectItems(
  stored: Project,
): { items: ProjectItem[]; access: PathAccess[]; command: string } {
  const project = withUnshown(stored);
  const composeFiles = composeFileNames(project);
  const secrets = secretAndConfigSources(project);
  const { dotEnv, hasNewValues, command } = projectSettings(
    project,
    composeFiles,
    secrets.variables,
  );
  const texts = textItems(project, composeFiles, dotEnv);
  const items = [...mountItems(project), ...secrets.items, ...texts];
  return { items, access: accessOf(project, hasNewValues), command };
}

/** Adds the files and variables to the version that it does not show, or has only merged. */
function withUnshown(project: Project): Project {
  const unshown = project.Folder.Origin?.OnDisk?.Unshown;
  if (!unshown) return project;
  const { Variables, Files, ...composeFiles } = unshown;
  const shown = project.version.Project;
  const Project = {
    Variables: lastOfEachName([...Variables, ...shown?.Variables ?? []]),
    Files: lastOfEachName([...shown?.Files ?? [], ...Files]),
  };
  return { ...project, version: { ...project.version, ...composeFiles, Project } };
}

const lastOfEachName = (entries: readonly ProjectEntry[]): ProjectEntry[] => [
  ...new Map(entries.map((entry) => [entry.Name, entry])).values(),
];

/**
 * The former owners and modes. Files with secret values become private: a shell or the dashboard
 * can have given them values that their former readers must not see.
 */
function accessOf(project: Project, dotEnvHasNewValues: boolean): PathAccess[] {
  const { Files = [], Variables = [] } = project.version.Project ?? {};
  const privateNames = Files.filter(({ Secret }) => Secret).map(({ Name }) => Name);
  if (dotEnvHasNewValues || Variables.some(({ Secret }) => Secret)) privateNames.push(".env");
  const privatePaths = privateNames.map((name) => pathIn(project, `./${name}`));
  return (project.Folder.Origin?.OnDisk?.Access ?? [])
    .map((access) => privatePaths.includes(access.Path) ? { ...access, Mode: PRIVATE } : access);
}

/**
 * The files and the variables from which the stack's own secrets and configs came. `file` is the
 * parsed compose file, and `state.Files` has the secrets and configs that the backup has saved.
 */
function secretAndConfigSources(
  project: Project,
): { items: ProjectItem[]; variables: Map<string, string> } {
  const { stack, state, file, clone } = project;
  const items: ProjectItem[] = [];
  const variables = new Map<string, string>();
  for (const kind of ["secret", "config"] as const) {
    const role = kind === "secret" ? "secret" : "named";
    const mode = kind === "secret" ? PRIVATE : PUBLIC;
    for (const [key, entry] of Object.entries(file[`${kind}s`])) {
      const written = nameOf(stack, key, entry);
      const name = clone ? ownDataName(clone, written) : written;
      const data = state.Files.find(({ Kind, Name }) => Kind === kind && Name === name)?.Spec?.Data;
      if (data === undefined || entry.external) continue;
      const bytes = Uint8Array.fromBase64(data);
      if (entry.environment) variables.set(entry.environment, new TextDecoder().decode(bytes));
      if (!entry.file) continue;
      items.push({ path: pathIn(project, entry.file), role, packed: packed(bytes, mode) });
    }
  }
  return { items, variables };
}
