/** Shows the engine's containers with the cluster's ids of their networks, and as they were asked for. */
import { parseExactJson } from "../../../base/parse_json.ts";
import { askedSettings, type ChangedSettings, withoutAddedLabels } from "./asked_settings.ts";
import type { NetworkIds } from "./network_ids.ts";

type Labels = Readonly<Record<string, string>>;

interface Endpoint {
  NetworkID?: string;
  readonly Gateway?: string;
}

/** A list has the labels at the top, and `inspect` has them in `Config`. */
export interface EngineContainer {
  Labels?: Labels | null;
  readonly Config?: { Labels?: Labels | null } | null;
  readonly HostConfig?: ChangedSettings | null;
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<Record<string, Endpoint | null>> | null;
  } | null;
}

/** Changes the containers that `containersIn` finds in a successful answer of the engine. */
export async function withShownContainers<Body>(
  answer: Response,
  ids: NetworkIds,
  containersIn: (body: Body) => readonly EngineContainer[],
): Promise<Response> {
  const isJson = answer.headers.get("content-type")?.startsWith("application/json");
  if (answer.status !== 200 || !isJson) return answer;
  const body = parseExactJson(await answer.text()) as Body;
  await showContainers(containersIn(body), ids);
  return new Response(`${JSON.stringify(body)}\n`, { headers: answer.headers });
}

/** Changes the containers in place. */
export async function showContainers(
  containers: readonly EngineContainer[],
  ids: NetworkIds,
): Promise<void> {
  const endpoints = containers.flatMap(endpointsOf);
  await ids.learn(endpoints.map(({ NetworkID }) => NetworkID ?? ""));
  for (const endpoint of endpoints) {
    const network = ids.get(endpoint.NetworkID ?? "");
    if (network) endpoint.NetworkID = network.id;
  }
  for (const container of containers) showAsAsked(container);
}

function showAsAsked(container: EngineContainer): void {
  const labelled = container.Config ?? container;
  if (!labelled.Labels) return;
  const { HostConfig } = container;
  if (HostConfig) {
    const gateways = endpointsOf(container).map(({ Gateway }) => Gateway ?? "");
    Object.assign(HostConfig, askedSettings(HostConfig, labelled.Labels, gateways));
  }
  labelled.Labels = withoutAddedLabels(labelled.Labels);
}

const endpointsOf = ({ NetworkSettings }: EngineContainer): Endpoint[] =>
  Object.values(NetworkSettings?.Networks ?? {}).filter((endpoint) => endpoint !== null);
