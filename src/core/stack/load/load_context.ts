/**
 * What the steps of loading a stack share: the caller's options, and the state that grows while
 * files are read.
 */

import { FleetError, messageOf } from "../../../base/errors.ts";
import type { FileUse } from "../../../base/file_limits.ts";
import type { BaseFolders } from "../paths.ts";
import type { Rules } from "../rules.ts";
import { interpolateFile, type Lookup } from "../variables/interpolate.ts";
import { Cursor, noRemarks, type Remarks } from "../yaml/cursor.ts";
import { Expansion } from "../yaml/expansion.ts";
import { parseYaml, type Path, type Source, type Value, type Values } from "../yaml/yaml_source.ts";
import type { Needs, UnreadFile } from "./unread_files.ts";
import type { VariableUse } from "./variable_values.ts";

/** The text of a compose file. `name` is the file's path, used as a prefix in error messages. */
export interface ComposeText {
  readonly name: string;
  readonly text: string;
}

export interface LoadOptions {
  /** The base folder for relative paths (the first file's folder) and the user's home folder. */
  readonly places: BaseFolders;
  /** Returns the value of a variable; undefined if it is not set. */
  readonly lookup: Lookup;
  /** The stack's name if it is known; otherwise the file's top-level `name` is used. */
  readonly stack?: string;
  /**
   * Reads another file that is needed, such as an `env_file` or an included file. `path` is
   * absolute.
   * @throws FleetError not-found if there is no such file
   */
  readText(path: string, use: FileUse): Promise<string>;
  /** Called with each text that can have variables, as it is written. */
  readonly onText?: (source: Source, path: Path, template: string) => void;
  /** `false` keeps `${…}` unchanged. */
  readonly interpolate?: boolean;
  /**
   * Selected profiles; `*` selects all. Services that have profiles are left out unless one of
   * their profiles is selected.
   */
  readonly profiles?: readonly string[];
  /** Services that are read even if none of their profiles is selected. */
  readonly services?: readonly string[];
  /** Only the files of these services must be readable. By default, those of all active ones. */
  readonly needs?: Needs | undefined;
  /** Whether keys mean what they do in Compose or in Swarm, unless a file says. Default: Swarm. */
  readonly rules?: Rules | undefined;
}

/** The state of one load. All files share it, including those of included projects. */
export interface LoadState {
  readonly remarks: Remarks;
  /** The variables that a file uses without a default, and that have no value. */
  readonly unset: Set<string>;
  /** The variables whose values are in the files so far. */
  readonly uses: VariableUse[];
  /** The compose files so far, in the order in which they were read. */
  readonly sources: Source[];
  /** The texts of all compose files so far, by name. */
  readonly texts: Map<string, string>;
  /** The variables of included projects that hold the data of secrets and configs. */
  readonly variables: Map<string, string>;
  /** For each service, the first of its files that could not be read. */
  readonly unread: Map<string, UnreadFile>;
  /** Limits how large aliases, variables and further files can make the stack. */
  readonly expansion: Expansion;
  /** How many files were included so far, at all levels. */
  includedCount: number;
  rules: Rules;
}

/** An included project has its own options, with another folder and more variables. */
export interface LoadContext {
  readonly options: LoadOptions;
  readonly state: LoadState;
}

export function newLoadState(options: LoadOptions): LoadState {
  return {
    remarks: noRemarks(),
    unset: new Set(),
    uses: [],
    sources: [],
    texts: new Map(),
    variables: new Map(),
    unread: new Map(),
    expansion: new Expansion(),
    includedCount: 0,
    rules: options.rules ?? "swarm",
  };
}

/** Parses a compose file, and replaces its variables unless the options forbid that. */
export function parseSource({ options, state }: LoadContext, name: string, text: string): Source {
  state.texts.set(name, text);
  const source = parseYaml(name, text, state.expansion);
  // `kept` lists the keys whose `!reset` has no effect, because a merge key supplies them again.
  for (const path of source.kept) {
    new Cursor(source, path, null, state.remarks).note(
      "!reset leaves what the merge key (<<) brings, as with Docker Compose: write an empty value to be without it",
    );
  }
  if (options.interpolate === false) return source;
  const onUnset = (variable: string) => state.unset.add(variable);
  // The variables of the text that is being replaced. `onText` follows each text.
  const values = new Map<string, string>();
  const lookup: Lookup = (name) => {
    const value = options.lookup(name);
    if (value && name !== "COMPOSE_PROJECT_NAME") values.set(name, value);
    return value;
  };
  const onText: LoadOptions["onText"] = (source, path, template) => {
    for (const [name, value] of values) state.uses.push({ path, name, value });
    values.clear();
    options.onText?.(source, path, template);
  };
  return { ...source, root: interpolateFile(source, lookup, onUnset, onText) };
}

/** Reads the file that the key `at` names. @throws FleetError invalid, with the key's line */
export async function readNamedFile(
  { options }: LoadContext,
  at: Cursor,
  path: string,
  use: FileUse,
): Promise<string> {
  try {
    return await options.readText(path, use);
  } catch (error) {
    return at.fail(`${path} cannot be read: ${messageOf(error)}`);
  }
}

/** Whether an error of `readText` means that the file does not exist. */
export function isAbsent(error: unknown): boolean {
  return error instanceof FleetError && error.kind === "not-found";
}

export function hasPath(root: Value, path: Path): boolean {
  let value = root;
  for (const part of path) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return false;
    value = (value as Values)[part] ?? null;
  }
  return true;
}
