import { kindOf } from "@/src/base/errors.ts";
import { jsonText } from "@/src/base/printable.ts";
import { defined, filterValues, mapValues } from "@/src/base/records.ts";
import { configDocument, withoutVariables, yamlText } from "@/src/core/stack/write/config_text.ts";
import { builtImage, nameOf } from "@/src/core/stack/naming.ts";
import type { ServiceEntry, StackFile } from "@/src/core/stack/stack_file.ts";
import { mappingOf, namesIn } from "@/src/core/stack/load/written_merge.ts";
import type { Value, Values } from "@/src/core/stack/yaml/yaml_source.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { choice } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { readWritten, sortedKeys, variablesOf } from "./config_written.ts";
import { projectFlags, readProject, withDependencies } from "./project.ts";
import { show } from "../show.ts";
import { type Output, plainText } from "../render/table.ts";

type Flags = FlagsOf<typeof define>;

const DIGESTS = 'is not possible: "fleet stack export" has the digests that run';

const define = (command: FleetCommand) =>
  command.argument("[service...]", "Only these, and the services that they depend on")
    .value("--format <word>", "yaml or json (default yaml)", choice("yaml", "json"))
    .value("--hash <services>", "Print a hash of the settings of these services (a,b or *)")
    .flag("--images", "Print the names of the images")
    .flag("--models", "Print the names of the models")
    .flag("--networks", "Print the names of the networks")
    .flag("--no-consistency", "Also print files that cannot be deployed")
    .flag("--no-env-resolution", "Do not read the services' env_file")
    .flag("--no-interpolate", "Do not replace ${…}")
    .flag("--no-path-resolution", "Keep relative paths")
    .value("-o, --output <file>", "Write to this file")
    .flag("--profiles", "Print the names of the profiles")
    .flag("-q, --quiet", "Only check the files")
    .flag("--services", "Print the names of the services")
    .flag("--variables", "Print the variables in the files, with their defaults")
    .flag("--volumes", "Print the names of the volumes")
    .ignored("--no-normalize")
    .refused("--environment", "is not possible: --variables lists the variables in the files")
    .refused("--lock-image-digests", DIGESTS).refused("--resolve-image-digests", DIGESTS)
    .examples("fleet compose config --services", "fleet compose config --format json web");

export const verb = defineVerb({
  define,
  async run(context, named, flags) {
    const { env, print } = context;
    const hashed = flags.hash?.split(",").filter((key) => key !== "*");
    const model = await readModel(context, hashed ?? named, flags);
    if (flags.quiet) return;
    const lines = hashed ? await hashLines(model, hashed) : namesAsked(model, flags);
    if (lines) return new Set(lines.sort()).forEach((line) => print(line));
    const output = flags.variables
      ? renderVariables(model, flags.format)
      : flags.format === "json"
      ? `${jsonText(model, 2)}\n`
      : yamlText(model);
    if (flags.output === undefined) show(env, output);
    else await env.replaceFile(flags.output, new TextEncoder().encode(plainText(output)));
  },
});

/** The long form, unless a flag leaves out a step that it needs. */
async function readModel(context: VerbContext, keys: readonly string[], flags: Flags) {
  const interpolate = !flags.noInterpolate && !flags.variables;
  const profile = flags.profiles && { profile: ["*"] };
  const written = async () => {
    const how = { interpolate, resolvesPaths: !flags.noPathResolution, ...profile };
    const model = await readWritten(context, projectFlags(context), keys, how);
    return sortedKeys(interpolate ? withoutVariables(model) : model) as Values;
  };
  if (!interpolate && keys.length > 0) {
    const flag = flags.variables ? "--variables" : "--no-interpolate";
    context.warn(`With ${flag}, the output has all services`);
  }
  if (!interpolate || flags.noEnvResolution || flags.noPathResolution) return await written();
  try {
    const needsFiles = namesAsked({}, flags) === undefined;
    const { name, file, providers } = await readProject(context, keys, {
      warns: true,
      needsFiles,
      ...profile,
    });
    if (providers.length > 0) return await written();
    const { allResources = false } = projectFlags(context);
    return longForms(resolved(name, file, withDependencies(file, keys), allResources));
  } catch (error) {
    if (flags.noConsistency && kindOf(error) === "invalid") return await written();
    throw error;
  }
}

function namesAsked(model: Values, flags: Flags): string[] | undefined {
  const section = (["services", "volumes", "networks"] as const).find((key) => flags[key]);
  if (section) return namesIn(model[section]);
  const listed = (key: string, read: (entry: Values, name: string) => string | string[]) =>
    Object.entries(mappingOf(model[key])).flatMap(([name, one]) => read(mappingOf(one), name));
  if (flags.models) return listed("models", ({ model }) => model ? String(model) : []);
  if (flags.profiles) return listed("services", ({ profiles }) => namesIn(profiles));
  if (!flags.images) return undefined;
  return listed(
    "services",
    ({ image }, key) => String(image ?? builtImage(`${model["name"]}`, key, {})),
  );
}

function hashLines(model: Values, keys: readonly string[]): Promise<string[]> {
  const services = mappingOf(model["services"]);
  return Promise.all((keys.length > 0 ? keys : Object.keys(services)).map(async (key) => {
    const bytes = new TextEncoder().encode(yamlText(sortedKeys(services[key])));
    return `${key} ${new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex()}`;
  }));
}

function renderVariables(model: Value, format: Flags["format"]): Output {
  // A use with a default or a demand says more than a plain one.
  const uses = Map.groupBy(variablesOf(model), ({ Name }) => Name).values()
    .map((all) => all.find((one) => one.Required || one.DefaultValue) ?? all[0]!).toArray()
    .sort((a, b) => a.Name < b.Name ? -1 : 1);
  const byName = Object.fromEntries(uses.map((use) => [use.Name, use]));
  if (format === "json") return `${jsonText(byName, 4)}\n`;
  if (format === "yaml") {
    const lowered = mapValues(
      byName,
      (use) =>
        Object.fromEntries(Object.entries(use).map(([key, value]) => [key.toLowerCase(), value])),
    );
    return yamlText(lowered, 4);
  }
  return {
    rows: [
      ["NAME", "REQUIRED", "DEFAULT VALUE", "ALTERNATE VALUE"],
      ...uses.map((use) => [use.Name, String(use.Required), use.DefaultValue, use.PresenceValue]),
    ],
  };
}

/** As Compose prints a project: with its name, and only the volumes and networks that it uses. */
function resolved(
  name: string,
  file: StackFile,
  keys: readonly string[],
  hasAll: boolean,
): StackFile {
  const services = mapValues(
    filterValues(
      file.services,
      (entry) => keys.length === 0 || keys.some((key) => file.services[key] === entry),
    ),
    // The variables of `env_file` are in `environment` by now.
    ({ env_file: _, ...entry }): ServiceEntry =>
      entry.network_mode || Object.keys(entry.networks ?? {}).length > 0
        ? entry
        : { ...entry, networks: { default: {} } },
  );
  const used = <T extends { name?: string; external?: boolean }>(
    declared: Readonly<Record<string, T>>,
    keysOf: (entry: ServiceEntry) => string[],
  ) =>
    Object.fromEntries(
      [...Object.values(services).flatMap(keysOf), ...hasAll ? Object.keys(declared) : []]
        .map((key) => [key, { ...declared[key], name: nameOf(name, key, declared[key]) } as T]),
    );
  return {
    ...{ ...file, name, services },
    networks: used(file.networks, ({ networks = {} }) => Object.keys(networks)),
    volumes: used(
      file.volumes,
      ({ volumes = [] }) =>
        volumes.flatMap(({ type, source }) => type === "volume" && source || []),
    ),
  };
}

/** Scripts that read Compose's output expect the long forms of ports and dependencies. */
function longForms(file: StackFile): Values {
  const document = configDocument(file) as Values;
  for (const [key, { ports, depends_on }] of Object.entries(file.services)) {
    Object.assign(
      mappingOf(mappingOf(document["services"])[key]),
      defined({
        depends_on,
        ports: ports?.map((port) => defined({ ...port, published: port.published?.toString() })),
      }),
    );
  }
  return document;
}
