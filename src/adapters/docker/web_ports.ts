/** Finds the owner of this machine's ports 80 and 443 outside the cluster, such as Compose's Traefik. */
import { THE_AGENT } from "../../model/networks/network_problem.ts";
import { PROXY_NAME } from "../../model/domains/proxy_folder.ts";
import { WEB_PORTS } from "../../model/domains/web_ports.ts";
import { portUsers } from "../host/port_users.ts";
import { listContainers } from "./container_lists.ts";
import { type EngineApi, engineFind } from "./engine.ts";
import { followEvents } from "./event_stream.ts";
import { LABEL } from "./labels.ts";
import { plainContainers } from "./plain_containers.ts";

interface Inspected {
  readonly Config: { readonly ExposedPorts?: Readonly<Record<string, unknown>> | null };
  readonly State: { readonly Running: boolean; readonly FinishedAt?: string };
  readonly HostConfig: {
    readonly NetworkMode?: string;
    readonly PortBindings?:
      | Readonly<Record<string, readonly { readonly HostPort: string }[] | null>>
      | null;
  };
}

function hasWebPort({ Config, HostConfig: { NetworkMode, PortBindings } }: Inspected): boolean {
  if (NetworkMode === "host") return WEB_PORTS.some((port) => Config.ExposedPorts?.[`${port}/tcp`]);
  return Object.entries(PortBindings ?? {}).some(([target, bindings]) =>
    !/\/(udp|sctp)$/.test(target) &&
    bindings?.some(({ HostPort }) => WEB_PORTS.includes(Number(HostPort)))
  );
}

export class WebPorts {
  readonly #engine: EngineApi;
  readonly #programs: typeof portUsers;
  /** The ids of the existing containers that have other ports. A container's ports never change. */
  #harmless: ReadonlySet<string> = new Set();

  constructor(engine: EngineApi, programs = portUsers) {
    this.#engine = engine;
    this.#programs = programs;
  }

  /** Calls `changed` when a plain container comes or goes, until `signal` is aborted. */
  async watch(changed: () => void, signal: AbortSignal): Promise<void> {
    await followEvents(this.#engine, { type: ["container"], event: ["create", "destroy"] }, {
      onEvent: ({ Actor }) => {
        if (Actor?.Attributes?.[LABEL.owner] === undefined) changed();
      },
      onGap: () => {},
    }, signal);
  }

  /**
   * Names a plain container that has one of the ports configured, or a program that listens there.
   * A stopped container counts, unless fleet's proxy has followed it on this node.
   */
  async user(signal: AbortSignal): Promise<string | undefined> {
    const plain = await plainContainers(this.#engine, { all: true }, signal);
    const label = [LABEL.owner, `${LABEL.serviceName}=${PROXY_NAME}`];
    const proxies = await listContainers(this.#engine, { all: true, filters: { label } }, signal);
    const harmless = new Set(plain.map(({ Id }) => Id).filter((id) => this.#harmless.has(id)));
    this.#harmless = harmless;
    for (const { Id, Names, Created } of plain.filter(({ Id }) => !harmless.has(Id))) {
      const found = await engineFind<Inspected>(this.#engine, `/containers/${Id}/json`, signal);
      if (!found || !hasWebPort(found)) {
        harmless.add(Id);
        continue;
      }
      const lastSeconds = Math.max(Created, Date.parse(found.State.FinishedAt ?? "") / 1000 || 0);
      const isRetired = !found.State.Running && proxies.some((one) => one.Created > lastSeconds);
      if (!isRetired) return `container ${(Names?.[0] ?? Id).replace(/^\//, "")}`;
    }
    if (proxies.some(({ State }) => State === "running")) return undefined;
    if (await this.#isPublishedByTask(signal)) return undefined;
    const users = await this.#programs(WEB_PORTS.map((port) => ({ protocol: "tcp", port })));
    return [...users.values()].find((user) => user !== THE_AGENT);
  }

  async #isPublishedByTask(signal: AbortSignal): Promise<boolean> {
    const filters = { label: [LABEL.owner], publish: WEB_PORTS.map((port) => `${port}/tcp`) };
    const listed = await listContainers(this.#engine, { all: false, filters }, signal);
    return listed.flatMap(({ Ports }) => Ports ?? [])
      .some(({ PublicPort = 0 }) => WEB_PORTS.includes(PublicPort));
  }
}
