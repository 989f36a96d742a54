import { silentLogger } from "../../base/log.ts";
import { attachmentIds } from "../../model/networks/network.ts";
import { type EngineApi, engineCall, engineGet } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import { ContainerEvents } from "./events.ts";

/** Events that signal that a container has started or stopped. */
const CHANGES = ["die", "start"];

interface ListedContainer {
  readonly Id: string;
  readonly State: string;
  /** In seconds since 1970. */
  readonly Created: number;
  readonly Labels?: Record<string, string> | null;
  readonly NetworkSettings?: {
    readonly Networks?: Record<string, { readonly IPAddress?: string } | null> | null;
  } | null;
}

interface InspectedContainer {
  readonly HostConfig?: { readonly RestartPolicy?: { readonly Name?: string } | null };
  readonly NetworkSettings?: {
    readonly Networks?: Record<string, { readonly Aliases?: string[] | null } | null> | null;
  };
}

/**
 * The engine's containers, with the details that `src/roles/agent/attached_containers.ts` needs.
 */
export class SeenContainers {
  readonly #engine: EngineApi;
  readonly #events: ContainerEvents;

  constructor(engine: EngineApi) {
    this.#engine = engine;
    // Use a silent logger: the executor already logs a message when the engine is unreachable.
    this.#events = new ContainerEvents(engine, silentLogger, { events: CHANGES });
  }

  /** Follows the engine's events until `signal` is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#events.run(signal);
  }

  onChange(wake: (id?: string) => void): () => void {
    return this.#events.watchAll(wake);
  }

  async list(signal: AbortSignal) {
    const path = "/containers/json?all=true";
    const listed = await engineGet<ListedContainer[]>(this.#engine, path, signal);
    return listed.map(({ Id, State, Created, Labels, NetworkSettings }) => ({
      id: Id,
      state: State,
      createdMs: Created * 1000,
      taskIds: attachmentIds(Labels),
      addresses: Object.fromEntries(
        Object.entries(NetworkSettings?.Networks ?? {})
          .map(([name, endpoint]) => [name, endpoint?.IPAddress ?? ""]),
      ),
    }));
  }

  async startsByItself(id: string, signal: AbortSignal): Promise<boolean> {
    try {
      const { HostConfig } = await this.#inspect(id, signal);
      return !["", "no"].includes(HostConfig?.RestartPolicy?.Name ?? "");
    } catch (error) {
      // The container was removed in the meantime.
      if (error instanceof EngineError && error.status === 404) return false;
      throw error;
    }
  }

  async move(
    id: string,
    { network, address, mac }: {
      readonly network: string;
      readonly address: string;
      readonly mac: string | undefined;
    },
    signal: AbortSignal,
  ): Promise<void> {
    const { NetworkSettings } = await this.#inspect(id, signal);
    const before = NetworkSettings?.Networks?.[network];
    const EndpointConfig = {
      Aliases: before?.Aliases ?? [],
      IPAMConfig: { IPv4Address: address },
      ...(mac ? { MacAddress: mac } : {}),
    };
    const path = `/networks/${encodeURIComponent(network)}`;
    const engine = this.#engine;
    const off = { Container: id, Force: true };
    // Disconnect the container only if it is still connected. An earlier attempt may have failed
    // between the disconnect and the connect.
    if (before) await engineCall(engine, "POST", `${path}/disconnect`, { body: off, signal });
    const on = { Container: id, EndpointConfig };
    await engineCall(engine, "POST", `${path}/connect`, { body: on, signal });
  }

  #inspect(id: string, signal: AbortSignal): Promise<InspectedContainer> {
    return engineGet<InspectedContainer>(this.#engine, `/containers/${id}/json`, signal);
  }
}
