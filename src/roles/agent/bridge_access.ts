import { messageOf } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import type { Plan } from "../../core/network/operations.ts";
import { bridgePatterns } from "../../core/network/firewall/own_rules.ts";
import type { NameServer, NetworkHost } from "./network_host.ts";

interface Options {
  readonly host: Pick<NetworkHost, "openMesh" | "sealBridge">;
  readonly names: NameServer;
}

/** Opens the node's bridges to published ports and to the name server, and seals those of clones. */
export class BridgeAccess {
  readonly #options: Options;
  /** The arguments of the last `openMesh`; undefined if it must run again. */
  #mesh: string | undefined;
  /** The program for lack of which the last pass could not open the mesh. */
  #meshLacks: MissingProgram | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  get meshLacks(): MissingProgram | undefined {
    return this.#meshLacks;
  }

  /** Makes the next pass check the rules that admit published ports. */
  doubtMesh(): void {
    this.#mesh = undefined;
  }

  /**
   * Call this after the operations of a pass.
   * @param made the state without the networks that wait for a later pass
   * @param problems gets the networks that cannot be used, by id
   */
  async ensure(
    made: DesiredState,
    { operations, audit }: { readonly operations: Plan["operations"]; readonly audit: boolean },
    problems: Map<string, string>,
    signal: AbortSignal,
  ): Promise<void> {
    const anew = new Set(operations.flatMap(bridgeMadeBy));
    const isMeshNew = made.networks.some(({ id, ingress }) => ingress && anew.has(id));
    await this.#openMesh(made, audit || isMeshNew, problems, signal);
    await this.#sealBridges(made, problems);
    await this.#listen(made, anew, problems);
  }

  async #openMesh(
    { networks }: DesiredState,
    look: boolean,
    problems: Map<string, string>,
    signal: AbortSignal,
  ): Promise<void> {
    const ingress = networks.find((network) => network.ingress && !problems.has(network.id));
    this.#meshLacks = undefined;
    const patterns = bridgePatterns(networks.map(({ bridge }) => bridge));
    const wanted = `${ingress?.bridge} ${patterns}`;
    if (!look && wanted === this.#mesh) return;
    this.#mesh = wanted;
    try {
      await this.#options.host.openMesh(ingress?.bridge, patterns, signal);
    } catch (error) {
      this.#mesh = undefined;
      signal.throwIfAborted();
      if (!ingress) return;
      problems.set(ingress.id, `network ${ingress.name}: ${messageOf(error)}`);
      if (error instanceof MissingProgram) this.#meshLacks = error;
    }
  }

  /** A sealed network is not ready, and so gets no container, until its bridge is sealed. */
  async #sealBridges({ networks }: DesiredState, problems: Map<string, string>): Promise<void> {
    for (const { id, name, bridge, isSealed } of networks) {
      if (!isSealed || problems.has(id)) continue;
      try {
        await this.#options.host.sealBridge?.(bridge);
      } catch (error) {
        problems.set(id, `network ${name}: ${messageOf(error)}`);
      }
    }
  }

  /** @param anew the networks whose bridges this pass has created, by id */
  async #listen(
    desired: DesiredState,
    anew: ReadonlySet<string>,
    problems: Map<string, string>,
  ): Promise<void> {
    const { names } = this.#options;
    const usable = desired.networks.filter(({ id }) => !problems.has(id));
    if (anew.size > 0) {
      await names.listenOn(usable.filter(({ id }) => !anew.has(id)).map(({ gateway }) => gateway));
    }
    const failures = await names.listenOn(usable.map(({ gateway }) => gateway));
    for (const { address, reason } of failures) {
      const network = usable.find(({ gateway }) => gateway === address);
      if (network) problems.set(network.id, `network ${network.name}: ${reason}`);
    }
  }
}

/** The id of the network whose bridge the operation creates, if any. */
const bridgeMadeBy = (operation: Plan["operations"][number]): string[] =>
  operation.op === "create-engine-network" || operation.op === "restore-bridge"
    ? [operation.network]
    : [];
