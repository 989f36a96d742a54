/**
 * Finds a project's compose files and the values of its variables, without parsing the compose
 * files. The flags come first, then `COMPOSE_FILE`, then the default names.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { fileText } from "@/src/base/text_file.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { ComposeText } from "@/src/core/stack/load/load.ts";
import { absolutePath, type BaseFolders, folderOf } from "@/src/core/stack/paths.ts";
import type { Rules } from "@/src/core/stack/rules.ts";
import type { Needs } from "@/src/core/stack/load/unread_files.ts";
import { type FileContext, type FileEnvironment, isAbsent, throwRefusal } from "./file_context.ts";
import { Variables } from "./variables.ts";
import type { Provide } from "./providers.ts";
import { DEFAULT_FILES, OVERRIDE_FILES } from "@/src/core/stack/load/file_names.ts";
import { removedClone } from "@/src/model/stacks/clone.ts";
import { isClone } from "../../records/is_clone.client.ts";
import { checkOutsideClones, cloneIn } from "./checkout_mark.ts";

/** The flags of all commands that read compose files. */
export interface ComposeFlags {
  readonly composeFile?: readonly string[];
  /** Writes a text that is merged over the files, for flags that change a service. */
  readonly override?: (project: UnparsedProject) => Promise<ComposeText>;
  /**
   * Runs the program of a service with `provider`. Only the command line runs programs that a file
   * names. Without this function, `provider` is refused.
   */
  readonly provide?: Provide;
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
  /** The services that the command starts, and whose files it therefore needs. By default all. */
  readonly needs?: Needs | undefined;
  /** Whether the files are read as Docker Compose or as Swarm reads them. */
  readonly rules?: Rules | undefined;
  /**
   * Returns the rules of a running stack, which count if neither the flags nor the files name any.
   */
  readonly remembered?: (stack: string) => Promise<Rules>;
  /** Set by `up` and `down`, which find the files and the name as Docker Compose does. */
  readonly project?: {
    /** The value of `--project-directory`. */
    readonly directory: string | undefined;
    /** The services that the command names. */
    readonly services: readonly string[];
  };
}

/** What is known of a project before its files are parsed. */
export interface UnparsedProject {
  readonly folder: string;
  readonly lookup: Lookup;
  /** The keys under the top-level `volumes`. This costs a quick pass over the files. */
  declaredVolumes(): Promise<readonly string[]>;
}

/** A stack's compose files and variables, before the files are parsed. */
export interface FoundFiles extends BaseFolders {
  readonly variables: Variables;
  readonly texts: readonly ComposeText[];
  readonly lookup: Lookup;
}

/**
 * Reads the compose files and the env files. Unless env files are named, `.env` is read in up to
 * two folders: where the search for compose files begins, because it can set `COMPOSE_FILE`, and in
 * the project's folder.
 * @throws FleetError invalid; not-found in the folder of a removed clone
 */
export async function findCompose(context: FileContext, flags: ComposeFlags): Promise<FoundFiles> {
  const { env, client } = context;
  const { project } = flags;
  const home = env.variable("HOME") ?? "/root";
  const here = { folder: env.cwd(), home };
  const givenFolder = project?.directory === undefined
    ? undefined
    : absolutePath(project.directory, here);
  const variables = new Variables(context, project !== undefined);
  const envFiles = namedEnvFiles(context, flags);
  for (const name of envFiles) await variables.readNamed(name);
  const readsDotEnv = envFiles.length === 0;

  let names = flags.composeFile ?? [];
  if (names.length === 0) {
    const start = givenFolder ?? here.folder;
    if (readsDotEnv) await variables.readDotEnv(start);
    names = filesOfVariable(context, variables.lookup) ??
      await (project ? projectFiles(env, start) : stackFiles(context));
  }
  const texts: ComposeText[] = [];
  for (const name of names) texts.push(await readComposeText(env, name));

  const folder = givenFolder ?? folderOfFirstFile(names, here);
  if (readsDotEnv) await variables.readDotEnv(folder);
  const clone = await cloneIn(env, folder);
  if (clone === undefined) await checkOutsideClones(env, folder);
  else {
    // A build or a pull would otherwise reach the original's tags, and `down` a new app of that name.
    if (client && !await isClone(client, clone)) throw removedClone(clone);
    variables.fixProjectName(clone);
  }
  return { texts, folder, home, variables, lookup: variables.lookup };
}

/** The files of `--env-file`, or else those of `COMPOSE_ENV_FILES`, with a warning. */
function namedEnvFiles(context: FileContext, flags: ComposeFlags): readonly string[] {
  if (flags.envFile) return flags.envFile;
  const names = splitList(context.env.variable("COMPOSE_ENV_FILES"), ",");
  if (names.length > 0) context.warn(`Variables from COMPOSE_ENV_FILES: ${names.join(", ")}`);
  return names;
}

/** A file from standard input, which has the name `-`, counts as one of the current folder. */
function folderOfFirstFile(names: readonly string[], here: BaseFolders): string {
  const first = names[0] ?? "-";
  return first === "-" ? here.folder : folderOf(absolutePath(first, here));
}

/** With Docker Compose, `--profile` replaces the variable. `fleet stack deploy` uses both. */
export function selectedProfiles({ project, profile }: ComposeFlags, lookup: Lookup): string[] {
  if (project && profile) return [...profile];
  return [...profile ?? [], ...splitList(lookup("COMPOSE_PROFILES"), ",")];
}

function splitList(text: string | undefined, separator: string): string[] {
  return (text ?? "").split(separator).map((name) => name.trim()).filter((name) => name !== "");
}

/** The files that `COMPOSE_FILE` lists, with a warning. Undefined if it lists none. */
function filesOfVariable(context: FileContext, lookup: Lookup): string[] | undefined {
  const names = splitList(lookup("COMPOSE_FILE"), lookup("COMPOSE_PATH_SEPARATOR") || ":");
  if (names.length === 0) return undefined;
  context.warn(`Compose files from COMPOSE_FILE: ${names.join(", ")}`);
  return names;
}

/**
 * Finds the default file and its override file for `fleet stack deploy`, which searches only the
 * current folder. Warns if it uses an override file.
 */
async function stackFiles(context: FileContext): Promise<string[]> {
  const file = await firstExisting(context.env, DEFAULT_FILES);
  if (file === undefined) {
    throw new FleetError(
      "invalid",
      `there is no ${DEFAULT_FILES[0]} in this folder: name the file with --compose-file`,
    );
  }
  const override = file === "docker-stack.yml"
    ? undefined
    : await firstExisting(context.env, OVERRIDE_FILES);
  if (override === undefined) return [file];
  context.warn(`${override} is merged over ${file}; -c ${file} leaves it out`);
  return [file, override];
}

/** Finds the default files in `start` or the nearest folder above, as Docker Compose does. */
async function projectFiles(env: FileEnvironment, start: string): Promise<string[]> {
  const composeNames = DEFAULT_FILES.filter((name) => name !== "docker-stack.yml");
  for (let folder = start;; folder = folderOf(folder)) {
    const file = await firstInFolder(env, folder, composeNames);
    if (file !== undefined) {
      const override = await firstInFolder(env, folder, OVERRIDE_FILES);
      return override === undefined ? [file] : [file, override];
    }
    // A clone's folder often lies inside the original's, which the search must not reach.
    const clone = await cloneIn(env, folder);
    if (clone !== undefined) {
      throw new FleetError(
        "invalid",
        `there is no compose.yaml in ${folder}, the folder of the clone ${clone}: go to its project, or name the file with --file`,
      );
    }
    if (folderOf(folder) === folder) break;
  }
  throw new NoProjectError(
    "invalid",
    `there is no compose.yaml in ${start} or above: name the file with --file`,
  );
}

/** No file was named, and the search has found none. */
export class NoProjectError extends FleetError {}

/** A file of the current folder keeps its short name, and any other gets its absolute path. */
function firstInFolder(
  env: FileEnvironment,
  folder: string,
  names: readonly string[],
): Promise<string | undefined> {
  if (folder === env.cwd()) return firstExisting(env, names);
  return firstExisting(env, names.map((name) => absolutePath(name, { folder, home: "" })));
}

/** The first of these files that exists, even if it cannot be read. */
async function firstExisting(
  env: FileEnvironment,
  names: readonly string[],
): Promise<string | undefined> {
  for (const name of names) {
    try {
      await env.readFile(name, "compose");
      return name;
    } catch (error) {
      throwRefusal(error);
      // Skipping this file would choose other settings, or the project of a folder above.
      if (!isAbsent(error)) return name;
    }
  }
  return undefined;
}

async function readComposeText(env: FileEnvironment, name: string): Promise<ComposeText> {
  let bytes: Uint8Array;
  try {
    bytes = name === "-" ? await env.stdin.readAll("compose") : await env.readFile(name, "compose");
  } catch (error) {
    throw new FleetError("invalid", `compose file ${name} cannot be read: ${messageOf(error)}`);
  }
  const title = name === "-" ? "stdin" : name;
  return { name: title, text: fileText(title, bytes) };
}
