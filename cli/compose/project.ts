/** Finds the project that a verb of `fleet compose` is about, and its services in the cluster. */
import type { ApiService } from "../../src/client/api_types.ts";
import { filtersText } from "../../src/client/query.ts";
import { checkStackName } from "../../src/core/stack/naming.ts";
import type { StackFile } from "../../src/core/stack/stack_file.ts";
import { readCompose } from "../../src/features/stacks/client/read_compose.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { unknownService } from "../../src/features/stacks/model/request.ts";
import { stackService } from "../../src/model/compose_labels.ts";
import { composeFlags } from "../project/project_flags.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import type { VerbContext } from "../verb.ts";
import type { GroupFlags } from "./group.ts";

export interface ProjectService {
  /** The service's name in the compose file. */
  readonly key: string;
  readonly service: ApiService;
}

export interface Project {
  readonly name: string;
  /** Undefined if `-p` alone names the project. */
  readonly file: StackFile | undefined;
  /** The deployed services among the named ones, or else among the file's active ones. */
  readonly services: readonly ProjectService[];
  /** All deployed services, with orphans and those of other profiles. */
  readonly deployed: readonly ProjectService[];
}

/** The flags before the verb. */
export const projectFlags = ({ groupFlags = {} }: VerbContext): GroupFlags => groupFlags;

/**
 * As with Compose, `-p` without `-f` needs no files.
 * @param keys services that the person has named
 * @throws FleetError invalid for a mistake in the files, or a service that the project lacks
 */
export async function openProject(
  context: VerbContext,
  keys: readonly string[] = [],
): Promise<Project> {
  const flags = projectFlags(context);
  const quiet = { ...context, warn: () => {} };
  const read = flags.projectName !== undefined && !flags.file
    ? undefined
    : await readCompose(quiet, composeFlags(flags, keys), { stack: flags.projectName });
  const name = flags.projectName ?? read!.project!;
  checkStackName(name);
  const query = { filters: filtersText([], stackFilter(name)) };
  const written = Object.keys(read?.file.services ?? {});
  const deployed = (await context.client.get<ApiService[]>("/services", { query }))
    .map((service) => {
      const { Name = "" } = service.Spec;
      const key = [...written, ...keys].find((key) => stackService(name, key) === Name);
      return { key: key ?? Name.slice(name.length + 1), service };
    }).sort((a, b) => naturalCompare(a.key, b.key));
  const known = [...new Set([...written, ...deployed.map(({ key }) => key)])];
  const unknown = keys.find((key) => !known.includes(key));
  if (unknown !== undefined && known.length > 0) throw unknownService(unknown, known);
  const wanted = keys.length > 0 ? keys : read ? written : known;
  const services = deployed.filter(({ key }) => wanted.includes(key));
  return { name, file: read?.file, services, deployed };
}
