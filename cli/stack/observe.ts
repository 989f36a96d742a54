import { FleetError } from "../../src/base/errors.ts";
import { hasFileLabels } from "../../src/core/stack/apply_plan.ts";
import type { PlannedFile } from "../../src/core/stack/apply_plan.ts";
import type { FileRequest } from "../../src/core/stack/convert_files.ts";
import type { DesiredStack } from "../../src/core/stack/desired.ts";
import type { Lookup } from "../../src/core/stack/interpolate.ts";
import type { FileStep, ObservedStack } from "../../src/core/stack/plan.ts";
import type {
  ApiConfig,
  ApiInfo,
  ApiNetwork,
  ApiSecret,
  ApiService,
} from "../../src/client/api_types.ts";
import type { ApiTask } from "../../src/client/api_types.ts";
import { ApiError } from "../../src/client/client.ts";
import type { ApiClient } from "../../src/client/client.ts";
import { filtersText, segment } from "../../src/client/query.ts";
import type { VerbContext } from "../verb.ts";
import { changedNetworks } from "./changed_networks.ts";
import { readData } from "../../src/features/stacks/client/read_data.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { failedForGood } from "../../src/model/task_endings.ts";
import { standInName } from "../../src/core/stack/engine_networks.ts";
import type { ListedImage } from "../../src/features/images/model/image.ts";
import { clusterImage } from "../../src/model/cluster_image.ts";

/** @throws FleetError unavailable on a node that is not a manager */
export async function requireManager(client: ApiClient): Promise<void> {
  const info = await client.get<ApiInfo>("/info");
  if (!info.Swarm?.ControlAvailable) {
    throw new FleetError(
      "unavailable",
      `the node at ${client.host} is not a manager: deploy from a manager, or start a cluster with "fleet init"`,
    );
  }
}

/**
 * Reads the cluster state that a deployment of `desired` depends on. Warns about existing networks
 * whose settings differ from those in `desired`.
 * @throws FleetError for an external network that the stack cannot use
 */
export async function observeStack(
  { client, warn }: VerbContext,
  desired: DesiredStack,
  files: readonly PlannedFile[],
): Promise<ObservedStack> {
  const filters = filtersText([], stackFilter(desired.name));
  const [services, tasks, networks, images] = await Promise.all([
    client.get<ApiService[]>("/services", { query: { filters } }),
    client.get<ApiTask[]>("/tasks", { query: { filters } }),
    client.get<ApiNetwork[]>("/networks"),
    client.get<ListedImage[]>("/fleet/images").catch((error) => {
      // An older manager stores no images.
      if (error instanceof ApiError && error.status < 500) return [];
      throw error;
    }),
  ]);
  checkExternalNetworks(desired, networks);
  const unlisted = await unlistedNetworks(client, services, networks);
  const byService = Map.groupBy(tasks, ({ ServiceID }) => ServiceID);
  const clusterWide = networks.filter(({ Scope }) => Scope === "swarm");
  for (const sentence of changedNetworks(desired, clusterWide)) warn(sentence);
  return {
    services: services.map((service) => ({
      ID: service.ID,
      Version: service.Version,
      Spec: service.Spec,
      tasks: byService.get(service.ID)?.filter((task) => task.DesiredState === "running").length ??
        0,
      hasFailed: failedForGood(service.Spec, byService.get(service.ID) ?? []) !== undefined,
    })),
    networks: new Set(clusterWide.map(({ Name }) => Name)),
    pushed: (name, tag) =>
      images.find(({ Name, Tags }) => clusterImage(Name)?.name === name && Tags.includes(tag))
        ?.Digest,
    engineNetworks: new Set(
      networks.filter(({ Scope }) => Scope !== "swarm").map(({ Name }) => Name),
    ),
    networkNames: new Map([...networks, ...unlisted].map(({ Id, Name }) => [Id, Name])),
    files: new Map(files.map(({ kind, name, step }) => [`${kind} ${name}`, step])),
    fileIds: new Map(
      files.flatMap(({ kind, name, current }) => current ? [[`${kind} ${name}`, current.ID]] : []),
    ),
  };
}

/** Every engine has these networks, so they are not checked. */
const ENGINE_NETWORKS = ["bridge", "host", "none"];

function checkExternalNetworks(desired: DesiredStack, networks: readonly ApiNetwork[]): void {
  for (const name of desired.externalNetworks) {
    if (ENGINE_NETWORKS.includes(name)) continue;
    const found = networks.filter(({ Name, Id }) =>
      [name, standInName(desired.name, name)].includes(Name) || Id === name
    );
    if (found.length === 0) {
      throw new FleetError(
        "not-found",
        `network "${name}" is declared as external, but does not exist: create it first with "fleet network create ${name}"`,
      );
    }
  }
}

/** Reads the data of secrets and configs, and compares it with the data stored in the cluster. */
export async function prepareFiles(
  context: VerbContext,
  desired: DesiredStack,
  lookup: Lookup,
): Promise<PlannedFile[]> {
  const out: PlannedFile[] = [];
  for (const file of desired.files) {
    const data = await readData(context, file, lookup);
    const current = await existing(context.client, file);
    const step = current
      ? await compareFile(context.client, file, current, data, desired.name)
      : "create";
    out.push({
      ...file,
      step,
      ...(data === undefined ? {} : { data }),
      ...(current ? { current } : {}),
    });
  }
  return out;
}

async function existing(
  client: ApiClient,
  { kind, name }: FileRequest,
): Promise<ApiSecret | ApiConfig | undefined> {
  try {
    const found = await client.get<ApiSecret>(`/${kind}s/${segment(name)}`);
    // Check the name, because the API also matches id prefixes.
    return found.Spec.Name === name ? found : undefined;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

async function compareFile(
  client: ApiClient,
  file: FileRequest,
  current: ApiSecret | ApiConfig,
  data: string | undefined,
  stack: string,
): Promise<FileStep> {
  if (data !== undefined) {
    // The API never returns a secret's data, so send the new data to the managers and let them
    // compare it with the stored data.
    const { Same } = file.kind === "config"
      ? { Same: (current as ApiConfig).Spec.Data === data }
      : await client.post<{ Same: boolean }>(`/fleet/secrets/${segment(current.ID)}/compare`, {
        body: { Data: data },
      });
    if (!Same) return "rotate";
  }
  return hasFileLabels(stack, file, current.Spec.Labels ?? {}) ? "none" : "labels";
}

/** The cluster's `host`, `none` and `bridge` that services use. Lists have only the engine's. */
export async function unlistedNetworks(
  client: ApiClient,
  services: readonly ApiService[],
  listed: readonly { readonly Id: string; readonly Name: string }[],
): Promise<{ Id: string; Name: string }[]> {
  const used = services.flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? [])
    .map(({ Target = "" }) => Target)
    .filter((target) => !listed.some(({ Id, Name }) => Id === target || Name === target));
  const found: ApiNetwork[] = [];
  for (const id of new Set(used)) {
    try {
      found.push(await client.get<ApiNetwork>(`/networks/${id}`, { query: { scope: "swarm" } }));
    } catch (error) {
      if (!(error instanceof FleetError && error.kind === "not-found")) throw error;
    }
  }
  return found.map(({ Id, Name }) => ({ Id, Name }));
}
