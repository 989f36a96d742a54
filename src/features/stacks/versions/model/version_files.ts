/**
 * Hides the secret values of a version's variables and small files, fills them in again from an
 * earlier version, and checks names and sizes.
 */
import { bad, FleetError } from "@/src/base/errors.ts";
import {
  MAX_PROJECT_KIB,
  type ProjectEntry,
  type StackProject,
} from "@/src/model/stacks/stack_project.ts";
import type { Version } from "../../records/model/stack.ts";

const MAX_ENTRIES = 500;
const MAX_NAME_CHARS = 200;

/** Matches an empty segment, `.`, `..`, a backslash or a control character. */
const BAD_PATH = /(^|\/)\.{0,2}(\/|$)|[\\\p{Cc}]/u;

/**
 * The version's stored project, or undefined if it has none.
 * @throws FleetError not-found if the project is lost
 */
function keptProject(version: Version | undefined): StackProject | undefined {
  if (version?.LostProject === undefined) return version?.Project;
  throw new FleetError(
    "not-found",
    `the secret ${version.LostProject} with the variables and files of ${version.Stack} was removed or replaced: enter them again in the dashboard`,
  );
}

/**
 * A version's project without its secret values, and without those that `current` has marked since.
 * @throws FleetError not-found
 */
export function shownProject(
  version: Version | undefined,
  current: Version | undefined,
): StackProject {
  const project = keptProject(version) ?? { Variables: [], Files: [] };
  const { Variables, Files } = withSecretMarks(project, current) ?? project;
  const shown = (entry: ProjectEntry) => entry.Secret ? { Name: entry.Name, Secret: true } : entry;
  return { Variables: Variables.map(shown), Files: Files.map(shown) };
}

/**
 * The project of a deployment with all values. Undefined if it has no project.
 * @param project the request's project; without it, the deployment gets that of `base`
 * @param base the version that has the values which the request leaves out
 * @param allowsDotEnv whether `.env` may be a file. Usually it consists of the variables.
 * @throws FleetError invalid, not-found
 */
export function wholeProject(
  project: StackProject | undefined,
  base: Version | undefined,
  allowsDotEnv: boolean = base?.Project?.Files.some(({ Name }) => Name === ".env") ?? false,
): StackProject | undefined {
  const given = project ?? keptProject(base);
  if (!given) return undefined;
  checkNames(given, allowsDotEnv);
  const hasAllValues = [...given.Variables, ...given.Files]
    .every(({ Value }) => Value !== undefined);
  // `keptProject` throws if the base's values are lost, so it is asked only if they are needed.
  const kept = hasAllValues ? undefined : keptProject(base);
  const whole = {
    Variables: given.Variables.map((entry) => withValue(entry, kept?.Variables)),
    Files: given.Files.map((entry) => withValue(entry, kept?.Files)),
  };
  if (new TextEncoder().encode(JSON.stringify(whole)).length > MAX_PROJECT_KIB * 1024) {
    bad(`the variables and files have more than ${MAX_PROJECT_KIB} KiB: use fleet up or Git`);
  }
  return whole;
}

/** Marks the entries as secret that are secret in `version`. Undefined if it has no such entry. */
export function withSecretMarks(
  project: StackProject,
  version: Version | undefined,
): StackProject | undefined {
  const { Variables = [], Files = [] } = version?.Project ?? {};
  if (![...Variables, ...Files].some(({ Secret }) => Secret)) return undefined;
  const marked = (entries: readonly ProjectEntry[], kept: readonly ProjectEntry[]) =>
    entries.map((entry) => {
      const wasSecret = kept.some(({ Name, Secret }) => Name === entry.Name && Secret);
      return wasSecret && entry.Value ? { ...entry, Secret: true } : entry;
    });
  return { Variables: marked(project.Variables, Variables), Files: marked(project.Files, Files) };
}

/** An entry without a value gets the kept value, and stays secret if that was secret. */
function withValue(entry: ProjectEntry, kept: readonly ProjectEntry[] | undefined) {
  const { Name } = entry;
  const old = entry.Value === undefined ? kept?.find((other) => other.Name === Name) : undefined;
  const Value = entry.Value ?? old?.Value;
  const Secret = Boolean(entry.Secret || old?.Secret);
  if (Value === undefined || (Secret && Value === "")) bad(`${Name} has no value: enter one`);
  return { Name, Value, Secret };
}

function checkNames({ Variables, Files }: StackProject, allowsDotEnv: boolean): void {
  if (Variables.length + Files.length > MAX_ENTRIES) {
    bad(`a stack has at most ${MAX_ENTRIES} variables and files: use fleet up or Git`);
  }
  for (const { Name } of Variables) {
    if (!/^[\w.-]+$/.test(Name)) bad(`"${Name}" is no variable name: use letters, digits and _`);
  }
  for (const { Name } of Files) {
    if (Name === ".env" && !allowsDotEnv) {
      bad("the file .env is made of the variables: paste it there");
    }
    if (Name.length > MAX_NAME_CHARS || BAD_PATH.test(Name)) {
      bad(`"${Name}" is no path beside the compose file: write it like conf/site.conf`);
    }
  }
  checkUnique(Variables);
  checkUnique(Files);
}

/** A name also counts as used if it is a folder in another name. */
function checkUnique(entries: readonly ProjectEntry[]): void {
  const names = entries.map(({ Name }) => Name);
  const twice = names.find((name, index) =>
    names.indexOf(name) < index || names.some((other) => other.startsWith(`${name}/`))
  );
  if (twice !== undefined) bad(`the name ${twice} is used twice: change or remove one`);
}
