import type { Context } from "hono";
import { type Network, OPTION, type ShownNetwork } from "../../../model/networks/network.ts";
import { askEngine, type EngineFetch } from "../../engine_fetch.ts";
import { networkResource } from "../../../core/projection/network.ts";
import { passesFilters } from "./filters.ts";
import { LAN_DRIVERS } from "../../../model/networks/node_networks.ts";

const BRIDGE_NAME = "com.docker.network.bridge.name";
/**
 * The default name of the routing mesh's network. Workers identify that network by this name alone,
 * so they do not recognise it if a user has recreated it under another name.
 */
const INGRESS = "ingress";

/**
 * The cluster networks that exist in this worker's engine. As in Docker, a worker knows of no other
 * cluster networks. Each network is backed by an engine network, which stores the cluster network's
 * id in the label named by `label`.
 */
export class WorkerNetworks {
  readonly #engine: EngineFetch;
  readonly #label: string;

  constructor(engine: EngineFetch, label: string) {
    this.#engine = engine;
    this.#label = label;
  }

  async list(
    context: Context,
    filters: ReadonlyMap<string, readonly string[]>,
  ): Promise<Record<string, unknown>[]> {
    const networks = (await this.#parts(context)).map((part) => this.#network(part));
    // For filtering, every network counts as in use, because the managers send a worker only the
    // networks that the worker needs.
    return networks.filter((network) => passesFilters(network, filters, () => true))
      .map(networkResource);
  }

  /** Finds a network by id, name or id prefix; undefined if it does not exist on this worker. */
  async find(context: Context, reference: string): Promise<Record<string, unknown> | undefined> {
    if (reference === "") return undefined;
    const parts = await this.#parts(context);
    const idOf = ({ Labels }: ShownNetwork) => Labels?.[this.#label] ?? "";
    const part = parts.find((one) => idOf(one) === reference || one.Name === reference) ??
      parts.find((one) => idOf(one).startsWith(reference));
    if (!part) return undefined;
    const full = await askEngine(context, this.#engine, `/networks/${part.Id}`);
    const { Containers } = full.ok ? await full.json() as ShownNetwork : part;
    return { ...networkResource(this.#network(part)), Containers: Containers ?? {} };
  }

  async #parts(context: Context): Promise<ShownNetwork[]> {
    const filters = encodeURIComponent(JSON.stringify({ label: [this.#label] }));
    const response = await askEngine(context, this.#engine, `/networks?filters=${filters}`);
    if (response.ok) {
      return (await response.json() as ShownNetwork[]).filter(({ Labels }) =>
        Labels?.[this.#label]
      );
    }
    await response.body?.cancel();
    return [];
  }

  /** Reconstructs a cluster network from the fields of the engine network that backs it. */
  #network({ Name, Driver = "", Created, Internal, Labels, Options, IPAM }: ShownNetwork): Network {
    const vni = /\d+$/.exec(Options?.[BRIDGE_NAME] ?? "")?.[0];
    const created = Created ?? "";
    return {
      ID: Labels?.[this.#label] ?? "",
      Version: { Index: 0 },
      CreatedAt: created,
      UpdatedAt: created,
      Spec: {
        Name,
        Labels: {},
        Driver: { Name: LAN_DRIVERS.includes(Driver) ? Driver : "overlay" },
        Internal: Internal ?? false,
        Ingress: Name === INGRESS,
      },
      DriverState: {
        Name: "overlay",
        Options: vni === undefined ? {} : { [OPTION.vni]: vni },
      },
      // Omit the gateway. The engine reports this node's own address as the gateway, and that is
      // not the gateway of the cluster network.
      IPAMOptions: {
        Config: (IPAM?.Config ?? []).map(({ Subnet }) => (Subnet ? { Subnet } : {})),
      },
    };
  }
}
