import { sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import { isSameJson } from "../../base/same_json.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import type { MeshPorts } from "../../core/network/nftables/senders.ts";
import type { Runtime } from "../runtime.ts";

type Mesh = Pick<DesiredNetwork, "name" | "bridge">;
type Sized = Pick<DesiredNetwork, "name" | "bridge" | "mtu">;

export interface BridgePortsOptions extends Runtime {
  readonly host: {
    /** Makes the next check read all devices, and not only the new ones. */
    forget?(): void;
    /** Turns hairpin mode on for all containers on fleet's bridges. */
    ensure(signal: AbortSignal): Promise<void>;
    ensureMtus?(networks: readonly Sized[], signal: AbortSignal): Promise<void>;
    meshPorts(mesh: Mesh, signal: AbortSignal): Promise<MeshPorts>;
    /** Calls `plugged` when the ports of a bridge may have changed. Runs until the signal aborts. */
    watch(plugged: () => void, signal: AbortSignal): Promise<void>;
  };
}

/** Pause between two checks, so that one check handles a burst of new containers. */
const REST_MS = 250;
const NO_HAIRPINS = "tasks may not reach themselves by their service's name";
const NO_MTUS = "containers may send packets that are too large for the path to other nodes";
const NO_PORTS = "new tasks can forge each other's addresses on the ingress network";

/**
 * Follows the containers' ports on bridges, in the background because the engine can be slow. The
 * rules against forged senders need to know the ports.
 *
 * Also lets a task reach itself at its service's virtual address. With `bridge-nf-call-iptables`,
 * the kernel translates that address on the bridge, and the frame must leave by the port that it
 * came from. A bridge drops such a frame unless the port is in hairpin mode.
 */
export class BridgePorts {
  readonly #options: BridgePortsOptions;
  #hasNetworks = false;
  #due = Promise.withResolvers<void>();
  #networks: readonly Sized[] = [];
  #mesh: Mesh | undefined;
  #onMesh: MeshPorts | undefined;
  /** The last error of each job, by its warning. */
  readonly #errors = new Map<string, string>();

  constructor(options: BridgePortsOptions) {
    this.#options = options;
  }

  /** Undefined until the ports of the mesh's network have been read. */
  get onMesh(): MeshPorts | undefined {
    return this.#onMesh;
  }

  /** Starts a check at the node's first network, at a new `mesh`, and at each `audit`. */
  update(hasNetworks: boolean, audit: boolean, mesh?: Mesh, networks: readonly Sized[] = []): void {
    this.#networks = networks;
    if (audit) this.#options.host.forget?.();
    const isNew = mesh?.bridge !== this.#mesh?.bridge;
    if (isNew) this.#onMesh = undefined;
    if (hasNetworks && (audit || isNew || !this.#hasNetworks)) this.#due.resolve();
    this.#hasNetworks = hasNetworks;
    this.#mesh = mesh;
  }

  /** Calls `changed` when {@link onMesh} needs other rules. */
  async run(signal: AbortSignal, changed: () => void): Promise<void> {
    const { host, clock, logger } = this.#options;
    const wake = () => this.#due.resolve();
    signal.addEventListener("abort", wake, { once: true });
    const watching = host.watch(wake, signal);
    while (!signal.aborted) {
      await this.#due.promise;
      this.#due = Promise.withResolvers();
      if (signal.aborted || !this.#hasNetworks) continue;
      await this.#warnIfFails(host.ensure(signal), NO_HAIRPINS, signal);
      await this.#warnIfFails(this.#readMesh(changed, signal), NO_PORTS, signal);
      const sized = host.ensureMtus?.(this.#networks, signal);
      if (sized) await this.#warnIfFails(sized, NO_MTUS, signal);
      if (!this.#errors.values().some(Boolean)) logger.faults?.end("container-network");
      await sleep(clock, REST_MS, signal).catch(() => {});
    }
    await watching;
  }

  async #readMesh(changed: () => void, signal: AbortSignal): Promise<void> {
    if (!this.#mesh) return;
    const ports = await this.#options.host.meshPorts(this.#mesh, signal);
    const before = this.#onMesh;
    this.#onMesh = ports;
    if (!before || needsOtherRules(before, ports)) changed();
  }

  /** Logs a failure once. The next audit tries again. */
  async #warnIfFails(job: Promise<void>, warning: string, signal: AbortSignal): Promise<void> {
    const error = await job.then(() => "", messageOf);
    if (error !== "" && !signal.aborted) {
      const { logger } = this.#options;
      logger.faults?.note("container-network", `${warning} (${error})`);
      if (error !== this.#errors.get(warning)) logger.log("warn", warning, { error });
    }
    this.#errors.set(warning, error);
  }
}

/** A device that is gone from another bridge sends nothing, so it can stay until the next pass. */
const needsOtherRules = (before: MeshPorts, now: MeshPorts): boolean =>
  !isSameJson(before.known, now.known) ||
  !new Set(now.elsewhere).isSubsetOf(new Set(before.elsewhere));
