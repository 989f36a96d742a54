/**
 * Finds a project's compose files, decides by whose rules they are read (Docker Compose's or
 * Swarm's), and parses and merges them. This is the client's one full parse of a project.
 */
import { mappingOf } from "@/src/core/stack/load/written_merge.ts";
import type { FileUse } from "@/src/base/file_limits.ts";
import { writtenModel } from "@/src/core/stack/load/written_model.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { type ComposeText, type LoadedStack, loadStack } from "@/src/core/stack/load/load.ts";
import { normalName } from "@/src/core/stack/naming.ts";
import { projectName, topLevelText } from "@/src/core/stack/load/project_name.ts";
import { type Rules, RULES_KEY } from "@/src/core/stack/rules.ts";
import { fileText } from "@/src/base/text_file.ts";
import type { FileContext } from "./file_context.ts";
import {
  type ComposeFlags,
  findCompose,
  type FoundFiles,
  selectedProfiles,
} from "./find_compose.ts";
import { withoutProviders } from "./providers.ts";
import { Usage } from "./used_files.ts";

export interface ReadStack extends LoadedStack {
  /** The folder in which relative paths begin. */
  readonly folder: string;
  /** The person's home folder, for paths that begin with `~`. */
  readonly home: string;
  /** The variables and files that the parser has asked for. */
  readonly usage: Usage;
  /** The selected profiles. */
  readonly profiles: readonly string[];
  /** The warnings about the files' content, for the deployment's record. */
  readonly warnings: string[];
  /** The name by the rules of Docker Compose, if the flags ask for a project. */
  readonly project?: string | undefined;
  readonly texts: readonly ComposeText[];
  /** The one of `texts` that `flags.override` has written. */
  readonly override: ComposeText | undefined;
  readonly lookup: Lookup;
}

/** Reads the compose files, and warns about unsupported options. @throws FleetError invalid */
export async function readCompose(
  context: FileContext,
  flags: ComposeFlags,
  options: { readonly interpolate?: boolean; readonly stack?: string | undefined } = {},
): Promise<ReadStack> {
  const found = await findCompose(context, flags);
  const { folder, home, variables } = found;
  // Only commands that work as Docker Compose does have `flags.project`, and derive a missing name.
  const project = flags.project &&
    (options.stack ?? projectName(found.texts, folder, found.lookup));
  const stack = options.stack ?? project;
  const rules = await chooseRules(found, flags, stack);
  variables.useRules(rules);
  const lookup = rules === "compose" ? withProjectName(found, stack) : found.lookup;
  const profiles = selectedProfiles(flags, lookup);
  const named = flags.project?.services ?? [];
  const readText = async (path: string, use: FileUse) =>
    fileText(path, await context.env.readFile(path, use));
  const reading = { places: { folder, home }, lookup, readText, profiles };
  const declaredVolumes = async () => {
    const options = { ...reading, interpolate: true, resolvesPaths: false };
    return Object.keys(mappingOf((await writtenModel(found.texts, options))["volumes"]));
  };
  const override = await flags.override?.({ folder, lookup, declaredVolumes });
  const written = override ? [...found.texts, override] : found.texts;
  // A service with `provider` is a program on this machine. The programs run now, and a generated
  // override file takes these services out, and gives their variables to the others.
  const providersText = flags.provide && await withoutProviders(written, {
    ...reading,
    name: project ?? "",
    keys: named,
    variables: () => variables.ofFiles(),
    warn: (line) => context.warn(line),
  }, flags.provide);
  const texts = providersText ? [...written, providersText] : written;
  const usage = new Usage();
  const loaded = await loadStack(
    texts,
    usage.watch({
      ...reading,
      interpolate: options.interpolate ?? true,
      ...(stack === undefined ? {} : { stack }),
      rules,
      needs: flags.needs,
      services: named,
    }),
  );
  const remarks = remarkLines(loaded.remarks);
  for (const line of remarks) context.warn(line);
  // Naming a service also selects its profiles.
  const profilesOfNamed = named.flatMap((key) => loaded.file.services[key]?.profiles ?? []);
  return {
    ...loaded,
    folder,
    home,
    usage,
    warnings: [...variables.warnings, ...remarks],
    profiles: [...profiles, ...profilesOfNamed],
    texts,
    override,
    project,
    lookup: (name) => lookup(name) ?? loaded.variables.get(name),
  };
}

/**
 * The rules that the file names count first, then the flag, then the rules of the running stack.
 */
async function chooseRules(
  found: FoundFiles,
  flags: ComposeFlags,
  stack: string | undefined,
): Promise<Rules> {
  const named = topLevelText(RULES_KEY, found.texts, found.lookup) ?? flags.rules ??
    await flags.remembered?.(stack ?? writtenName(found) ?? "");
  return named === "compose" ? "compose" : "swarm";
}

/**
 * The project's name from `name:` in the files, or else from the variable. Undefined without both.
 */
function writtenName({ texts, lookup }: FoundFiles): string | undefined {
  return topLevelText("name", texts, lookup) ?? lookup("COMPOSE_PROJECT_NAME");
}

function normalWrittenName(found: FoundFiles): string | undefined {
  const written = writtenName(found);
  return written ? normalName(written) : written;
}

/** By the rules of Docker Compose, a file can use its project's name as a variable. */
function withProjectName(found: FoundFiles, stack: string | undefined): Lookup {
  const project = stack ?? normalWrittenName(found);
  if (project === undefined) return found.lookup;
  return (name) => name === "COMPOSE_PROJECT_NAME" ? project : found.lookup(name);
}

function remarkLines({ unsupported, notes }: LoadedStack["remarks"]): string[] {
  if (unsupported.size === 0) return [...notes];
  const options = [...unsupported].sort(([a], [b]) => a < b ? -1 : 1)
    .map(([key, places]) => `${key} (${places.join(", ")})`);
  return [`Ignoring unsupported options: ${options.join(", ")}`, ...notes];
}
