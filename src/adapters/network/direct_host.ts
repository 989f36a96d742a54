import { FleetError } from "../../base/errors.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import { NETWORK_LABEL, withoutLength } from "../../model/network.ts";
import {
  MAX_CABLES,
  nftDirectScript,
  NO_DIRECT_RULES,
  RENEW_DIRECT_RULES,
} from "../../core/network/nftables/direct.ts";
import { engineJson } from "../docker/engine.ts";
import type { EngineApi } from "../docker/engine.ts";
import { followEvents } from "../docker/event_stream.ts";
import { cablesOf } from "./cables.ts";
import type { ContainerCable } from "./cables.ts";
import { runTool } from "./run_tool.ts";

/**
 * Maximum number of attempts that `apply` makes to install the rules. An attempt fails when a
 * device has disappeared since it was listed; the next attempt lists the devices again.
 */
const ATTEMPTS = 3;
/**
 * Filter for the event that the engine sends when a container has left a network. The container's
 * device is gone by then.
 */
const UNPLUGGED = { type: ["network"], event: ["disconnect"] };

interface EngineNetworkJson {
  readonly Id: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

/**
 * Manages the shortcut, a fast path for packets between containers on different nodes: nftables
 * rules move frames directly between a container's veth device and the VXLAN device, bypassing the
 * bridge.
 */
export class DirectHost {
  readonly #engine: EngineApi;
  /** The last known veth pairs, by network, then by container. */
  #known = new Map<string, ReadonlyMap<string, ContainerCable>>();
  /** The veth pairs that the nftables rules refer to, keyed by bridge and then by container. */
  #plugged = new Map<string, Map<string, ContainerCable>>();
  #networks: readonly DesiredNetwork[] = [];
  #attempts = ATTEMPTS;
  /** The script that was applied last, and the kernel's listing of its rules. */
  #inForce: { readonly script: string; readonly listing: string } | undefined;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /**
   * Installs the shortcut rules for the tasks of these networks, unless they are already installed.
   * The rules expire ten minutes after the last call.
   * @throws FleetError internal when the kernel or `nft` rejects the rules; the shortcut is then
   * disabled
   */
  async apply(networks: readonly DesiredNetwork[], signal: AbortSignal): Promise<void> {
    for (let attempt = 1;; attempt++) {
      this.#plugged = await this.#plug(networks, signal);
      this.#networks = networks;
      const script = this.#script();
      if (script === this.#inForce?.script && await renew(signal) === this.#inForce.listing) return;
      const refused = await this.#put(script, signal);
      if (refused === undefined) {
        this.#attempts = ATTEMPTS;
        return;
      }
      if (attempt < this.#attempts) continue;
      // The next `apply` will probably fail too, so give each later call only one attempt, until a
      // call succeeds.
      this.#attempts = 1;
      // Remove the previous rules, too: they may name a device that no longer exists.
      await runTool(["nft", "-f", "-"], signal, NO_DIRECT_RULES);
      throw new FleetError("internal", `nft refused the shortcut: ${refused}`);
    }
  }

  /**
   * Removes these containers from the shortcut rules. Their traffic goes through the bridge until
   * the next `apply`.
   * @throws the same errors as {@link apply}
   */
  async unplug(containers: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    let known = false;
    for (const cables of this.#plugged.values()) {
      for (const container of containers) known = cables.delete(container) || known;
    }
    if (!known || await this.#put(this.#script(), signal) === undefined) return;
    // The kernel refused the rules, probably because they name another device that is also gone.
    // Fall back to `apply`, which lists the devices again.
    await this.apply(this.#networks, signal);
  }

  /**
   * Calls `unplugged` with each container that leaves a network, or with undefined if events may
   * have been missed. Runs until `signal` is aborted.
   */
  async watch(
    unplugged: (container: string | undefined) => void,
    signal: AbortSignal,
  ): Promise<void> {
    await followEvents(this.#engine, UNPLUGGED, {
      onEvent: ({ Actor }) => unplugged(Actor?.Attributes?.container),
      onGap: () => unplugged(undefined),
    }, signal);
  }

  #script(): string {
    return nftDirectScript(
      this.#networks,
      new Map([...this.#plugged].map(([bridge, cables]) => [
        bridge,
        // Sort, so that the same veth pairs always give the same script.
        [...cables.values()].sort((a, b) => a.index - b.index),
      ])),
    );
  }

  /**
   * Applies the script. Returns the reason when it fails; the previous rules then stay in force.
   */
  async #put(script: string, signal: AbortSignal): Promise<string | undefined> {
    this.#inForce = undefined;
    const { success, stderr } = await runTool(["nft", "-f", "-"], signal, script);
    if (!success) return stderr.trim();
    this.#inForce = { script, listing: await renew(signal) };
  }

  async #plug(
    networks: readonly DesiredNetwork[],
    signal: AbortSignal,
  ): Promise<Map<string, Map<string, ContainerCable>>> {
    const used = networks.filter(({ tasks, remotes }) =>
      tasks.length > 0 && tasks.length <= MAX_CABLES && remotes.length > 0
    );
    const found = new Map<string, Map<string, ContainerCable>>();
    const known = this.#known;
    this.#known = new Map();
    if (used.length === 0) return found;
    const there = await engineJson<EngineNetworkJson[]>(this.#engine, "GET", "/networks", {
      signal,
    });
    for (const { id, bridge, tasks } of used) {
      const engineId = there.find(({ Labels }) => Labels?.[NETWORK_LABEL] === id)?.Id;
      if (engineId === undefined) continue;
      const cables = await cablesOf(this.#engine, engineId, signal, known.get(id));
      this.#known.set(id, cables);
      const own = new Set(tasks);
      found.set(
        bridge,
        new Map(
          [...cables].filter(([, cable]) =>
            cable.bridge === bridge && own.has(withoutLength(cable.address))
          ),
        ),
      );
    }
    return found;
  }
}

/**
 * Postpones the expiry of the shortcut's nftables rules. Returns the kernel's listing of the rules
 * without counters, or an empty string if there are no rules.
 */
async function renew(signal: AbortSignal): Promise<string> {
  return (await runTool(["nft", "-s", "-f", "-"], signal, RENEW_DIRECT_RULES)).stdout;
}
