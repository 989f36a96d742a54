/** The kernel and the engine, as `roles/agent/closed_apps.ts` needs them. */
import { closingScript, type LocalBridge } from "../../core/network/closed_apps.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { type ShownNetwork, withoutLength } from "../../model/networks/network.ts";
import { type EngineApi, engineFind, engineGet, filtersQuery } from "../docker/engine.ts";
import type { ListedContainer } from "../docker/inspection.ts";
import { LABEL } from "../docker/labels.ts";
import { mustRun, runTool } from "./run_tool.ts";

interface Endpoint {
  readonly IPv4Address?: string;
  readonly IPv6Address?: string;
}

/** Addresses that are reserved for documentation. The kernel only checks these rules. */
const SAMPLE = closingScript([{
  closed: ["192.0.2.1", "2001:db8::1"],
  exempt: [],
  admitted: [],
  admitsHost: false,
}]);

export class ClosingHost {
  readonly #engine: EngineApi;
  #canClose: boolean | undefined;

  constructor(engine: EngineApi) {
    this.#engine = engine;
  }

  /** Asks the kernel once. Without the program `nft`, it asks again at each call. */
  async canClose(signal: AbortSignal): Promise<boolean> {
    this.#canClose ??= await runTool(["nft", "--check", "-f", "-"], signal, SAMPLE)
      .then(({ success }) => success, () => undefined);
    return this.#canClose ?? false;
  }

  async runScript(script: string, signal: AbortSignal): Promise<void> {
    await mustRun(["nft", "-f", "-"], signal, script);
  }

  async readBridge(name: string, signal: AbortSignal): Promise<LocalBridge | undefined> {
    const engine = this.#engine;
    const path = `/networks/${encodeURIComponent(name)}`;
    const network = await engineFind<ShownNetwork>(engine, path, signal);
    if (network?.Driver !== "bridge") return undefined;
    const query = filtersQuery({ network: [name] });
    const listed = await engineGet<ListedContainer[]>(
      engine,
      `/containers/json?all=1&${query}`,
      signal,
    );
    const members = listed.flatMap(({ Id, Labels }) => {
      const endpoint = network.Containers?.[Id] as Endpoint | undefined;
      if (!endpoint) return [];
      const addresses = [endpoint.IPv4Address || [], endpoint.IPv6Address || []].flat();
      const stack = Labels?.[LABEL.owner] ? Labels[STACK_LABEL] ?? "" : "";
      return { stack, addresses: addresses.map(withoutLength) };
    });
    const configs = network.IPAM?.Config ?? [];
    return {
      subnets: configs.flatMap(({ Subnet }) => Subnet || []),
      gateways: configs.flatMap(({ Gateway }) => Gateway ? withoutLength(Gateway) : []),
      members,
    };
  }
}
