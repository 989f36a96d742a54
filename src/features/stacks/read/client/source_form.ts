/**
 * The two forms in which the cluster keeps a project. The own form is the first compose file as it
 * is written, with its variables and other files apart. The merged form, one text with all
 * variables filled in, is used if the own form does not give the same stack again.
 */
import { digestOf } from "@/src/base/digest.ts";
import { comparedMeaning } from "@/src/core/stack/load/compared_meaning.ts";
import { filterValues } from "@/src/base/records.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { meaning, wholeText } from "@/src/core/stack/load/pasted.ts";
import { type PastedSource, readProject } from "@/src/core/stack/load/pasted_project.ts";
import { type Rules, rulesOf } from "@/src/core/stack/rules.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { parseDotEnv } from "@/src/core/stack/variables/env_file.ts";
import { withComposeRules } from "@/src/core/stack/write/rules_line.ts";
import type { Meaning } from "../../request/request.model.ts";
import type { ReadStack } from "./read_compose.ts";
import { wholeProject } from "../../versions/model/version_files.ts";

export type SourceForm = Omit<PastedSource, "Folder">;

/** A project as the client has parsed it. */
export interface ParsedProject {
  readonly stack: string;
  readonly read: ReadStack;
  /** The file of `read`, without the builds that will not happen. */
  readonly file: StackFile;
  /** Makes a path of the command line absolute. */
  absolute(path: string): string;
}

/**
 * The own form, or undefined if the cluster cannot keep it. It may give another stack when it is
 * parsed away from its folder, so the caller checks it with `meaningOf` or `hasSameMeaning`.
 */
export function ownForm(project: ParsedProject): SourceForm | undefined {
  let form: SourceForm;
  try {
    form = writtenFiles(project);
  } catch {
    // The files are too many or too large, or have names that the cluster refuses.
    return undefined;
  }
  // The cluster removes the values of secrets only from a text that needs no variables and no other
  // files. These would be in `form.Project`.
  const secrets = Object.values(project.file.secrets);
  const hasSecretValues = secrets.some(({ content }) => content !== undefined);
  return hasSecretValues && form.Project ? undefined : form;
}

/** The first compose file as it is written, with the variables and further files that it needs. */
function writtenFiles({ read, file, absolute }: ParsedProject): SourceForm {
  const { texts: [first, ...overrides], folder, profiles } = read;
  // The variables and files that the parser has used, without values that the services do not show.
  const shown = read.usage.shown(file, read.inactive ?? []);
  const nameOf = (path: string) =>
    path.startsWith(`${folder}/`) ? path.slice(folder.length + 1) : path;
  const files = new Map([...shown.files].map(([path, text]) => [nameOf(path), text]));
  const variables = new Map(shown.variables);
  if (profiles.length > 0) variables.set("COMPOSE_PROFILES", [...new Set(profiles)].join(","));
  const rules = rulesOf(file);
  maybeDropDotEnv(files, variables, read.lookup, rules);
  // An override file outside the project's folder is kept under its name without the folder.
  const Overrides = overrides.map(({ name }) => nameOf(absolute(name)).replace(/^\/(.*\/)?/, ""));
  for (const [index, name] of Overrides.entries()) files.set(name, overrides[index]!.text);
  const Project = { Variables: sortedEntries(variables), Files: sortedEntries(files) };
  return {
    // Under Compose's rules, the text gets a line that says so. The cluster then reads it the same
    // way.
    File: withComposeRules(first!.text, rules === "compose"),
    // `wholeProject` checks the names and the size. `true` allows `.env` as a file.
    ...(variables.size + files.size > 0 && { Project: wholeProject(Project, undefined, true)! }),
    ...(Overrides.length > 0 && { Overrides }),
  };
}

/**
 * If `.env` is also an `env_file`, the cluster can make it from the variables. This function then
 * moves its content from `files` to `variables`, unless the shell has added or changed a variable.
 */
function maybeDropDotEnv(
  files: Map<string, string>,
  variables: Map<string, string>,
  lookup: Lookup,
  rules: Rules,
): void {
  const dotEnv = parseDotEnv(".env", files.get(".env") ?? "", lookup, () => {}, { rules });
  const hasAllVariables = [...variables].every(([name, value]) => dotEnv.get(name) === value);
  if (!hasAllVariables) return;
  for (const [name, value] of dotEnv) variables.set(name, value);
  const wasFile = files.delete(".env");
  // Without any variable, nothing else says that the file exists.
  if (wasFile && variables.size === 0) files.set(".env", "");
}

export function sortedEntries(
  values: ReadonlyMap<string, string>,
): { Name: string; Value: string }[] {
  return [...values].sort().map(([Name, Value]) => ({ Name, Value }));
}

/**
 * A digest of the stack as this client has parsed it. The manager parses the own form, and compares
 * its result with the digest.
 */
export async function meaningOf(project: ParsedProject): Promise<Meaning> {
  const Configs = Object.keys(configsWithoutContent(project.file));
  const text = comparedMeaning(project.stack, project.file, Configs);
  const Digest = await digestOf(text);
  return { Digest, Services: servicesWithAllFiles(project), Configs };
}

/** Parses the own form on this machine, and tells whether it gives the same stack as the files. */
export async function hasSameMeaning(project: ParsedProject, own: SourceForm): Promise<boolean> {
  const { stack, read, file } = project;
  try {
    const source = { ...own, Folder: { Path: read.folder, Home: read.home } };
    const needs = { services: servicesWithAllFiles(project), noDeps: true };
    const again = await readProject(stack, source, needs);
    // A config whose variable or file is kept has its data as content when it is read again.
    const configs = { ...again.file.configs, ...configsWithoutContent(file) };
    return meaning(desiredStack(stack, { ...again.file, configs })) ===
      meaning(desiredStack(stack, file));
  } catch {
    return false;
  }
}

/** The keys of the services whose files, such as env files, could all be read. */
function servicesWithAllFiles({ read, file }: ParsedProject): string[] {
  return Object.keys(file.services).filter((key) => !read.unread.has(key));
}

/** The configs whose data is in a file or a variable, and not in the compose file. */
function configsWithoutContent(file: StackFile): StackFile["configs"] {
  return filterValues(file.configs, (config) => config.content === undefined);
}

/** The merged form. It warns if the person's variables or files are lost in it. */
export function mergedForm(
  { stack, read, file }: ParsedProject,
  warn: (line: string) => void,
): SourceForm {
  const shown = read.usage.shown(file, read.inactive ?? []);
  if (shown.variables.size + shown.files.size > 0) {
    warn(
      "The cluster keeps the merged file with its variables filled in, because a secret has its value in the file, a build requires a variable, or a file is outside the project's folder.",
    );
  }
  return { File: wholeText(stack, file, read.unread) };
}
