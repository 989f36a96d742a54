/**
 * Collects the variables for `${NAME}` in compose files. They come from the process environment,
 * from the files of `--env-file`, and from a project's `.env`.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { fileText } from "@/src/base/text_file.ts";
import type { Rules } from "@/src/core/stack/rules.ts";
import { parseDotEnv } from "@/src/core/stack/variables/env_file.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { type FileContext, isAbsent, throwRefusal } from "./file_context.ts";

interface EnvFile {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** Whether its values replace those of earlier files. */
  readonly overrides: boolean;
}

/** The process environment overrides env files, as in Docker Compose. */
export class Variables {
  readonly warnings: string[] = [];
  readonly #context: FileContext;
  readonly #values = new Map<string, string>();
  readonly #fixed = new Map<string, string>();
  /** The env files that were read, in their order. */
  readonly #files: EnvFile[] = [];
  #rules: Rules;
  /** The paths at which a `.env` was looked for. */
  readonly #triedPaths = new Set<string>();
  /** Whether the user expects `.env` to be read, so that its variables are not reported. */
  readonly #expectsDotEnv: boolean;

  constructor(context: FileContext, expectsDotEnv: boolean) {
    this.#expectsDotEnv = expectsDotEnv;
    this.#rules = expectsDotEnv ? "compose" : "swarm";
    this.#context = context;
  }

  readonly lookup: Lookup = (name) =>
    this.#fixed.get(name) ?? this.#context.env.variable(name) ?? this.#values.get(name);

  /** Neither the shell nor a file can give the project another name afterwards. */
  fixProjectName(name: string): void {
    this.#fixed.set("COMPOSE_PROJECT_NAME", name);
  }

  /** The variables that the env files name, with the values that count. */
  ofFiles(): Record<string, string> {
    return Object.fromEntries([...this.#values.keys()].map((name) => [name, this.lookup(name)!]));
  }

  /**
   * Parses the env files again by Compose's or Swarm's rules. Which rules count is only known once
   * the compose files are found, and finding them can need these variables.
   */
  useRules(rules: Rules): void {
    if (rules === this.#rules) return;
    this.#rules = rules;
    this.#values.clear();
    for (const file of this.#files.splice(0)) this.#add(file);
  }

  /**
   * Reads a file that the person has named. Its values replace those of earlier files.
   * @throws FleetError invalid if the file cannot be read
   */
  async readNamed(name: string): Promise<void> {
    let bytes: Uint8Array;
    try {
      bytes = await this.#context.env.readFile(name, "variables");
    } catch (error) {
      throw new FleetError("invalid", `--env-file ${name} cannot be read: ${messageOf(error)}`);
    }
    this.#add({ name, bytes, overrides: true });
  }

  /** Reads a folder's `.env`, if there is one; variables that are already set are kept. */
  async readDotEnv(folder: string): Promise<void> {
    const name = folder === "/" ? "/.env" : `${folder}/.env`;
    if (this.#triedPaths.has(name)) return;
    this.#triedPaths.add(name);
    let bytes: Uint8Array;
    try {
      bytes = await this.#context.env.readFile(name, "variables");
    } catch (error) {
      throwRefusal(error);
      const sentence = `${name} cannot be read: ${messageOf(error)}`;
      // A project's name and the paths of its data can depend on this file.
      if (this.#expectsDotEnv && !isAbsent(error)) {
        throw new FleetError("invalid", `${sentence}; make it readable, or give --env-file`);
      }
      if (!(error instanceof FleetError)) this.#warn(sentence);
      return;
    }
    const names = this.#add({ name, bytes, overrides: false });
    if (names.length > 0 && !this.#expectsDotEnv) {
      this.#context.warn(`Variables from ${name}: ${names.join(", ")}`);
    }
  }

  #warn(line: string): void {
    this.warnings.push(line);
    this.#context.warn(line);
  }

  /** Parses a file and keeps its values. Returns the names of its variables, sorted. */
  #add(file: EnvFile): string[] {
    const { name, bytes, overrides } = file;
    this.#files.push(file);
    const unset = new Set<string>();
    const values = parseDotEnv(
      name,
      fileText(name, bytes),
      this.lookup,
      (variable) => unset.add(variable),
      { rules: this.#rules },
    );
    if (unset.size > 0) {
      const names = [...unset].sort().join(", ");
      this.#warn(
        `${name}: unset variables, which become empty: ${names} (single quotes keep a dollar sign)`,
      );
    }
    for (const [key, value] of values) {
      if (overrides || !this.#values.has(key)) this.#values.set(key, value);
    }
    return [...values.keys()].sort();
  }
}
