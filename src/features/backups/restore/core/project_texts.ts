/**
 * Makes the text files of a restored project from its version: the compose files, `.env`, and the
 * other files that the compose file names.
 */
import { withRelativeSources } from "@/src/core/stack/project_files/relative_sources.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import { withComposeRules } from "@/src/core/stack/write/rules_line.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import type { ProjectItem } from "../../records/model/project_folder.ts";
import { pathIn, type Project } from "../../records/core/stored_project.ts";
import { EXECUTABLE, packed, PRIVATE, PUBLIC } from "./packed_item.ts";

/**
 * fleet adds a line to a stored compose file to say that Compose's rules apply, and not Swarm's.
 * Removing that line means parsing the file, so a file longer than this keeps it.
 */
const MAX_PARSED_CHARS = 64 * 1024;

/** `$PWD` in all its spellings, and the escape `$$`, which must be skipped. */
const PWD_OR_DOLLAR = /\$(\$|PWD\b|\{PWD(:?[-?][^{}]*)?\})/g;

/** Such a path means the same in YAML with and without quotes. */
const PLAIN_PATH = /^[\p{L}\p{N}/._ @+()-]+$/u;

interface TextFile {
  readonly name: string;
  readonly text: string;
  readonly role: ProjectItem["role"];
}

/**
 * The text files in the order of writing.
 * @param dotEnv a new text for `.env`; undefined to keep the version's own `.env`, if it has one
 */
export function textItems(
  project: Project,
  composeFiles: readonly string[],
  dotEnv: string | undefined,
): ProjectItem[] {
  return textFiles(project, dotEnv).map(({ name, text, role }): ProjectItem => {
    const path = pathIn(project, `./${name}`);
    const content = composeFiles.includes(name) ? withFormerPwd(project, text) : text;
    const mode = role === "named" ? modeOfNamedFile(project, path, text) : PRIVATE;
    return { path, role, packed: packed(content, mode) };
  });
}

/** The first compose file, and then the "overrides" that are merged over it. */
export function composeFileNames(project: Project): string[] {
  const overrides = project.version.Overrides ?? [];
  return [firstFileOf(project), ...overrides.map((name) => nameOnDisk(project, name))];
}

/** The name of the first compose file. It is a guess if the version has not kept the name. */
const firstFileOf = ({ Folder }: Project): string => Folder.Origin?.File ?? "compose.yaml";

/**
 * The version has only the base name of an override file from another folder. If the first compose
 * file has the same name, the override gets a prefix.
 */
function nameOnDisk(project: Project, name: string): string {
  const clashes = name === firstFileOf(project) && project.version.Overrides?.includes(name);
  return clashes ? `override.${name}` : name;
}

/** The version's own files, then `.env`, and at the end the first compose file. */
function textFiles(project: Project, dotEnv: string | undefined): TextFile[] {
  const { version, Folder } = project;
  const files: TextFile[] = [];
  // `version.Project` has the other files and the variables that the compose file needs.
  for (const { Name, Value = "", Secret } of version.Project?.Files ?? []) {
    if (Name === ".env" && dotEnv !== undefined) continue;
    // `named` is the role of any other file that the compose file names.
    const otherRole = Secret ? "secret" : "named";
    const role = version.Overrides?.includes(Name) ? "compose" : otherRole;
    files.push({ name: nameOnDisk(project, Name), text: Value, role });
  }
  if (dotEnv !== undefined) {
    // A `.env` with the guessed name of the compose file is of use only together with that file.
    const namesGuessedFile = !Folder.Origin?.File && dotEnv.includes("COMPOSE_FILE=");
    files.push({ name: ".env", text: dotEnv, role: namesGuessedFile ? "compose" : "variables" });
  }
  return [...files, { name: firstFileOf(project), text: composeText(project), role: "compose" }];
}

/**
 * The mode of a file that the compose file names. It is private, with one exception: a service
 * mounts the file, and the deployment did not read it from the folder (`Folder.Paths`). An edit in
 * the cluster has added such a file, so it gets the mode that `pasted_files.ts` gives it.
 */
function modeOfNamedFile({ Folder, file }: Project, path: string, text: string): number {
  const mounts = Object.values(file.services).flatMap(({ volumes = [] }) => volumes);
  const addedMounts = mounts
    .filter(({ source }) => !Folder.Paths?.some(({ Source }) => Source === source));
  const isMounted = addedMounts.some(({ source }) => source && overlaps(source, path));
  if (!isMounted) return PRIVATE;
  return text.startsWith("#!") ? EXECUTABLE : PUBLIC;
}

/** The compose file as the person wrote it: without fleet's added line, and with relative paths. */
function composeText({ version, Folder, file }: Project): string {
  if (version.File.length > MAX_PARSED_CHARS) return version.File;
  // With `false`, `withComposeRules` removes the line.
  const text = rulesOf(file) === "compose" ? withComposeRules(version.File, false) : version.File;
  // A version without `Project` has one merged text, in which the mounts' paths are absolute.
  return version.Project ? text : withRelativeSources(text, Folder.Paths ?? []);
}

/**
 * A shell sets `PWD`, whatever `.env` says. If the project was deployed through a link, `$PWD/data`
 * would now name another, empty folder. So the text gets the former path in its place.
 */
function withFormerPwd({ version, Folder }: Project, text: string): string {
  const pwd = version.Project?.Variables.find(({ Name }) => Name === "PWD")?.Value;
  if (!pwd || pwd === Folder.Path || !PLAIN_PATH.test(pwd)) return text;
  return text.replace(PWD_OR_DOLLAR, (found) => found === "$$" ? found : pwd);
}
