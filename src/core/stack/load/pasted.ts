/**
 * Loads a "pasted" compose file: one that reaches a manager as text, and so has no folder. Its
 * relative paths are resolved under a placeholder folder, and `asWritten` turns them back.
 */
import { FleetError } from "../../../base/errors.ts";
import { configText } from "../write/config_text.ts";
import type { DesiredStack } from "../convert/desired.ts";
import { type ComposeText, type LoadedStack, type LoadOptions, loadStack } from "./load.ts";
import { builtImage, nameOf, runsBuiltImage } from "../naming.ts";
import { rulesEntry, rulesOf } from "../rules.ts";
import type { ServiceEntry, StackFile } from "../stack_file.ts";
import { NO_NEEDS } from "./unread_files.ts";
import { mapValues } from "../../../base/records.ts";
import { standbyEntry } from "../standby_key.ts";

/**
 * A pasted compose file has no folder. Its relative paths are resolved under this placeholder, so
 * that they can be recognised afterwards.
 */
const NOWHERE = "/the-folder-of-the-file";
/** Maximum number of `..` segments that a relative path can have and still be recognised. */
const MAX_UP = 32;
/**
 * Name of a placeholder folder. A pasted file is treated as if it were inside `MAX_UP` nested
 * folders with this name. Each `..` in a relative path removes one of these folders, so the
 * resolved path shows how many `..` segments the user wrote. The placeholder name must not be a
 * prefix of a real folder's name.
 */
const ABOVE = "/the-folder-above";
/** The placeholders for `.` and for `~`. */
const FOLDER = `${NOWHERE}${ABOVE.repeat(MAX_UP)}`;
const HOME = `${FOLDER}/the-home-folder`;
/** Matches `HOME`, `FOLDER` or an ancestor of `FOLDER`. The group has the `ABOVE`s that remain. */
const RELATIVE = new RegExp(`${HOME}|${NOWHERE}((?:${ABOVE}){0,${MAX_UP}})`, "g");

/** Turns the placeholder paths in `text` back into the relative paths that the user wrote. */
export function asWritten(text: string): string {
  return text.replaceAll(RELATIVE, (_, remainingFolders?: string) => {
    const isHome = remainingFolders === undefined;
    if (isHome) return "~";
    const remainingDepth = remainingFolders.length / ABOVE.length;
    const stepsUp = MAX_UP - remainingDepth;
    return stepsUp === 0 ? "." : Array(stepsUp).fill("..").join("/");
  });
}

/** The remarks of a load as lines for the user. */
export function notesOf({ unsupported, notes }: LoadedStack["remarks"]): string[] {
  const keys = [...unsupported.keys()].sort();
  return [...(keys.length > 0 ? [`without effect: ${keys.join(", ")}`] : []), ...notes];
}

/**
 * Loads `text`, with the files `overrides` merged over it. Without `options`, it can use no
 * variables and no other files. Errors show relative paths as the user wrote them.
 */
export async function loadPasted(
  stack: string,
  text: string,
  options: Partial<LoadOptions> = {},
  overrides: readonly ComposeText[] = [],
): Promise<LoadedStack> {
  try {
    return await loadStack([{ name: "compose.yaml", text }, ...overrides], {
      stack,
      places: { folder: FOLDER, home: HOME },
      lookup: () => undefined,
      readText: (path) => {
        const shown = asWritten(path).replace(/^\.\//, "");
        const sentence = `a pasted file cannot read ${shown}: use fleet stack deploy where it is`;
        return Promise.reject(new FleetError("invalid", sentence));
      },
      ...options,
    });
  } catch (error) {
    throw error instanceof FleetError
      ? new FleetError(error.kind, asWritten(error.message), { cause: error })
      : error;
  }
}

/**
 * Removes secret values from the compose text. They are stored in the cluster, and only tasks may
 * read them.
 * @throws FleetError invalid
 */
export async function withoutSecretValues(stack: string, text: string): Promise<string> {
  // A file can hold a secret's value only under the key `content`.
  if (!text.includes("content")) return text;
  // Load with all profiles enabled, so that the returned text keeps every service. If that fails,
  // load with none enabled, as the deployment does. An error in a service that will not be deployed
  // must not reject the file. With `NO_NEEDS`, no service's `env_file` has to be readable.
  const { file } = await loadPasted(stack, text, { profiles: ["*"] }).catch(() =>
    loadPasted(stack, text, { needs: NO_NEEDS })
  );
  const entries = Object.entries(file.secrets);
  if (!entries.some(([, { content }]) => content !== undefined)) return text;
  // A secret with a value becomes a reference to the secret that the cluster has.
  const secrets = Object.fromEntries(entries.map(([key, entry]) => [
    key,
    entry.content === undefined ? entry : { name: nameOf(stack, key, entry), external: true },
  ]));
  // Top-level `x-` fields may contain a secret's value. Only those with an effect stay: the
  // choice between the rules of Compose and of Swarm, and the standby.
  const extensions = { ...rulesEntry(rulesOf(file)), ...standbyEntry(file) };
  return asWritten(configText({ ...file, secrets, extensions }));
}

/**
 * The merged file as one text that needs no other files and no variables.
 * @param unread the path of a file that could not be read, by service. Such a service gets the path
 *   as a required `env_file`, so that it can never start without that file.
 */
export function wholeText(stack: string, file: StackFile, unread?: LoadedStack["unread"]): string {
  // Leave out the keys that depend on the file's folder or on the options of this deployment.
  const services = mapValues(file.services, (entry, name): ServiceEntry => {
    const { env_file: _files, profiles: _profiles, build: _build, ...own } = entry;
    const path = unread?.get(name);
    const portable = path === undefined ? own : { ...own, env_file: [{ path, required: true }] };
    // In place of `build`, the service names the image that the cluster stores for it.
    return runsBuiltImage(entry, file)
      ? { ...portable, image: builtImage(stack, name, entry) }
      : portable;
  });
  return configText({ ...file, services });
}

/**
 * Returns a canonical string for comparing stacks. Secret values and the contents of referenced
 * files are left out, because the cluster stores them. The inline `content` of a config is
 * included.
 */
export function meaning({ files, ...rest }: DesiredStack): string {
  const secretsAndConfigs = files.map(({ kind, name, entry }) => {
    const content = kind === "config" ? entry.content : undefined;
    return [kind, name, entry.labels, content];
  });
  return JSON.stringify({ ...rest, files: secretsAndConfigs });
}
