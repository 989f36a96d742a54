/** Reads the file by which a project's folder is known as a checkout: see `read/checkout.model.ts`. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { folderOf } from "@/src/core/stack/paths.ts";
import { decode } from "@/src/model/json.ts";
import { CHECKOUT_FILE } from "@/src/model/project_files/packed_files.ts";
import { CheckoutMark } from "../checkout.model.ts";
import type { FileEnvironment } from "./file_context.ts";

/**
 * Undefined if the folder is no checkout of this stack. Deployed under another name, a checkout is
 * an ordinary project with its own data.
 * @throws FleetError invalid if the file is damaged, or if the folder is another stack's clone
 */
export async function readCheckoutMark(
  env: FileEnvironment,
  folder: string,
  stack: string,
): Promise<CheckoutMark | undefined> {
  const mark = await markIn(env, folder);
  if (!mark || mark.Stack === stack) return mark;
  if (mark.CloneOf === undefined) return undefined;
  throw new FleetError(
    "invalid",
    `${folder} is the project of the clone ${mark.Stack}, and deploys only under that name: change ${stack} in its own folder`,
  );
}

/** The name of the clone whose project is in the folder, if there is one. */
export async function cloneIn(env: FileEnvironment, folder: string): Promise<string | undefined> {
  const mark = await markIn(env, folder);
  return mark?.CloneOf === undefined ? undefined : mark.Stack;
}

/**
 * A compose file from elsewhere names the original, and so does one in a subfolder of the clone's.
 * @param project the folder of a project that is no clone's
 * @throws FleetError invalid if that project lies in a clone's folder, or the command runs in one
 */
export async function checkOutsideClones(env: FileEnvironment, project: string): Promise<void> {
  for (const folder of new Set([project, env.cwd()].flatMap(withParents))) {
    const clone = await cloneIn(env, folder);
    if (clone === undefined) continue;
    throw new FleetError(
      "invalid",
      `${folder} belongs to the clone ${clone}, but the files of ${project} could mean its original: use the clone's own files, or leave its folder`,
    );
  }
}

function withParents(folder: string): string[] {
  const parent = folderOf(folder);
  return parent === folder ? [folder] : [folder, ...withParents(parent)];
}

async function markIn(env: FileEnvironment, folder: string): Promise<CheckoutMark | undefined> {
  const path = `${folder}/${CHECKOUT_FILE}`;
  const isFromGit = env.checkout !== undefined;
  if (isFromGit || !await env.exists(path)) return undefined;
  try {
    const text = new TextDecoder().decode(await env.readFile(path, "other"));
    return decode(CheckoutMark, maybeJson(text), CHECKOUT_FILE);
  } catch (error) {
    throw new FleetError(
      "invalid",
      `${path} cannot be read (${messageOf(error)}): use fleet stack checkout with a new folder`,
    );
  }
}

/** The environment in which `HOME` and `PWD` have the values of the project's former folder. */
export function withFormerPlaces(env: FileEnvironment, mark: CheckoutMark): FileEnvironment {
  const { HOME, PWD } = mark.Variables;
  const former = new Map([["HOME", HOME], ["PWD", PWD]]);
  const variable = (name: string) => former.get(name) ?? env.variable(name);
  return {
    variable,
    cwd: () => env.cwd(),
    readFile: (path, use) => env.readFile(path, use),
    exists: (path) => env.exists(path),
    stdin: env.stdin,
  };
}
