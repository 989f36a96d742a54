/** Lets tests load compose files from strings, without a disk. */
import { FleetError } from "../../base/errors.ts";
import { ownValue } from "../../base/own_value.ts";
import { type DesiredStack, desiredStack } from "./convert/desired.ts";
import { type LoadedStack, loadStack } from "./load/load.ts";
import { readProject } from "./load/pasted_project.ts";

const PLACES = { folder: "/work", home: "/root" };

/** Loads compose texts as the files `a.yml`, `a2.yml`, … in the folder `/work`. */
export async function load(
  text: string | readonly string[],
  options: {
    variables?: Record<string, string>;
    files?: Record<string, string>;
    profiles?: string[];
  } = {},
): Promise<LoadedStack> {
  const texts = typeof text === "string" ? [text] : text;
  return await loadStack(
    texts.map((text, i) => ({ name: i === 0 ? "a.yml" : `a${i + 1}.yml`, text: text })),
    {
      places: PLACES,
      lookup: (name) => ownValue(options.variables, name),
      readText: (path) => {
        const found = options.files?.[path];
        return found === undefined
          ? Promise.reject(new FleetError("not-found", `no such file: ${path}`))
          : Promise.resolve(found);
      },
      ...(options.profiles ? { profiles: options.profiles } : {}),
    },
  );
}

/** Reads a text as a manager does if it gets no variables and no other files. */
export async function readPasted(stack: string, File: string): Promise<{ desired: DesiredStack }> {
  return { desired: desiredStack(stack, (await readProject(stack, { File })).file) };
}

/**
 * A compose file with the service `web`. `lines` are appended after its `image` line, and may also
 * add top-level keys.
 */
export const web = (lines: string): string => `services:\n  web:\n    image: x\n${lines}`;
