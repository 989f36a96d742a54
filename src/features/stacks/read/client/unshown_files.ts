/**
 * Collects what a restore needs to write the project's files as they were, and the version lacks:
 * the files behind a merged text, and the variables and env files of inactive profiles.
 */
import { MAX_PROJECT_KIB } from "@/src/model/stacks/stack_project.ts";
import type { Unshown } from "../../records/model/stack.ts";
import { relativeTo } from "./read_paths.ts";
import { type ParsedProject, sortedEntries } from "./source_form.ts";

/**
 * Undefined if the version has all, or if the rest is too large.
 * @param isOfShell whether the shell has set this variable, so that no file needs its value
 */
export function unshownFiles(
  project: ParsedProject,
  isMerged: boolean,
  isOfShell: (name: string) => boolean,
): Unshown | undefined {
  const unshown = (isMerged ? behindMergedText : ofInactiveProfiles)(project, isOfShell);
  const bytes = new TextEncoder().encode(JSON.stringify(unshown)).length;
  return bytes <= MAX_PROJECT_KIB * 1024 ? unshown : undefined;
}

function behindMergedText(
  { read, file, absolute }: ParsedProject,
  isOfShell: (name: string) => boolean,
): Unshown {
  const { texts: [first, ...overrides], folder, profiles } = read;
  const { variables, files } = read.usage.all();
  const shown = read.usage.shown(file, read.inactive ?? []).variables;
  // Such as the token that a CI job gives to a build.
  for (const name of variables.keys()) {
    if (isOfShell(name) && !shown.has(name)) variables.delete(name);
  }
  if (profiles.length > 0) variables.set("COMPOSE_PROFILES", [...new Set(profiles)].join(","));
  for (const { name, text } of overrides) files.set(absolute(name), text);
  return {
    File: first!.text,
    Overrides: overrides.map(({ name }) => nameIn(folder, absolute(name))),
    Variables: sortedEntries(variables),
    Files: fileEntries(folder, files),
  };
}

/** What the version would have besides if all profiles were active. */
function ofInactiveProfiles(
  { read, file }: ParsedProject,
  isOfShell: (name: string) => boolean,
): Unshown | undefined {
  if (!read.allServices) return undefined;
  const shown = read.usage.shown(file, read.inactive ?? []);
  const all = read.usage.shown({ ...file, services: read.allServices }, []);
  const variables = [...all.variables]
    .filter(([name]) => !shown.variables.has(name) && !isOfShell(name));
  const files = [...all.files].filter(([path, text]) => shown.files.get(path) !== text);
  return { Variables: sortedEntries(new Map(variables)), Files: fileEntries(read.folder, files) };
}

const fileEntries = (folder: string, files: Iterable<[string, string]>): Unshown["Files"] =>
  sortedEntries(new Map(Array.from(files, ([path, text]) => [nameIn(folder, path), text])));

/** Such as `app.env` or `../all.env`. */
const nameIn = (folder: string, path: string): string =>
  relativeTo(folder, path).replace(/^\.\//, "");
