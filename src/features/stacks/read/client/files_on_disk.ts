/**
 * A restore can write a project's folder again from the stack's version. This file notes what the
 * version alone does not say: the owners and modes of the files, and the layout of `.env`.
 */
import { fileText } from "@/src/base/text_file.ts";
import { withValues } from "@/src/core/stack/variables/env_layout.ts";
import { absolutePath, folderOf } from "@/src/core/stack/paths.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import type { OnDisk, PathAccess } from "../../records/model/stack.ts";
import type { FileEnvironment } from "./file_context.ts";
import type { StackInput } from "./stack_input.ts";
import { unshownFiles } from "./unshown_files.ts";

/** The most files whose owner and mode are noted. A restore makes any others private. */
const MAX_FILES = 200;
/** A restore writes a longer `.env` without its comments. */
const MAX_DOT_ENV_BYTES = 64 * 1024;

/** Describes how the project's files are on the disk, for the stack's new version. */
export async function onDisk(env: FileEnvironment, input: StackInput): Promise<OnDisk> {
  const dotEnv = inProject(input, ".env");
  const Access = await accessOfFiles(env, projectFiles(input));
  const isOfShell = (name: string): boolean => env.variable(name) !== undefined;
  const Unshown = unshownFiles(input.parsed, input.isMerged, isOfShell);
  const form = { ...(input.isMerged && { IsMerged: true }), ...(Unshown && { Unshown }) };
  // `paths.variables` is the last env file that was read. `Access` lists only files that exist.
  const usesDotEnv = input.paths.variables === dotEnv && Access.some(({ Path }) => Path === dotEnv);
  const DotEnv = usesDotEnv ? await dotEnvLayout(env, input, dotEnv, Unshown) : undefined;
  if (DotEnv === undefined) return { Access, ...form };
  // If the shell overrides a variable, the restored `.env` has the shell's value, which the file's
  // readers must not see. Without an entry in `Access`, only its owner can read it.
  const hasShellValue = DotEnv.matchAll(/^(\w+)=/gm).some(([, name]) => env.variable(name!));
  const shared = hasShellValue ? Access.filter(({ Path }) => Path !== dotEnv) : Access;
  return { Access: shared, DotEnv, ...form };
}

function inProject({ request: { Folder } }: StackInput, path: string): string {
  return absolutePath(path, { folder: Folder.Path, home: Folder.Home });
}

/** The absolute paths within the project's folder that a restore would write. */
function projectFiles(input: StackInput): string[] {
  const { request: { Folder, Project }, file, paths, isMerged } = input;
  const dotEnv = inProject(input, ".env");
  const secretsAndConfigs = [...Object.values(file.secrets), ...Object.values(file.configs)];
  const files = [
    // A merged text has the values of the variables in it, so it does not get the files' modes.
    ...isMerged ? [Folder.Path] : paths.compose,
    ...paths.variables === dotEnv ? [dotEnv] : [],
    ...secretsAndConfigs.flatMap((entry) => entry.file ?? []),
    // The other files that the compose file needs, such as env files.
    ...Project?.Files.map(({ Name }) => Name) ?? [],
    // A mounted path that is sent as an archive (`packed`) adds the folder above it.
    ...Folder.Paths?.flatMap(({ source, packed }) => packed ? folderOf(source) : []) ?? [],
  ];
  return files.map((path) => inProject(input, path))
    .filter((path) => `${path}/`.startsWith(`${Folder.Path}/`));
}

/** The owners and modes of the files, and of all folders above them. */
async function accessOfFiles(
  env: FileEnvironment,
  files: readonly string[],
): Promise<PathAccess[]> {
  const paths = new Set(files.slice(0, MAX_FILES));
  const found: PathAccess[] = [];
  // The loop also visits the folders that it adds.
  for (const Path of paths) {
    paths.add(folderOf(Path));
    const access = await env.accessOf?.(Path);
    if (access) found.push({ Path, ...access });
  }
  return found;
}

/**
 * The text of `.env` with its comments, and with only the values that the version has anyway.
 * Undefined if the file is unreadable or too long.
 */
async function dotEnvLayout(
  env: FileEnvironment,
  { request: { Project }, file }: StackInput,
  path: string,
  unshown: OnDisk["Unshown"],
): Promise<string | undefined> {
  const bytes = await env.readFile(path, "other").catch(() => undefined);
  if (!bytes || bytes.length > MAX_DOT_ENV_BYTES) return undefined;
  const variables = [...unshown?.Variables ?? [], ...Project?.Variables ?? []];
  const values = new Map(variables.map(({ Name, Value = "" }) => [Name, Value]));
  return withValues(fileText(path, bytes), values, { rules: rulesOf(file) }).text;
}
