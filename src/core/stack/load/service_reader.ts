/**
 * Reads one service of a compose file completely: its own keys, what it inherits through `extends`,
 * and the contents of the files that it names, such as its `env_file`.
 */

import { messageOf } from "../../../base/errors.ts";
import { type BaseFolders, folderOf } from "../paths.ts";
import { readService } from "../read/read_service.ts";
import type { EnvFile, ServiceEntry } from "../stack_file.ts";
import { parseDotEnv, parseEnvFile, readDifferently } from "../variables/env_file.ts";
import type { Lookup } from "../variables/interpolate.ts";
import { Cursor } from "../yaml/cursor.ts";
import { readFields } from "../yaml/keys.ts";
import type { Path, Source } from "../yaml/yaml_source.ts";
import { localPath } from "./include.ts";
import { hasPath, isAbsent, type LoadContext, parseSource, readNamedFile } from "./load_context.ts";
import { mergeServices } from "./merge.ts";
import { mergeComposeServices } from "./merge_compose.ts";
import { pathsWithin, withoutPaths } from "./reset_paths.ts";
import { type ReadOwnFile, withSettingFiles } from "./setting_files.ts";

/** Maximum length of an `extends` chain. */
const MAX_EXTENDS = 16;

/** Null stands for a variable that is named without a value. */
type Environment = Record<string, string | null>;

export class ServiceReader {
  readonly #context: LoadContext;
  /** The files that `extends` has named so far, by path, so that each is parsed once. */
  readonly #extendedFiles = new Map<string, Source>();
  /** For each env file, the `env_file` key that names it. Messages point to that line. */
  readonly #envFileKeys = new WeakMap<EnvFile, Cursor>();

  constructor(context: LoadContext) {
    this.#context = context;
  }

  /** Reads the service at `at`. `resets` are the key paths that later compose files reset. */
  async read(service: string, at: Cursor, resets: readonly Path[]): Promise<ServiceEntry> {
    const { places, lookup } = this.#context.options;
    const readFile: ReadOwnFile = (key, path, isRequired) =>
      this.#readOwnFile(service, key, path, isRequired);

    // `expandsTo` counts towards the limits on the size of a stack, and throws beyond them.
    at.expandsTo("services", 1);
    const extended = await this.#readWithBases(at, places, [`${at.source.name} ${service}`]);
    const remaining = withoutPaths(extended, pathsWithin(at, resets));
    const withVariables = await this.#withEnvironment(remaining, readFile);
    const complete = await withSettingFiles(at, withVariables, lookup, readFile);
    at.expandsTo("characters", JSON.stringify(complete).length);
    return complete;
  }

  /**
   * Reads a service, merged over the service that it extends (its "base"). Env files are only
   * recorded here. `chain` lists the services so far as `FILE SERVICE`, to detect a cycle.
   */
  async #readWithBases(
    at: Cursor,
    places: BaseFolders,
    chain: readonly string[],
  ): Promise<ServiceEntry> {
    const { rules } = this.#context.state;
    const isEmptyBase = at.isNull && chain.length > 1;
    if (!at.isMap && !isEmptyBase) at.fail("must be a mapping with an image");
    const own = readService(at, places, rules);
    if (isEmptyBase) return own;
    for (const file of own.env_file ?? []) this.#envFileKeys.set(file, at.child("env_file"));

    const extension = at.child("extends");
    if (extension.isNull) return own;
    const base = await this.#readBase(extension, places, chain);
    const merge = rules === "compose" ? mergeComposeServices : mergeServices;
    return merge(withoutPaths(base, pathsWithin(at, at.source.cleared)), own);
  }

  /** Reads the service that the `extends` key at `at` names. */
  async #readBase(
    at: Cursor,
    places: BaseFolders,
    chain: readonly string[],
  ): Promise<ServiceEntry> {
    const { file, service = "" } = readExtends(at, places);
    const source = file === undefined ? at.source : await this.#extendedFile(at, file);
    const link = `${source.name} ${service}`;
    if (chain.includes(link) || chain.length >= MAX_EXTENDS) {
      at.fail(`the services extend one another without end: ${[...chain, link].join(" -> ")}`);
    }
    if (!hasPath(source.root, ["services", service])) {
      at.fail(`there is no service ${service} in ${source.name}`);
    }
    const root = new Cursor(source, [], source.root, this.#context.state.remarks);
    const basePlaces = file === undefined ? places : { ...places, folder: folderOf(file) };
    return this.#readWithBases(root.child("services").child(service), basePlaces, [...chain, link]);
  }

  async #extendedFile(at: Cursor, path: string): Promise<Source> {
    const known = this.#extendedFiles.get(path);
    if (known) return known;
    const text = await readNamedFile(this.#context, at, path, "compose");
    const source = parseSource(this.#context, path, text);
    this.#extendedFiles.set(path, source);
    return source;
  }

  /**
   * Reads a file that one service names; undefined if that fails. A failure is only recorded: it
   * becomes an error once it is known that the service starts.
   */
  async #readOwnFile(
    service: string,
    at: Cursor,
    path: string,
    isRequired = true,
  ): Promise<string | undefined> {
    const { options, state } = this.#context;
    const text = await options.readText(path, "service").catch((error) => {
      // An optional file may be missing, but if it exists, it must be readable.
      if (!isRequired && isAbsent(error)) return undefined;
      const fail = () => at.fail(`${path} cannot be read: ${messageOf(error)}`);
      if (!state.unread.has(service)) state.unread.set(service, { path, fail });
      return undefined;
    });
    at.expandsTo("characters", text?.length ?? 0);
    return text;
  }

  /**
   * Combines a service's env files with its own `environment`, which takes precedence. A name
   * without a value gets the value of the project's variable.
   */
  async #withEnvironment(entry: ServiceEntry, readFile: ReadOwnFile): Promise<ServiceEntry> {
    if (!entry.environment && !entry.env_file) return entry;
    const environment: Environment = {};
    for (const file of entry.env_file ?? []) {
      const text = await readFile(this.#envFileKeys.get(file)!, file.path, file.required);
      if (text === undefined) continue;
      const values = this.#context.state.rules === "compose" && !file.raw
        ? this.#parseAsCompose(file, text, entry, environment)
        : this.#parseLiterally(file, text);
      for (const [name, value] of values) environment[name] = value;
    }
    for (const [name, value] of Object.entries(entry.environment ?? {})) {
      environment[name] = value ?? this.#context.options.lookup(name) ?? null;
    }
    return { ...entry, environment };
  }

  /** Compose removes quotes and replaces variables, also those of the service's `earlier` files. */
  #parseAsCompose(
    file: EnvFile,
    text: string,
    entry: ServiceEntry,
    earlier: Environment,
  ): Map<string, string> {
    const { options, state } = this.#context;
    const lookup: Lookup = (name) => options.lookup(name) ?? entry.environment?.[name] ?? undefined;
    const onUnset = (name: string) => state.unset.add(name);
    return parseDotEnv(file.path, text, lookup, onUnset, { rules: "compose", earlier });
  }

  /** Swarm takes values as written. A note names those that Compose would read differently. */
  #parseLiterally(file: EnvFile, text: string): Map<string, string | null> {
    const names = file.raw ? "" : readDifferently(text).join(", ");
    if (names !== "") {
      this.#envFileKeys.get(file)!.note(
        `${file.path}: the value of ${names} keeps its quotes, comments, outer spaces and variables (Docker Compose removes or replaces them): take them out of the file, or write format: raw beside its path`,
      );
    }
    return parseEnvFile(file.path, text, this.#context.options.lookup);
  }
}

/** `extends` is the name of a service in the same file, or a mapping that can name another file. */
function readExtends(at: Cursor, places: BaseFolders): { file?: string; service?: string } {
  if (!at.isMap) return { service: at.text() };
  return readFields(at, {
    file: (value) => localPath(value, places),
    service: (value) => value.text(),
  });
}
