/**
 * The variables of a project that a compose file names under `include`. Such a project sees the
 * variables of the including project, and then those of its own `env_file` or `.env`.
 */

import { FleetError, messageOf } from "../../../base/errors.ts";
import type { StackFile } from "../stack_file.ts";
import { parseDotEnv } from "../variables/env_file.ts";
import type { Lookup } from "../variables/interpolate.ts";
import type { Cursor } from "../yaml/cursor.ts";
import type { Include } from "./include.ts";
import { isAbsent, type LoadContext, readNamedFile } from "./load_context.ts";

/**
 * Reads the included project's files of variables, and returns the function that looks its
 * variables up. `outer` is the including project.
 */
export async function includedLookup(outer: LoadContext, include: Include): Promise<Lookup> {
  const { options, state } = outer;
  const own = new Map<string, string>();
  const lookup: Lookup = (name) => options.lookup(name) ?? own.get(name);
  const addVariables = (path: string, text: string) => {
    const values = parseDotEnv(path, text, lookup, undefined, { rules: state.rules });
    for (const [name, value] of values) own.set(name, value);
  };
  if (include.envFiles) {
    for (const path of include.envFiles) {
      addVariables(path, await readNamedFile(outer, include.at, path, "variables"));
    }
    return lookup;
  }

  const path = include.folder === "/" ? "/.env" : `${include.folder}/.env`;
  const text = await readDefaultEnvFile(outer, path);
  if (text === undefined) return lookup;
  addVariables(path, text);
  // No compose file names this file, so the user is told which of its variables count.
  const effective = [...own.keys()].filter((name) => options.lookup(name) === undefined).sort();
  if (effective.length > 0) {
    state.remarks.notes.push(`Variables from ${path}: ${effective.join(", ")}`);
  }
  return lookup;
}

/** Undefined if the file is missing or unreadable. An unreadable file also gets a note. */
function readDefaultEnvFile(
  { options, state }: LoadContext,
  path: string,
): Promise<string | undefined> {
  return options.readText(path, "variables").catch((error) => {
    if (isAbsent(error)) return undefined;
    if (error instanceof FleetError) throw error;
    state.remarks.notes.push(`${path} cannot be read: ${messageOf(error)}`);
    return undefined;
  });
}

/**
 * An included project can take the data of a secret or config from one of its own variables. This
 * saves such values, because the data is needed later, when those variables are no longer in scope.
 */
export function keepDataVariables(
  outer: LoadContext,
  at: Cursor,
  included: StackFile,
  lookup: Lookup,
): void {
  const { variables } = outer.state;
  const entries = [...Object.values(included.secrets), ...Object.values(included.configs)];
  for (const { environment: name } of entries) {
    if (name === undefined) continue;
    const value = lookup(name);
    if (value === undefined || outer.options.lookup(name) !== undefined) continue;
    const earlier = variables.get(name);
    if (earlier !== undefined && earlier !== value) {
      at.fail(
        `the variable ${name} holds a secret or config here and in another included project, and differs; set it in the environment`,
      );
    }
    variables.set(name, value);
  }
}
