/**
 * Handles services with `provider`, which have no container. A program on this machine creates
 * them, and the cluster only gets the variables of its answer, in a generated override file.
 */
import { FleetError } from "@/src/base/errors.ts";
import { filterValues, mapValues } from "@/src/base/records.ts";
import type { ComposeText } from "@/src/core/stack/load/load.ts";
import { chosenServices, mappingOf, pairsOf } from "@/src/core/stack/load/written_merge.ts";
import { writtenModel, type WrittenOptions } from "@/src/core/stack/load/written_model.ts";
import type { Values } from "@/src/core/stack/yaml/yaml_source.ts";

export interface Provider {
  readonly project: string;
  /** The service's name in the compose file. */
  readonly key: string;
  readonly program: string;
  readonly options: readonly (readonly [name: string, value: string])[];
  /** The variables of the project's `.env`. */
  readonly variables: Readonly<Record<string, string>>;
}

/** Runs a provider's program, and returns the variables for the services that depend on it. */
export type Provide = (provider: Provider) => Promise<Readonly<Record<string, string>>>;

interface Project extends Pick<WrittenOptions, "places" | "lookup" | "readText"> {
  readonly name: string;
  /** Called only for a provider, because a large `.env` takes long to list. */
  readonly variables: () => Provider["variables"];
  /** The services that the person has named. */
  readonly keys: readonly string[];
  readonly profiles: readonly string[];
  warn(line: string): void;
}

/**
 * Calls `provide` for each provider that the chosen services need.
 * @returns a file that takes all providers out of the project; undefined if it has none
 * @throws FleetError invalid
 */
export async function withoutProviders(
  texts: readonly ComposeText[],
  project: Project,
  provide: Provide,
): Promise<ComposeText | undefined> {
  const mayHaveProviders = texts.some(({ text }) => /\b(provider|include|extends)\b/.test(text));
  if (!mayHaveProviders) return undefined;
  // The loader reports a mistake in the files, with its place.
  const model = await writtenModel(texts, { ...project, interpolate: true, resolvesPaths: false })
    .catch((): Values => ({}));
  const services = mapValues(mappingOf(model["services"]), mappingOf);
  const providers = filterValues(services, (service) => Boolean(service["provider"]));
  if (Object.keys(providers).length === 0) return undefined;
  const chosen = Object.keys(chosenServices(services, project.keys, project.profiles));
  const needed = Object.entries(providers).filter(([key]) => chosen.includes(key))
    .map(([key, service]) => providerOf(project, key, service));
  const provided = new Map<string, Provider["variables"]>();
  for (const provider of needed) provided.set(provider.key, await provide(provider));
  const isProvider = (key: string): boolean => Object.hasOwn(providers, key);
  const lines = Object.entries(services).flatMap(([key, service]) =>
    isProvider(key)
      ? `  ${JSON.stringify(key)}: !reset null`
      : dependentLines(key, service, { project, isProvider, provided })
  );
  return { name: "providers", text: ["services:", ...lines, ""].join("\n") };
}

/** The lines that give a service the variables of its providers, in place of the dependencies. */
function dependentLines(
  key: string,
  service: Values,
  { project, isProvider, provided }: {
    readonly project: Project;
    readonly isProvider: (key: string) => boolean;
    readonly provided: ReadonlyMap<string, Provider["variables"]>;
  },
): string[] {
  const dependencies = pairsOf(service["depends_on"], "depends_on");
  const names = Object.keys(dependencies);
  if (!names.some(isProvider)) return [];
  const environment = Object.assign({}, ...names.map((name) => provided.get(name)));
  const written = pairsOf(service["environment"], "environment");
  for (const name of Object.keys(written)) {
    if (!Object.hasOwn(environment, name) || written[name] === environment[name]) continue;
    project.warn(`A provider overrides the variable ${name} of ${key}`);
  }
  const remaining = filterValues(dependencies, (_, name) => !isProvider(name));
  return [
    `  ${JSON.stringify(key)}:`,
    `    depends_on: !override ${literal(remaining)}`,
    `    environment: ${literal(environment)}`,
  ];
}

/** A value as YAML in which no dollar sign begins a variable. */
const literal = (value: unknown): string => JSON.stringify(value).replaceAll("$", () => "$$");

function providerOf({ name, variables }: Project, key: string, service: Values): Provider {
  const { type: program, options } = mappingOf(service["provider"]);
  if (typeof program !== "string" || program === "") {
    throw new FleetError("invalid", `services.${key}.provider needs a type: name its program`);
  }
  if (service["depends_on"]) {
    throw new FleetError(
      "invalid",
      `services.${key}: a provider runs before the deployment, so it cannot wait: remove its depends_on`,
    );
  }
  return {
    project: name,
    key,
    program,
    variables: variables(),
    options: Object.entries(mappingOf(options))
      .flatMap(([option, values]) =>
        [values].flat().map((value) => [option, String(value)] as const)
      ),
  };
}
