/** Finds what Docker Compose has created for a project on the connected node's engine. */
import {
  composeServiceOf,
  PROJECT_LABEL,
  stackService,
} from "@/src/model/stacks/compose_labels.ts";
import type { ApiNetwork } from "@/src/client/api_types.ts";
import { type Proxies, proxiesIn } from "@/src/features/stacks/docker_config/proxies.model.ts";
import { type ApiClient, ApiError, ignoreMissing } from "@/src/client/client.ts";
import { filtersText } from "@/src/client/query.ts";
import { bool, type Infer, labels, list, map, obj, openObj, opt, str } from "@/src/model/json.ts";

type Labels = Readonly<Record<string, string>>;

const Endpoint = obj({
  Aliases: opt(list(str)),
  DriverOpts: opt(labels),
  IPAMConfig: opt(openObj({})),
  Links: opt(list(str)),
});

/** A container of Compose. It has no environment, because viewers can read a takeover's record. */
export const OldContainer = obj({
  id: str,
  name: str,
  /** The name that its service has in the cluster. */
  service: str,
  folder: str,
  image: obj({ name: str, id: str }),
  runs: bool,
  /** Set for `docker compose run`. */
  isOneOff: bool,
  restart: openObj({ Name: str }),
  mounts: list(obj({ Type: str, Name: opt(str), Source: str, Destination: str, RW: bool })),
  networks: map(Endpoint),
});
export type OldContainer = Infer<typeof OldContainer>;

export const OldNetwork = obj({
  Id: str,
  Name: str,
  Driver: opt(str),
  EnableIPv6: opt(bool),
  Internal: opt(bool),
  Attachable: opt(bool),
  IPAM: opt(openObj({ Config: opt(list(openObj({ Subnet: opt(str), Gateway: opt(str) }))) })),
  Options: opt(labels),
  Labels: opt(labels),
  Containers: opt(map(obj({ Name: str }))),
});
export type OldNetwork = Infer<typeof OldNetwork>;

interface Inspected {
  readonly Id: string;
  readonly Name: string;
  readonly Image: string;
  readonly Config: { readonly Image: string; readonly Labels: Labels };
  readonly State: { readonly Running: boolean; readonly StartedAt: string };
  readonly HostConfig: { readonly RestartPolicy: OldContainer["restart"] };
  readonly Mounts: OldContainer["mounts"] | null;
  readonly NetworkSettings: { readonly Networks: OldContainer["networks"] | null };
}

/** Lists the engine's objects that have a label. A person who may not use the engine sees none. */
export async function labelled<T>(
  client: ApiClient,
  path: string,
  label: string,
  all?: true,
): Promise<T[]> {
  try {
    return await client.get<T[]>(path, {
      query: { all, filters: filtersText([], { label: [label] }) },
    });
  } catch (error) {
    if (error instanceof ApiError && [403, 404].includes(error.status)) return [];
    throw error;
  }
}

/** The project's containers, running or not, in the order in which they were started. */
export async function oldContainers(client: ApiClient, stack: string): Promise<OldContainer[]> {
  const listed = await labelled<{ Id: string; Labels: Labels }>(
    client,
    "/containers/json",
    `${PROJECT_LABEL}=${stack}`,
    true,
  );
  const all = await Promise.all(
    listed.filter(({ Labels }) => composeServiceOf(Labels) !== undefined)
      .map(({ Id }) => client.get<Inspected>(`/containers/${Id}/json`)),
  );
  return all.sort((a, b) => Date.parse(a.State.StartedAt) - Date.parse(b.State.StartedAt)).map(
    (found) => {
      const { Image, Labels } = found.Config;
      return {
        id: found.Id,
        name: found.Name.slice(1),
        service: stackService(stack, composeServiceOf(Labels) ?? ""),
        folder: Labels[`${PROJECT_LABEL}.working_dir`] ?? "",
        image: { name: Image, id: found.Image },
        runs: found.State.Running,
        isOneOff: Labels["com.docker.compose.oneoff"] === "True",
        restart: found.HostConfig.RestartPolicy,
        mounts: found.Mounts ?? [],
        networks: found.NetworkSettings.Networks ?? {},
      };
    },
  );
}

interface WithVariables {
  readonly Config?: { readonly Env?: readonly string[] | null };
}

/** The proxies in the variables of each container, by its id, without those of its image. */
export async function oldProxies(
  client: ApiClient,
  containers: readonly OldContainer[],
): Promise<Map<string, Proxies>> {
  const variablesOf = async (path: string): Promise<readonly string[]> =>
    (await client.get<WithVariables>(path).catch(ignoreMissing))?.Config?.Env ?? [];
  const found = new Map<string, Proxies>();
  for (const { id, image } of containers.filter(({ isOneOff }) => !isOneOff)) {
    const all = await variablesOf(`/containers/${id}/json`);
    if (Object.keys(proxiesIn(all)).length === 0) continue;
    const builtIn = await variablesOf(`/images/${image.id}/json`);
    found.set(id, proxiesIn(all.filter((variable) => !builtIn.includes(variable))));
  }
  return found;
}

export async function oldNetworks(client: ApiClient, stack: string): Promise<OldNetwork[]> {
  const listed = await labelled<ApiNetwork>(client, "/networks", `${PROJECT_LABEL}=${stack}`);
  return await Promise.all(
    listed.filter(({ Scope, Labels }) => Scope === "local" && Labels?.[PROJECT_LABEL] === stack)
      .map(({ Id }) => client.get<OldNetwork>(`/networks/${Id}`)),
  );
}

/** The container's place among those of its service, from 1. Compose's numbers can have gaps. */
export function replicaNumber(container: OldContainer, all: readonly OldContainer[]): number {
  const earlier = all.filter(({ name, service, isOneOff }) =>
    !isOneOff && service === container.service &&
    name.localeCompare(container.name, "en", { numeric: true }) < 0
  );
  return earlier.length + 1;
}
