/**
 * Loads a stack from the texts of its compose files: reads and merges them, selects the services of
 * the chosen profiles, and checks the result. The caller supplies the variables and the contents of
 * other files, so nothing here touches a disk.
 */
import { FleetError } from "../../../base/errors.ts";
import { filterValues } from "../../../base/records.ts";
import { basesOf, checkContexts } from "../build/build_order.ts";
import { checkNetworks, type Fail, type Note } from "../check/check_networks.ts";
import { checkReferences, checkSpecs } from "../check/check_stack.ts";
import { withLinkOrder } from "../convert/convert_networks.ts";
import { normalName } from "../naming.ts";
import { rulesEntry } from "../rules.ts";
import type { ServiceEntry, StackFile, VolumeEntry } from "../stack_file.ts";
import type { Remarks } from "../yaml/cursor.ts";
import { withOddSpace } from "../yaml/odd_spaces.ts";
import type { Source } from "../yaml/yaml_source.ts";
import { ComposeReader } from "./compose_reader.ts";
import {
  type ComposeText,
  hasPath,
  type LoadContext,
  type LoadOptions,
  type LoadState,
  newLoadState,
} from "./load_context.ts";
import { withoutUnusedFiles } from "./merge_compose.ts";
import { neededServices } from "./unread_files.ts";
import { withoutVariableValues } from "./variable_values.ts";

export type { ComposeText, LoadOptions };

export interface LoadedStack {
  readonly file: StackFile;
  /** The services that are left out because of their profiles. */
  readonly inactive?: readonly string[];
  readonly inactiveMounts?: InactiveMounts;
  /** The services of all profiles, if some are inactive. */
  readonly allServices?: StackFile["services"];
  /** For each service with a file that could not be read, that file's path. It must not start. */
  readonly unread: ReadonlyMap<string, string>;
  /** Notes for the user, such as the keys that have no effect. */
  readonly remarks: Remarks;
  /**
   * Values of the variables that hold the data of secrets and configs. Contains only variables that
   * are defined in the env files of included projects.
   */
  readonly variables: ReadonlyMap<string, string>;
}

/**
 * Reads, checks and merges compose files.
 * @throws FleetError invalid, with file, line and column, and without the value of a variable
 */
export async function loadStack(
  texts: readonly ComposeText[],
  options: LoadOptions,
): Promise<LoadedStack> {
  const state = newLoadState(options);
  const discreet = (message: string) => withoutVariableValues(message, state.uses);
  try {
    const loaded = await loadWith({ options, state }, texts);
    return { ...loaded, remarks: { ...loaded.remarks, notes: loaded.remarks.notes.map(discreet) } };
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    // An invisible non-breaking space can be the cause, and the error then says where it is.
    throw withOddSpace(new FleetError(error.kind, discreet(error.message)), state.texts);
  }
}

async function loadWith(context: LoadContext, texts: readonly ComposeText[]): Promise<LoadedStack> {
  const { options, state } = context;
  const merged = await new ComposeReader(context).readAll(texts);
  const file = withSelectedServices(merged, context);
  // A file that could not be read is an error only for a service that will start.
  for (const name of neededServices(file, options.needs)) state.unread.get(name)?.fail();
  checkStack(file, context);
  noteUnsetVariables(state);
  const inactive = Object.keys(merged.services).filter((name) =>
    !Object.hasOwn(file.services, name)
  );
  return {
    file: state.rules === "compose" ? withoutUnusedFiles(file) : file,
    inactive,
    ...(inactive.length > 0 && { inactiveMounts: inactiveMounts(merged, inactive) }),
    ...(inactive.length > 0 && { allServices: merged.services }),
    unread: new Map([...state.unread].map(([name, { path }]) => [name, path])),
    remarks: state.remarks,
    variables: state.variables,
  };
}

/**
 * The file as it is deployed. It has only the services of the selected profiles, and an `x-` key
 * that says whether it follows the rules of Compose or of Swarm.
 */
function withSelectedServices(merged: StackFile, { options, state }: LoadContext): StackFile {
  const { rules } = state;
  // Naming a service selects its profiles.
  const implied = (options.services ?? []).flatMap((name) => merged.services[name]?.profiles ?? []);
  const profiles = [...options.profiles ?? [], ...implied];
  const services = activeServices(withLinkOrder(merged.services, rules), profiles);
  return {
    ...merged,
    ...(merged.name && rules === "compose" ? { name: normalName(merged.name) } : {}),
    services,
    // Inactive services stay in `bases` if the builds of active ones need their images.
    ...basesOf(merged.services, services),
    extensions: { ...merged.extensions, ...rulesEntry(rules) },
  };
}

function checkStack(file: StackFile, { options, state }: LoadContext): void {
  const fail: Fail = (path, message) => {
    throw new FleetError("invalid", withPosition(state.sources, path, message));
  };
  const note: Note = (path, message) =>
    state.remarks.notes.push(withPosition(state.sources, path, message));
  // Without interpolation, build contexts and specs are incomplete and cannot be checked.
  const isInterpolated = options.interpolate !== false;

  checkReferences(file, fail, note);
  if (isInterpolated) checkContexts(file, fail);
  checkNetworks(file, fail, note);
  if (!isInterpolated) return;
  // An unset variable may have caused an error in a spec, so the message lists them.
  const hint = state.unset.size === 0 ? "" : ` (not set: ${unsetNames(state)})`;
  checkSpecs(options.stack ?? file.name, file, (path, message) => fail(path, message + hint));
}

const unsetNames = (state: LoadState): string => [...state.unset].sort().join(", ");

function noteUnsetVariables(state: LoadState): void {
  if (state.unset.size === 0) return;
  state.remarks.notes.push(
    state.unset.size === 1
      ? `the variable ${unsetNames(state)} is not set, so it is empty`
      : `the variables ${unsetNames(state)} are not set, so they are empty`,
  );
}

/**
 * Prefixes the message with the file, line and column of the key at `path`. If no file has that
 * key, the nearest parent key counts. If several files have it, the last one counts.
 */
function withPosition(
  sources: readonly Source[],
  path: readonly string[],
  message: string,
): string {
  for (let length = path.length; length > 0; length--) {
    const prefix = path.slice(0, length);
    const source = sources.findLast(({ root }) => hasPath(root, prefix));
    if (source) return `${source.at(prefix)}: ${path.join(".")}: ${message}`;
  }
  return `${path.join(".")}: ${message}`;
}

function activeServices(
  services: Readonly<Record<string, ServiceEntry>>,
  profiles: readonly string[],
): Record<string, ServiceEntry> {
  const isActive = ({ profiles: own = [] }: ServiceEntry) =>
    own.length === 0 || profiles.includes("*") || own.some((name) => profiles.includes(name));
  return filterValues(services, isActive);
}

interface InactiveMounts {
  /** The sources of bind mounts, and the files of secrets and configs. */
  readonly paths: readonly string[];
  /** The project's own local volumes, by their keys. */
  readonly volumes: Readonly<Record<string, VolumeEntry>>;
}

/**
 * Finds what the services of inactive profiles mount, because that is their app's data too.
 * @param file has the services of all profiles
 */
function inactiveMounts(file: StackFile, inactive: readonly string[]): InactiveMounts {
  const services = inactive.map((key) => file.services[key]!);
  const sourcesOf = (type: string): string[] =>
    services.flatMap(({ volumes = [] }) => volumes)
      .flatMap((use) => use.type === type ? use.source ?? [] : []);
  const volumes = sourcesOf("volume").map((key) => [key, file.volumes[key] ?? {}] as const)
    .filter(([, volume]) => !volume.external && !volume.driver_opts);
  const files = services.flatMap((service) => filesOf(file, service));
  return {
    paths: [...new Set([...sourcesOf("bind"), ...files])],
    volumes: Object.fromEntries(volumes),
  };
}

function filesOf(file: StackFile, { secrets = [], configs = [] }: ServiceEntry): string[] {
  return [
    ...secrets.flatMap(({ source = "" }) => file.secrets[source]?.file ?? []),
    ...configs.flatMap(({ source = "" }) => file.configs[source]?.file ?? []),
  ];
}
