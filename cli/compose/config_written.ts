/** The project as its files write it, for the flags of `config` that leave out a step of reading. */
import { filterValues, mapValues } from "../../src/base/records.ts";
import { fileText } from "../../src/base/text_file.ts";
import { variablesIn } from "../../src/core/stack/interpolate.ts";
import type { VariableUse } from "../../src/core/stack/interpolate.ts";
import { projectName } from "../../src/core/stack/project_name.ts";
import { isMapping, mappingOf } from "../../src/core/stack/written_merge.ts";
import { writtenModel } from "../../src/core/stack/written_model.ts";
import type { WrittenOptions } from "../../src/core/stack/written_model.ts";
import type { Value, Values } from "../../src/core/stack/yaml_source.ts";
import { findCompose } from "../../src/features/stacks/client/read_compose.ts";
import { unknownService } from "../../src/features/stacks/model/request.ts";
import { composeFlags } from "../project/project_flags.ts";
import type { VerbContext } from "../verb.ts";
import { projectFlags } from "./project.ts";

/**
 * With variables left in, `profiles` and `depends_on` may be unknown, so all services stay.
 * @throws FleetError invalid
 */
export async function readWritten(
  context: VerbContext,
  keys: readonly string[],
  how: Pick<WrittenOptions, "interpolate" | "resolvesPaths"> & { readonly profile?: string[] },
): Promise<Values> {
  const flags = projectFlags(context);
  const { texts, folder, home, lookup } = await findCompose(context, composeFlags(flags));
  const name = flags.projectName ?? projectName(texts, folder, lookup);
  const model = await writtenModel(texts, {
    ...{ ...how, places: { folder, home } },
    lookup: (variable) => variable === "COMPOSE_PROJECT_NAME" ? name : lookup(variable),
    readText: async (path) => fileText(path, await context.env.readFile(path)),
  });
  const all = mapValues(mappingOf(model["services"]), mappingOf);
  const profiles = how.profile ?? flags.profile ?? lookup("COMPOSE_PROFILES")?.split(",") ?? [];
  return normalized(name, model, how.interpolate ? chosen(all, keys, profiles) : all);
}

/** The entries of a list, or the keys of a mapping. */
export const namesIn = (value: Value | undefined): string[] =>
  Array.isArray(value) ? value.map(String) : Object.keys(mappingOf(value));

function chosen(all: Record<string, Values>, keys: readonly string[], profiles: readonly string[]) {
  const unknown = keys.find((key) => !Object.hasOwn(all, key));
  if (unknown !== undefined) throw unknownService(unknown, Object.keys(all));
  const wanted = new Set(keys);
  for (const key of wanted) namesIn(all[key]?.["depends_on"]).forEach((one) => wanted.add(one));
  return filterValues(all, (service, key) => {
    const own = namesIn(service["profiles"]);
    return keys.length > 0
      ? wanted.has(key)
      : own.length === 0 || profiles.some((one) => one === "*" || own.includes(one.trim()));
  });
}

/** Adds the default network, and the names of networks and volumes. */
function normalized(name: string, model: Values, all: Record<string, Values>): Values {
  const services = mapValues(
    all,
    (one): Values =>
      one["network_mode"] || one["networks"] ? one : { ...one, networks: { default: null } },
  );
  const named = (declared: Values) =>
    mapValues(declared, (entry, key) => {
      const { external } = mappingOf(entry);
      const own = isMapping(external) ? external["name"] : undefined;
      return { name: own ?? (external ? key : `${name}_${key}`), ...mappingOf(entry) };
    });
  const hasDefault = Object.values(services)
    .some(({ networks }) => namesIn(networks).includes("default"));
  return filterValues<Value>({
    ...{ ...model, name, services },
    networks: named({ ...hasDefault && { default: null }, ...mappingOf(model["networks"]) }),
    volumes: named(mappingOf(model["volumes"])),
  }, (value, key) => key === "services" || !isMapping(value) || Object.keys(value).length > 0);
}

export function sortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortedKeys);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1);
  return Object.fromEntries(entries.map(([key, one]) => [key, sortedKeys(one)]));
}

export function variablesOf(value: Value): VariableUse[] {
  if (typeof value === "string") return variablesIn(value);
  return typeof value === "object" && value ? Object.values(value).flatMap(variablesOf) : [];
}
