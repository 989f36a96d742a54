import { FleetError, withCause } from "../../../base/errors.ts";
import { NETWORK_LABEL, type ShownNetwork } from "../../../model/networks/network.ts";
import { LAN_DRIVERS } from "../../../model/networks/node_networks.ts";
import type { EngineFetch } from "../../engine_fetch.ts";

/** With more remembered networks, the memory starts anew. */
const MAX_REMEMBERED = 4_096;

/** A network of the cluster, as the list of networks shows it. */
export interface ClusterNetwork {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
}

/**
 * Finds the cluster's network for an id of this node's engine. Only the engine is asked, so this
 * works on workers and without a manager. An engine never reuses an id or changes a network's
 * labels, so it is asked only when a new id appears.
 */
export class NetworkIds {
  readonly #engine: EngineFetch;
  /** By the engine's id. The value is undefined for the engine's own networks. */
  readonly #known = new Map<string, ClusterNetwork | undefined>();

  constructor(engine: EngineFetch) {
    this.#engine = engine;
  }

  /** Call {@link learn} with the id first. */
  get(engineId: string): ClusterNetwork | undefined {
    return this.#known.get(engineId);
  }

  /** @throws FleetError unavailable */
  async learn(engineIds: readonly string[]): Promise<void> {
    if (engineIds.every((id) => id === "" || this.#known.has(id))) return;
    await this.list();
    // A stopped container can have the id of a network that is gone.
    for (const id of engineIds) this.#known.set(id, this.#known.get(id));
  }

  /** The cluster's networks that the engine has now. @throws FleetError unavailable */
  async list(): Promise<ClusterNetwork[]> {
    const response = await this.#engine("/networks", { method: "GET", negotiated: true });
    if (!response.ok) {
      const reason = (await response.text()).trim();
      throw new FleetError(
        "unavailable",
        withCause("the engine does not list its networks", reason),
      );
    }
    const networks = await response.json() as ShownNetwork[];
    if (this.#known.size > MAX_REMEMBERED) this.#known.clear();
    for (const network of networks) this.#known.set(network.Id, clusterNetworkOf(network));
    return networks.flatMap(({ Id }) => this.#known.get(Id) ?? []);
  }
}

function clusterNetworkOf({ Name, Driver = "", Labels }: ShownNetwork): ClusterNetwork | undefined {
  const id = Labels?.[NETWORK_LABEL];
  if (!id) return undefined;
  return { id, name: Name, driver: LAN_DRIVERS.includes(Driver) ? Driver : "overlay" };
}
