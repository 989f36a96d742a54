/**
 * Makes the `.env` of a restored project, and the command that deploys it again as the same stack.
 * A stored `.env` comes back as it was, and what `.env` cannot take goes into the command.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { parseDotEnv, quoted } from "@/src/core/stack/variables/env_file.ts";
import { DEFAULT_FILES, OVERRIDE_FILES } from "@/src/core/stack/load/file_names.ts";
import { normalName } from "@/src/core/stack/naming.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import { withValues } from "@/src/core/stack/variables/env_layout.ts";
import { pathIn, type Project } from "../../records/core/stored_project.ts";

type Variables = ReadonlyMap<string, string>;

export interface ProjectSettings {
  /** The text of `.env`. Undefined if the version has its own, or if the project needs none. */
  readonly dotEnv: string | undefined;
  /** Whether `dotEnv` has variables that the former file lacked, apart from Compose's own. */
  readonly hasNewValues: boolean;
  /** The command that deploys the restored folder, such as `fleet up`. */
  readonly command: string;
}

/**
 * @param composeFiles the names of the first compose file and of its overrides
 * @param secretVariables the variables from which secrets and configs got their values
 */
export function projectSettings(
  project: Project,
  composeFiles: readonly string[],
  secretVariables: Variables,
): ProjectSettings {
  const { Variables: stored, Files } = project.version.Project ?? {};
  const versionVariables = new Map(stored?.map(({ Name, Value = "" }) => [Name, Value]));
  const storedDotEnv = Files?.find(({ Name }) => Name === ".env")?.Value;
  const neededVariables = new Map([
    ...versionVariables,
    ...secretVariables,
    ...composeVariables(project, composeFiles),
  ]);

  const { text, hasNewValues, variables } = storedDotEnv === undefined
    ? newDotEnv(project, versionVariables, neededVariables)
    : keptDotEnv(project, storedDotEnv, versionVariables);
  const assignments = shellAssignments(neededVariables, variables);
  return {
    dotEnv: text,
    hasNewValues,
    command: assignments + deployCommand(project, composeFiles),
  };
}

/** The `.env` of the restored folder. */
interface DotEnv {
  /** Undefined if no text must be written. */
  readonly text: string | undefined;
  readonly hasNewValues: boolean;
  /** What the file sets. */
  readonly variables: Variables;
}

/** Makes the `.env` for a version that has not stored one. */
function newDotEnv(project: Project, versionVariables: Variables, needed: Variables): DotEnv {
  if (isDotEnvReadByServices(project)) {
    // These services would see any further value as a variable of their own. They need the file
    // even if it is empty.
    return filledLayout(project, versionVariables);
  }
  const dotEnv = filledLayout(project, needed);
  return dotEnv.text === "" ? { ...dotEnv, text: undefined } : dotEnv;
}

/** A stored `.env` is restored with the other files. Only an empty one gives way to the layout. */
function keptDotEnv(project: Project, storedText: string, versionVariables: Variables): DotEnv {
  const dotEnv = filledLayout(project, variablesOfDotEnv(storedText, versionVariables));
  if (storedText === "" && layoutOf(project) !== "") return dotEnv;
  return { ...dotEnv, text: undefined };
}

/** The lines and comments of the former `.env`, without unused values. Empty if not saved. */
const layoutOf = ({ Folder }: Project): string => Folder.Origin?.OnDisk?.DotEnv ?? "";

/** The variables that a `.env` sets. Its values can refer to the `outer` variables. */
function variablesOfDotEnv(text: string, outer: Variables): Variables {
  const lookUp = (name: string) => outer.get(name);
  const ignoreUnsetVariable = (): void => {};
  return parseDotEnv(".env", text, lookUp, ignoreUnsetVariable, { rules: "compose" });
}

function isDotEnvReadByServices(project: Project): boolean {
  return Object.values(project.file.services).some(({ env_file = [] }) =>
    env_file.some(({ path }) => pathIn(project, path) === pathIn(project, ".env"))
  );
}

/** Names the project and its files, where Compose would not find them by itself. */
function composeVariables(
  { stack, Folder, file, folderName }: Project,
  composeFiles: readonly string[],
): Variables {
  const variables = new Map<string, string>();
  const defaultName = normalName(file.name ?? folderName ?? Folder.Path.split("/").at(-1)!);
  if (defaultName !== stack) variables.set("COMPOSE_PROJECT_NAME", stack);
  const [first = "", ...overrides] = composeFiles;
  const haveDefaultNames = DEFAULT_FILES.includes(first) && overrides.length <= 1 &&
    overrides.every((name) => OVERRIDE_FILES.includes(name));
  if (!haveDefaultNames && !needsFlags(composeFiles)) {
    variables.set("COMPOSE_FILE", composeFiles.join(":"));
  }
  return variables;
}

/**
 * Whether the first compose file is in a subfolder of the project. The command then needs
 * `--project-directory`, because no variable can name the project's folder.
 */
const needsFlags = ([first = ""]: readonly string[]): boolean => first.includes("/");

/** Puts the variables into the former file's layout, and appends those that have no line there. */
function filledLayout(project: Project, variables: Variables): DotEnv {
  // A line whose variable has no value becomes a comment that begins with `mark`. `filled.names`
  // has the variables that have found their line.
  const filled = withValues(layoutOf(project), variables, {
    rules: rulesOf(project.file),
    mark: "# Not in the backup: ",
  });
  const added = [...variables].filter(([name]) => !filled.names.has(name));
  const addedLines = added.map(([name, value]) => `${name}=${quoted(value)}\n`);
  const hasNewValues = added.some(([name]) => !name.startsWith("COMPOSE_"));
  return { text: filled.text + addedLines.join(""), hasNewValues, variables };
}

/**
 * `NAME=VALUE ` for each variable that `.env` lacks, to go before the command. The command is
 * printed and any value may be a password, so only Compose's own variables show theirs.
 */
function shellAssignments(needed: Variables, inFile: Variables): string {
  return [...needed].filter(([name, value]) => inFile.get(name) !== value)
    .map(([name, value]) => `${name}=${name.startsWith("COMPOSE_") ? shellWord(value) : "…"} `)
    .join("");
}

function deployCommand({ stack, file }: Project, composeFiles: readonly string[]): string {
  if (rulesOf(file) !== "compose") return `fleet stack deploy ${stack}`;
  if (!needsFlags(composeFiles)) return "fleet up";
  const flags = composeFiles.map((name) => `-f ${shellWord(name)}`).join(" ");
  return `fleet up --project-directory . ${flags}`;
}
