import type { EngineApi } from "../docker/engine.ts";
import type { EngineEvent } from "../docker/event_stream.ts";
import { cablesOf, cablesOfSome, type ContainerCable } from "./cables.ts";
import type { Veths } from "./veths.ts";

/** With more changed containers than this, one question about the whole network is cheaper. */
const MAX_CHANGED = 32;

/** The cables of one network. Between audits, it asks the engine only about changed containers. */
export class FollowedCables {
  readonly #engine: EngineApi;
  readonly #veths: Veths;
  #network: string | undefined;
  #cables: ReadonlyMap<string, ContainerCable> = new Map();
  /** Undefined if any container may have changed. */
  #changed: Set<string> | undefined;
  /** Containers on the network whose start has not been seen. Only then is their process known. */
  readonly #starting = new Set<string>();

  constructor(engine: EngineApi, veths: Veths) {
    this.#engine = engine;
    this.#veths = veths;
  }

  /** Makes the next read ask about all containers. */
  forget(): void {
    this.#changed = undefined;
  }

  /** Takes an event `connect`, `start` or `disconnect`. */
  note({ Action, Actor: { ID = "", Attributes = {} } = {} }: EngineEvent): void {
    const id = Action === "start" ? ID : Attributes.container ?? "";
    if (Action === "start" ? !this.#starting.has(id) : Attributes.name !== this.#network) return;
    if (Action === "connect") this.#starting.add(id);
    else this.#starting.delete(id);
    if (this.#changed?.add(id).size === MAX_CHANGED + 1) this.forget();
  }

  async read(network: string, signal: AbortSignal): Promise<ContainerCable[]> {
    if (network !== this.#network) this.#starting.clear();
    const ids = network === this.#network ? this.#changed : undefined;
    this.#network = network;
    this.#changed = new Set();
    const [engine, known, veths] = [this.#engine, this.#cables, this.#veths];
    try {
      this.#cables = ids
        ? new Map([
          ...[...known].filter(([id]) => !ids.has(id)),
          ...await cablesOfSome(engine, { network, ids }, signal, known, veths),
        ])
        : await cablesOf(engine, network, signal, known, veths);
    } catch (error) {
      this.forget();
      throw error;
    }
    const present = new Set(veths.names());
    return [...this.#cables.values()].filter(({ device }) => present.has(device));
  }
}
