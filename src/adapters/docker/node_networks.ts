import { Semaphore } from "../../base/semaphore.ts";
import { TemporaryError } from "../../core/task/controller.ts";
import {
  NETWORK_LABEL,
  type NetworkSpec,
  type ShownNetwork,
} from "../../model/networks/network.ts";
import { isExternal, LAN_DRIVERS } from "../../model/networks/node_networks.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type EngineApi, engineCall, engineGet, filtersQuery } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import type { OverlaySupport } from "../../model/nodes/node.ts";
import { withCause } from "../../base/errors.ts";

/** The engine's macvlan and ipvlan networks, which exist while a task's container is on them. */
export class NodeNetworks {
  readonly #engine: EngineApi;
  /** Ids of the networks that each task needs, from before its container exists. */
  readonly #needs = new Map<string, readonly string[]>();
  /** One change at a time, so that no network is created twice or removed under a new task. */
  readonly #changing = new Semaphore(1);

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /** @throws Error if the task cannot join one of its networks on this node */
  async ensure({ ID, NetworksAttachments = [] }: Task, signal: AbortSignal): Promise<void> {
    const own = NetworksAttachments.filter(({ OnNode }) => OnNode);
    if (own.length > 0) this.#needs.set(ID, own.map(({ NetworkID }) => NetworkID));
    for (const { NetworkID, OnNode = {} } of own) {
      if (isExternal(OnNode)) await this.#changing.run(() => this.#ensureLocal(OnNode, signal));
      else await this.#changing.run(() => this.#create(NetworkID, OnNode, signal));
    }
  }

  /** Removes the networks that are unused now that the task's container is gone. */
  async release(taskId: string, signal: AbortSignal): Promise<void> {
    this.#needs.delete(taskId);
    await this.#changing.run(() => this.#sweep(signal));
  }

  /** Only a recovery gives the spec a subnet, so that the owner's network comes back. */
  async #ensureLocal(spec: NetworkSpec, signal: AbortSignal): Promise<void> {
    const name = spec.Driver?.Options?.["name"];
    const found = (await this.#list(signal)).find(({ Name }) => Name === name);
    if (found && found.Driver !== "host" && !found.Labels?.[NETWORK_LABEL]) return;
    const missing =
      `this node's engine has no network ${name} of its own: create it (docker network create ${name})`;
    const Config = spec.IPAMOptions?.Config ?? [];
    if (found || Config.length === 0) throw new Error(missing);
    const body = {
      Name: name,
      CheckDuplicate: true,
      Internal: spec.Internal,
      EnableIPv6: Config.some(({ Subnet }) => Subnet?.includes(":")),
      IPAM: { Driver: "default", Config },
    };
    await engineCall(this.#engine, "POST", "/networks/create", { body }).catch((error: unknown) => {
      throw new Error(withCause(`${missing}; its former subnet is refused`, error));
    });
  }

  async #create(id: string, spec: NetworkSpec, signal: AbortSignal): Promise<void> {
    await this.#sweep(signal);
    const found = (await this.#list(signal)).find(({ Name }) => Name === spec.Name);
    const owner = found?.Labels?.[NETWORK_LABEL];
    if (owner === id) return;
    if (owner) throw new TemporaryError(`containers still use an earlier network ${spec.Name}`);
    const Config = spec.IPAMOptions?.Config?.map(({ Subnet, Gateway }, i) => // The managers assign all addresses, so the engine gets a range without a free one.
    ({ Subnet, Gateway, ...(i === 0 ? { IPRange: `${Gateway}/32` } : {}) }));
    const body = {
      Name: spec.Name,
      CheckDuplicate: true,
      Driver: spec.Driver?.Name,
      Options: spec.Driver?.Options,
      Internal: spec.Internal,
      EnableIPv6: spec.IPv6Enabled ?? false,
      IPAM: { Driver: "default", Config },
      Labels: { [NETWORK_LABEL]: id },
    };
    await engineCall(this.#engine, "POST", "/networks/create", { body });
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    for (const { Id, Name, Driver = "", Labels } of await this.#list(signal)) {
      const id = Labels?.[NETWORK_LABEL];
      if (!id || !LAN_DRIVERS.includes(Driver) || [...this.#needs.values()].flat().includes(id)) {
        continue;
      }
      const path = `/containers/json?all=true&${filtersQuery({ network: [Name] })}`;
      if ((await engineGet<unknown[]>(this.#engine, path, signal)).length > 0) continue;
      try {
        await engineCall(this.#engine, "DELETE", `/networks/${Id}`, { signal });
      } catch (error) {
        // The network is gone or in use again. The next sweep sees which.
        if (!(error instanceof EngineError && error.status < 500)) throw error;
      }
    }
  }

  #list(signal: AbortSignal): Promise<ShownNetwork[]> {
    return engineGet(this.#engine, "/networks", signal);
  }
}

/** The most networks of its engine that a node reports. */
const MAX_REPORTED = 64;

/** Names of the networks that people have created in the engine. */
export async function engineNetworkNames(
  engine: EngineApi,
  signal: AbortSignal,
): Promise<Pick<OverlaySupport, "EngineNetworks" | "EngineLans" | "EngineBridges">> {
  const path = `/networks?${filtersQuery({ type: ["custom"] })}`;
  const all = await engineGet<ShownNetwork[]>(engine, path, signal);
  const names = (some: readonly ShownNetwork[]): string[] =>
    some.filter(({ Labels }) => !Labels?.[NETWORK_LABEL]).map(({ Name }) => Name).sort().slice(
      0,
      MAX_REPORTED,
    );
  return {
    EngineNetworks: names(all),
    EngineLans: names(all.filter(({ Driver }) => Driver !== "bridge")),
    EngineBridges: names(all.filter(({ Driver }) => Driver === "bridge"))
      .map((name) => bridgeOf(all.find(({ Name }) => Name === name)!)),
  };
}

function bridgeOf({ Name, Internal = false, IPAM }: ShownNetwork) {
  const Subnets = (IPAM?.Config ?? []).map(({ Subnet = "", Gateway, IPRange }) => (
    { Subnet, ...(Gateway && { Gateway }), ...(IPRange && { IPRange }) }
  ));
  return { Name, Internal, Subnets };
}
