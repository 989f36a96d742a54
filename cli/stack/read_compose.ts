import { FleetError, messageOf } from "../../src/base/errors.ts";
import { parseDotEnv } from "../../src/core/stack/env_file.ts";
import type { Lookup } from "../../src/core/stack/interpolate.ts";
import { loadStack } from "../../src/core/stack/load.ts";
import type { ComposeText, LoadedStack } from "../../src/core/stack/load.ts";
import { absolutePath, folderOf } from "../../src/core/stack/paths.ts";
import { fileText } from "../text_file.ts";
import type { FleetCommand } from "../fleet_command.ts";
import type { FileContext, FileEnvironment } from "./file_context.ts";

/** Flags of all verbs that read compose files. */
export interface ComposeFlags {
  readonly composeFile?: readonly string[];
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
}

export function addComposeFlags(command: FleetCommand): FleetCommand {
  return command
    .list(
      "-c, --compose-file <path>",
      "Compose file, - for standard input; later files override earlier ones",
    )
    .list("--env-file <path>", "File of variables for ${…} (default .env beside the first file)")
    .list("--profile <name>", "Include the services of this profile");
}

/** Default compose file names. The first file that exists is used. */
const DEFAULT_FILES = [
  "compose.yaml",
  "compose.yml",
  "docker-stack.yml",
  "docker-compose.yml",
  "docker-compose.yaml",
];
/**
 * Override file names. The first file that exists is merged over the default compose file, as in
 * Docker Compose.
 */
const OVERRIDE_FILES = [
  "compose.override.yml",
  "compose.override.yaml",
  "docker-compose.override.yml",
  "docker-compose.override.yaml",
];

export interface ReadStack extends LoadedStack {
  readonly texts: readonly ComposeText[];
  readonly lookup: Lookup;
}

/** Reads the compose files, and warns about unsupported options. @throws FleetError invalid */
export async function readCompose(
  context: FileContext,
  flags: ComposeFlags,
  options: { readonly interpolate?: boolean; readonly stack?: string | undefined } = {},
): Promise<ReadStack> {
  const { env } = context;
  const home = env.variable("HOME") ?? "/root";
  const here = { folder: env.cwd(), home };
  const variables = new Variables(context);
  const envFiles = flags.envFile ?? listed(env.variable("COMPOSE_ENV_FILES"), ",");
  if (!flags.envFile && envFiles.length > 0) {
    context.warn(`Variables from COMPOSE_ENV_FILES: ${envFiles.join(", ")}`);
  }
  for (const name of envFiles) await variables.readNamed(name);
  const beside = async (folder: string) => {
    if (envFiles.length === 0) await variables.readBeside(folder);
  };
  let names = flags.composeFile ?? [];
  if (names.length === 0) {
    await beside(here.folder);
    names = await unnamedFiles(context, variables.lookup);
  }
  const texts: ComposeText[] = [];
  for (const name of names) texts.push(await readFile(env, name));
  const [first = "-"] = names;
  const folder = first === "-" ? here.folder : folderOf(absolutePath(first, here));
  await beside(folder);
  const { lookup } = variables;
  const loaded = await loadStack(texts, {
    places: { folder, home },
    lookup,
    readText: async (path) => fileText(path, await env.readFile(path)),
    interpolate: options.interpolate ?? true,
    ...(options.stack === undefined ? {} : { stack: options.stack }),
    profiles: [...flags.profile ?? [], ...listed(lookup("COMPOSE_PROFILES"), ",")],
  });
  const { unsupported, notes } = loaded.remarks;
  if (unsupported.size > 0) {
    const list = [...unsupported].sort(([a], [b]) => a < b ? -1 : 1)
      .map(([key, places]) => `${key} (${places.join(", ")})`);
    context.warn(`Ignoring unsupported options: ${list.join(", ")}`);
  }
  for (const note of notes) context.warn(note);
  return { ...loaded, texts, lookup: (name) => lookup(name) ?? loaded.variables.get(name) };
}

function listed(text: string | undefined, separator: string): string[] {
  return (text ?? "").split(separator).map((name) => name.trim()).filter((name) => name !== "");
}

/**
 * Returns the files listed in COMPOSE_FILE, or else the default compose file and its override file.
 * Warns if COMPOSE_FILE or an override file is used.
 */
async function unnamedFiles(context: FileContext, lookup: Lookup): Promise<string[]> {
  const named = listed(lookup("COMPOSE_FILE"), lookup("COMPOSE_PATH_SEPARATOR") || ":");
  if (named.length > 0) {
    context.warn(`Compose files from COMPOSE_FILE: ${named.join(", ")}`);
    return named;
  }
  const file = await firstThere(context.env, DEFAULT_FILES);
  if (file === undefined) {
    throw new FleetError(
      "invalid",
      `there is no ${DEFAULT_FILES[0]} in this folder: name the file with --compose-file`,
    );
  }
  const override = file === "docker-stack.yml"
    ? undefined
    : await firstThere(context.env, OVERRIDE_FILES);
  if (override === undefined) return [file];
  context.warn(`${override} is merged over ${file}; -c ${file} leaves it out`);
  return [file, override];
}

async function firstThere(
  env: FileEnvironment,
  names: readonly string[],
): Promise<string | undefined> {
  for (const name of names) {
    try {
      await env.readFile(name);
      return name;
    } catch (error) {
      throwRefusal(error);
    }
  }
  return undefined;
}

/**
 * Rethrows `error` if it is a FleetError other than `not-found`. Ignores all other errors.
 * @throws FleetError
 */
function throwRefusal(error: unknown): void {
  if (error instanceof FleetError && error.kind !== "not-found") throw error;
}

async function readFile(env: FileEnvironment, name: string): Promise<ComposeText> {
  let bytes: Uint8Array;
  try {
    bytes = name === "-" ? await env.stdin.readAll() : await env.readFile(name);
  } catch (error) {
    throw new FleetError("invalid", `compose file ${name} cannot be read: ${messageOf(error)}`);
  }
  const called = name === "-" ? "stdin" : name;
  return { name: called, text: fileText(called, bytes) };
}

/**
 * Variables for interpolation. The process environment overrides env files, as in Docker Compose.
 */
class Variables {
  readonly #context: FileContext;
  readonly #found = new Map<string, string>();
  readonly #read = new Set<string>();

  constructor(context: FileContext) {
    this.#context = context;
  }

  readonly lookup: Lookup = (name) => this.#context.env.variable(name) ?? this.#found.get(name);

  /** @throws FleetError invalid if the file cannot be read */
  async readNamed(name: string): Promise<void> {
    let bytes: Uint8Array;
    try {
      bytes = await this.#context.env.readFile(name);
    } catch (error) {
      throw new FleetError("invalid", `--env-file ${name} cannot be read: ${messageOf(error)}`);
    }
    this.#take(name, bytes, true);
  }

  /** Reads a folder's `.env`, if there is one; variables that are already set are kept. */
  async readBeside(folder: string): Promise<void> {
    const name = folder === "/" ? "/.env" : `${folder}/.env`;
    if (this.#read.has(name)) return;
    this.#read.add(name);
    let bytes: Uint8Array;
    try {
      bytes = await this.#context.env.readFile(name);
    } catch (error) {
      throwRefusal(error);
      if (!(error instanceof FleetError)) {
        this.#context.warn(`${name} cannot be read: ${messageOf(error)}`);
      }
      return;
    }
    const names = this.#take(name, bytes, false);
    if (names.length > 0) this.#context.warn(`Variables from ${name}: ${names.join(", ")}`);
  }

  /** @returns the names of the file's variables, sorted */
  #take(name: string, bytes: Uint8Array, replace: boolean): string[] {
    const unset = new Set<string>();
    const values = parseDotEnv(
      name,
      fileText(name, bytes),
      this.lookup,
      (variable) => unset.add(variable),
    );
    if (unset.size > 0) {
      this.#context.warn(
        `${name}: unset variables, which become empty: ${
          [...unset].sort().join(", ")
        } (single quotes keep a dollar sign)`,
      );
    }
    for (const [key, value] of values) {
      if (replace || !this.#found.has(key)) this.#found.set(key, value);
    }
    return [...values.keys()].sort();
  }
}
