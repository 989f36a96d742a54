/** Finds the project that a verb of `fleet compose` is about, and its services in the cluster. */
import { FleetError } from "@/src/base/errors.ts";
import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { segment } from "@/src/client/query.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { neededServices, NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import type { Provide, Provider } from "@/src/features/stacks/read/client/providers.ts";
import { NoProjectError } from "@/src/features/stacks/read/client/find_compose.ts";
import type { ReadStack } from "@/src/features/stacks/read/client/read_compose.ts";
import { readNames } from "@/src/features/stacks/read/client/read_names.ts";
import type {
  DeployTarget,
  EngineFacts,
  ProjectState,
} from "@/src/features/stacks/overview/project_state.model.ts";
import { unknownService } from "@/src/features/stacks/request/unknown_service.model.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { oldContainers } from "../project/compose_project.ts";
import { composeFlags } from "../project/project_flags.ts";
import { readTakeover } from "../project/takeover_record.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import type { VerbContext } from "../verb.ts";
import type { GroupFlags } from "./group.ts";
import { plainProjects } from "./plain_projects.ts";

export interface ProjectService {
  /** The service's name in the compose file. */
  readonly key: string;
  readonly service: ApiService;
}

export interface Project {
  readonly name: string;
  /** Undefined if only a name chooses the project, or with `namesOnly`. */
  readonly file: StackFile | undefined;
  /** The variables of the environment and of `.env`. */
  readonly lookup: Lookup;
  /** The deployed services among the named ones, or else among the file's active ones. */
  readonly services: readonly ProjectService[];
  /** Finds these services in a later list of the project's services. */
  readonly choose: (all: readonly ApiService[]) => ProjectService[];
  /** The deployed services that the file has under no profile. */
  readonly orphans: readonly ProjectService[];
  /** The active services with `provider`, unless the person has named services. */
  readonly providers: readonly Provider[];
  /** All deployed services. */
  readonly deployed: readonly ProjectService[];
  /** The containers of `run`, with keys such as `web-run-1a2b3c`. They are in no other list. */
  readonly oneOffs: readonly ProjectService[];
  /** The tasks of all these services when the project was found, without their variables. */
  readonly tasks: readonly ApiTask[];
  readonly nodeName: (id: string) => string;
  /** With `inspect`: what the engines say about the running containers, by their ids. */
  readonly engines: ReadonlyMap<string, EngineFacts>;
  /** Only with `target`. */
  readonly target: DeployTarget | undefined;
}

/** What the manager adds to its answer on request. */
type Extras = Readonly<Partial<Record<"inspect" | "target", boolean>>>;

/** The flags before the verb. */
export const projectFlags = ({ groupFlags = {} }: VerbContext): GroupFlags => groupFlags;

/** Whether a verb prints only problems and results. */
export const isQuiet = (context: VerbContext, { quiet }: { readonly quiet?: boolean }): boolean =>
  quiet ?? (projectFlags(context).progress ?? context.env.variable("COMPOSE_PROGRESS")) === "quiet";

async function read(
  context: VerbContext,
  keys: readonly string[],
  { warns = false, needsFiles = false, ...more }: ReadOptions = {},
) {
  const flags = { ...projectFlags(context), ...more };
  const providers: Provider[] = [];
  const provide: Provide = (provider) => {
    providers.push(provider);
    return Promise.resolve({});
  };
  const { readCompose } = await import("@/src/features/stacks/read/client/read_compose.ts");
  const unprinted: string[] = [];
  const stack = await readCompose(
    warns ? context : { ...context, warn: (line) => void unprinted.push(line) },
    { ...composeFlags(flags, keys), provide, ...(!needsFiles && { needs: NO_NEEDS }) },
    { stack: flags.projectName },
  );
  const { file, lookup, project, inactive = [] } = stack;
  checkStackName(project!);
  const active = Object.keys(file.services);
  /**
   * Hands the files to a deployment, and prints their warnings. Undefined if the deployment must
   * read them itself, to run the providers or to judge a file that could not be read.
   */
  const forDeployment = (): ReadStack | undefined => {
    if (providers.length > 0 || stack.unread.size > 0) return undefined;
    for (const line of unprinted) context.warn(line);
    return stack;
  };
  return { name: project!, file, lookup, active, inactive, providers, forDeployment };
}

/** After a mistake, the whole reader runs, because it names the place and the way out. */
const readOnlyNames = (context: VerbContext, keys: readonly string[]) => {
  const flags = projectFlags(context);
  return readNames({ ...context, warn: () => {} }, composeFlags(flags, keys), flags.projectName)
    .then((names) => ({ ...names, file: undefined, providers: [] }), () => read(context, keys));
};

interface ReadOptions {
  /** Whether the services' own files, such as an `env_file`, must be readable. */
  readonly needsFiles?: boolean;
  /** Whether the remarks on the files are printed. */
  readonly warns?: boolean;
  readonly profile?: readonly string[];
}

/**
 * Reads the project's files, without a request to the cluster.
 * @throws FleetError invalid for a mistake in the files, or a service that they lack
 */
export async function readProject(
  context: VerbContext,
  keys: readonly string[],
  options: ReadOptions = {},
): ReturnType<typeof read> {
  const found = await read(context, keys, options);
  checkKeys(keys, Object.keys(found.file.services));
  return found;
}

function checkKeys(keys: readonly string[], known: readonly string[]): void {
  const unknown = keys.find((key) => !known.includes(key));
  if (unknown !== undefined) throw unknownService(unknown, known);
}

/**
 * As with Compose, `-p` without `-f` needs no files, and neither does COMPOSE_PROJECT_NAME.
 * @param keys services that the person has named
 * @param namesOnly for verbs that only look for containers: the services' settings stay unread
 * @throws FleetError invalid for a mistake in the files, or a service that the project lacks
 */
export async function findProject(
  context: VerbContext,
  keys: readonly string[],
  { namesOnly = false, ...extras }: Extras & { readonly namesOnly?: boolean } = {},
): Promise<Project> {
  const { projectName, file: names } = projectFlags(context);
  const variable = (name: string) => context.env.variable(name);
  const withoutFiles = (name: string) => ({
    name,
    file: undefined,
    active: undefined,
    inactive: [],
    providers: [],
    lookup: variable,
  });
  const inFiles = projectName === undefined || names
    ? await (namesOnly ? readOnlyNames : read)(context, keys).catch((error) => {
      const name = variable("COMPOSE_PROJECT_NAME");
      if (!name || !(error instanceof NoProjectError)) throw error;
      return withoutFiles(name);
    })
    : withoutFiles(projectName);
  return await projectInCluster(context, keys, inFiles, extras);
}

/** What the files say about a project. */
interface ProjectInFiles extends Pick<Project, "name" | "file" | "lookup" | "providers"> {
  /** The services that the profiles enable. Undefined if only a name chooses the project. */
  readonly active: readonly string[] | undefined;
  readonly inactive: readonly string[];
}

/** The second half of {@link findProject}, for a verb that has read the files already. */
export async function projectInCluster(
  context: VerbContext,
  keys: readonly string[],
  { name, file, lookup, active, inactive, providers }: ProjectInFiles,
  extras: Extras = {},
): Promise<Project> {
  checkStackName(name);
  const path = `/fleet/stacks/${segment(name)}/state`;
  const state = await context.client.get<ProjectState<ApiService, ApiTask>>(path, {
    query: extras,
  });
  const written = [...active ?? [], ...inactive];
  const withKeys = (services: readonly ApiService[]): ProjectService[] =>
    services.map((service) => {
      const { Name = "" } = service.Spec;
      const key = [...written, ...keys].find((key) => stackService(name, key) === Name);
      return { key: key ?? Name.replace(`${name}_`, ""), service };
    }).sort((a, b) => naturalCompare(a.key, b.key));
  const all = withKeys(state.Services);
  const deployed = all.filter(({ service }) => !isOneOff(service.Spec));
  const known = [...new Set([...active ?? [], ...deployed.map(({ key }) => key)])];
  if (known.length > 0) checkKeys(keys, known);
  const isWanted = ({ key, service }: ProjectService) =>
    !isOneOff(service.Spec) &&
    (keys.length > 0 ? keys.includes(key) : !active || active.includes(key));
  return {
    ...{ name, file, lookup, deployed },
    providers: keys.length > 0 ? [] : providers,
    oneOffs: all.filter((one) => !deployed.includes(one)),
    services: all.filter(isWanted),
    choose: (services) => withKeys(services).filter(isWanted),
    orphans: deployed.filter(({ key }) => active && !written.includes(key)),
    tasks: state.Tasks,
    nodeName: (id) => state.NodeNames[id] ?? id,
    engines: new Map(Object.entries(state.Engines ?? {})),
    target: state.Target,
  };
}

/**
 * Like {@link findProject}, for the verbs that would seem to succeed on a project that they cannot
 * reach: a script may copy a database's files after `stop`.
 * @param givesBack whether the verb undoes an unfinished takeover, which is then no obstacle
 * @param stops whether the verb stops the project, so that the other nodes count too
 * @param inspect whether the verb needs the project's `engines`
 * @throws FleetError conflict if Docker Compose runs the project on the connected node
 */
export async function openProject(
  context: VerbContext,
  keys: readonly string[],
  { givesBack = false, stops = false, namesOnly = false, inspect = false } = {},
): Promise<Project> {
  const project = await findProject(context, keys, { namesOnly, inspect });
  const { name, deployed } = project;
  const old = deployed.length > 0 ? [] : await oldContainers(context.client, name);
  if (old.length === 0) {
    if (stops && deployed.length === 0) await checkOtherNodes(context, name);
    return project;
  }
  const recorded = givesBack ? (await readTakeover(context.client, name)).containers : [];
  if (recorded.some(({ id }) => old.some((one) => one.id === id))) return project;
  throw new FleetError(
    "conflict",
    `the project ${name} still belongs to Docker Compose: use "docker compose", or take it over with "fleet compose up -d"`,
  );
}

async function checkOtherNodes(context: VerbContext, name: string): Promise<void> {
  const found = (await plainProjects(context, false)).find(({ Name }) => Name === name);
  if (!found) return;
  throw new FleetError(
    "conflict",
    `the project ${name} still belongs to Docker Compose on ${found.Node}: use "docker compose" there, or see "fleet compose ls" to take it over`,
  );
}

/** The services `keys` and their dependencies. */
export function withDependencies(file: StackFile | undefined, keys: readonly string[]): string[] {
  return [...new Set([...keys, ...file ? neededServices(file, { services: keys }) : []])];
}
