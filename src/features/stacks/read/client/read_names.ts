/**
 * Reads only the name of a project and the names of its services, for commands such as `ps` and
 * `stop`. That is much quicker than reading all settings.
 */
import { filterValues, mapValues } from "@/src/base/records.ts";
import { fileText } from "@/src/base/text_file.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { projectName } from "@/src/core/stack/load/project_name.ts";
import { chosenServices, mappingOf, namesIn } from "@/src/core/stack/load/written_merge.ts";
import { writtenModel } from "@/src/core/stack/load/written_model.ts";
import type { FileContext } from "./file_context.ts";
import { type ComposeFlags, findCompose, selectedProfiles } from "./find_compose.ts";

export interface ProjectNames {
  readonly name: string;
  readonly lookup: Lookup;
  /** The services that the profiles enable. Naming a service also selects its profiles. */
  readonly active: readonly string[];
  readonly inactive: readonly string[];
}

/** @throws FleetError invalid for broken YAML or a missing file, but not for a wrong setting */
export async function readNames(
  context: FileContext,
  flags: ComposeFlags,
  stack: string | undefined,
): Promise<ProjectNames> {
  const { texts, folder, home, lookup: given } = await findCompose(context, flags);
  const name = stack ?? projectName(texts, folder, given);
  const lookup: Lookup = (key) => key === "COMPOSE_PROJECT_NAME" ? name : given(key);
  const model = await writtenModel(texts, {
    places: { folder, home },
    lookup,
    interpolate: true,
    resolvesPaths: false,
    readText: async (path, use) => fileText(path, await context.env.readFile(path, use)),
  });
  const written = mapValues(mappingOf(model["services"]), mappingOf);
  // A service with `provider` is a program on this machine, and has no container.
  const services = filterValues(written, (service) => !service["provider"]);
  const namedKeys = flags.project?.services ?? [];
  const profilesOfNamed = namedKeys.flatMap((key) => namesIn(services[key]?.["profiles"]));
  const profiles = [...selectedProfiles(flags, lookup), ...profilesOfNamed];
  const active = Object.keys(chosenServices(services, [], profiles));
  const inactive = Object.keys(services).filter((key) => !active.includes(key));
  return { name, lookup, active, inactive };
}
