/** The project as its files write it, for the flags of `config` that leave out a step of reading. */
import { filterValues, mapValues } from "@/src/base/records.ts";
import { fileText } from "@/src/base/text_file.ts";
import { variablesIn, type VariableUse } from "@/src/core/stack/variables/interpolate.ts";
import { projectName } from "@/src/core/stack/load/project_name.ts";
import {
  chosenServices,
  isMapping,
  mappingOf,
  namesIn,
} from "@/src/core/stack/load/written_merge.ts";
import { writtenModel, type WrittenOptions } from "@/src/core/stack/load/written_model.ts";
import type { Value, Values } from "@/src/core/stack/yaml/yaml_source.ts";
import type { FileContext } from "@/src/features/stacks/read/client/file_context.ts";
import { findCompose } from "@/src/features/stacks/read/client/find_compose.ts";
import { unknownService } from "@/src/features/stacks/request/unknown_service.model.ts";
import { composeFlags, type ProjectFlags } from "../project/project_flags.ts";

/**
 * With variables left in, `profiles` and `depends_on` may be unknown, so all services stay.
 * @throws FleetError invalid
 */
export async function readWritten(
  context: FileContext,
  flags: ProjectFlags,
  keys: readonly string[],
  how: Pick<WrittenOptions, "interpolate" | "resolvesPaths"> & { readonly profile?: string[] },
): Promise<Values> {
  const { texts, folder, home, lookup } = await findCompose(context, composeFlags(flags));
  const name = flags.projectName ?? projectName(texts, folder, lookup);
  const model = await writtenModel(texts, {
    ...{ ...how, places: { folder, home } },
    lookup: (variable) => variable === "COMPOSE_PROJECT_NAME" ? name : lookup(variable),
    readText: async (path, use) => fileText(path, await context.env.readFile(path, use)),
  });
  const all = mapValues(mappingOf(model["services"]), mappingOf);
  const profiles = how.profile ?? flags.profile ?? lookup("COMPOSE_PROFILES")?.split(",") ?? [];
  const unknown = keys.find((key) => !Object.hasOwn(all, key));
  if (unknown !== undefined) throw unknownService(unknown, Object.keys(all));
  return normalized(name, model, how.interpolate ? chosenServices(all, keys, profiles) : all);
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
