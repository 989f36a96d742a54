import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { writeFleetCommand } from "./boot.ts";
import { LabHost } from "./host.ts";
import { busyboxImage } from "./image.ts";
import {
  checkEngine,
  checkFolder,
  checkLabName,
  defaultEngines,
  hostLayout,
  type LabLayout,
  labLayout,
  MAX_HOSTS,
  nameFlag,
} from "./layout.ts";
import { anythingLeft, removeEverything } from "./leftovers.ts";
import { requireRoot, requireTools } from "./requirements.ts";
import { claim, labNames, type LabState, readState, withLab } from "./state.ts";
import { LabRouter } from "./router.ts";
import { addIpv6Gateway, closeUplink, createSwitch, cuts, impair, separate } from "./switch.ts";
import {
  checkRouters,
  nextAddress,
  onIpv6,
  placeHost,
  routerLayout,
  type RouterSpec,
} from "./topology.ts";

/**
 * A short timeout, so that `up` fails instead of waiting while another process creates the same
 * lab.
 */
const UP_LOCK_TIMEOUT_MS = 500;

export interface LabOptions {
  readonly name: string;
  readonly hosts: number;
  /** The command that starts fleet. If it is omitted, the hosts run only Docker Engine. */
  readonly binary?: readonly string[];
  /**
   * More arguments for `fleet agent`; `{address}` stands for the host's address, `{folder}` for the
   * lab's folder.
   */
  readonly agentArgs?: readonly string[];
  /**
   * Returns files to create in the lab's folder, as a map from name to content. Called once the
   * hosts' addresses are known. Only root can read the files.
   */
  readonly files?: (addresses: readonly string[]) => Promise<Readonly<Record<string, string>>>;
  /** More settings for every engine's `daemon.json`. */
  readonly engineSettings?: Readonly<Record<string, unknown>>;
  /**
   * Docker Engine installations, each a folder with the binaries in `bin`. They are assigned to the
   * hosts round-robin. Default: `FLEET_LAB_ENGINE`.
   */
  readonly engines?: readonly string[];
  /** The routers `r1`, `r2` …, each with the hosts behind it. */
  readonly routers?: readonly RouterSpec[];
  /** Whether the hosts have only IPv6. */
  readonly ipv6?: boolean;
  readonly onProgress?: (line: string) => void;
  /** Aborting this signal cancels the creation of the lab and removes everything created so far. */
  readonly signal?: AbortSignal;
}

/**
 * Several Docker hosts on this machine. All kernel objects of a lab can be found by the lab's name,
 * so any process can remove the lab, even if the process that created it is gone.
 */
export class Lab {
  readonly layout: LabLayout;
  readonly hosts: readonly LabHost[];
  readonly routers: readonly LabRouter[];
  readonly binary: readonly string[];

  private constructor(name: string, state: LabState) {
    this.layout = labLayout(name, state.slot);
    this.binary = state.binary;
    const routers = (state.routers ?? []).map((spec, i) => routerLayout(this.layout, spec, i + 1));
    this.routers = routers.map((layout) => new LabRouter(this.layout, layout));
    const layouts = Array.from(
      { length: state.hosts },
      (_, i) => placeHost(hostLayout(this.layout, state.slot, i + 1, state.engines), routers),
    ).map((host) => state.ipv6 ? onIpv6(host, this.layout) : host);
    const agent = { binary: state.binary, args: state.agentArgs };
    this.hosts = layouts.map((layout) => new LabHost(this.layout, layout, layouts, agent));
  }

  get name(): string {
    return this.layout.name;
  }

  /** @throws FleetError not-found */
  host(name: string): LabHost {
    const found = this.hosts.find((host) => host.name === name);
    if (!found) {
      throw new FleetError(
        "not-found",
        `lab ${this.name} has no host "${name}"; it has ${
          this.hosts.map((h) => h.name).join(", ")
        }`,
      );
    }
    return found;
  }

  routerOf(host: string): LabRouter | undefined {
    return this.routers.find(({ layout }) => layout.hosts.includes(host));
  }

  /** The address that others see of a host: its router's, or its own. */
  publicAddress(host: string): string {
    return (this.routerOf(host) ?? this.host(host)).address;
  }

  /**
   * Gives a host or a router another address in its subnet, and returns it.
   * @throws FleetError not-found, invalid
   */
  async changeAddress(name: string, wanted?: string): Promise<string> {
    const machine = this.routers.find((router) => router.name === name) ?? this.host(name);
    const taken = [...this.hosts, ...this.routers].map(({ address }) => address);
    const address = nextAddress(machine.address, taken, wanted);
    await machine.setAddress(address);
    await this.routerOf(name)?.maybeForwardTo(address);
    return address;
  }

  /** Creates a lab. On failure, removes everything created so far. @throws FleetError */
  static async up(options: LabOptions): Promise<Lab> {
    const { name, hosts } = options;
    checkLabName(name);
    checkFolder(name);
    if (!Number.isInteger(hosts) || hosts < 1 || hosts > MAX_HOSTS) {
      throw new FleetError("invalid", `a lab has 1 to ${MAX_HOSTS} hosts, not ${hosts}`);
    }
    if (options.ipv6 && options.routers?.length) {
      throw new FleetError(
        "invalid",
        "the routers of a lab translate only IPv4: omit them or --ipv6",
      );
    }
    checkRouters(options.routers ?? [], hosts);
    const engines = options.engines ?? defaultEngines();
    for (const engine of engines) await checkEngine(engine);
    requireTools();
    return await withLab(name, async () => {
      if (await anythingLeft(name)) {
        throw new FleetError(
          "conflict",
          `lab ${name} exists already; fleet lab down${nameFlag(name)} removes it`,
        );
      }
      try {
        return await Lab.#build({ ...options, engines });
      } catch (error) {
        await removeEverything(name);
        throw error;
      }
    }, UP_LOCK_TIMEOUT_MS);
  }

  /** @throws FleetError not-found, corrupt */
  static open(name: string): Lab {
    checkLabName(name);
    return new Lab(name, readState(name));
  }

  static exists(name: string): boolean {
    return labNames().includes(name);
  }

  /** Names of the labs in the state folder, sorted. */
  static list(): string[] {
    return labNames();
  }

  /**
   * Stops and removes a lab, even one that was only partly created. Returns false if there was
   * nothing to remove.
   * @throws FleetError conflict if another process does not finish creating or removing the lab in
   * time
   */
  static async remove(name: string): Promise<boolean> {
    checkLabName(name);
    requireRoot();
    return await withLab(name, async () => {
      const found = await anythingLeft(name);
      if (found) await removeEverything(name);
      return found;
    });
  }

  /** Drops all frames between two hosts in both directions, without an error on either side. */
  async cut(a: string, b: string): Promise<void> {
    if (a === b) throw new FleetError("invalid", `${a} is the same host twice: name two hosts`);
    if (this.routerOf(a) !== this.routerOf(b)) {
      throw new FleetError(
        "invalid",
        `a router is between ${a} and ${b}: name one host to cut its cable`,
      );
    }
    await separate(this.layout, [this.host(a).layout, this.host(b).layout], true);
  }

  async heal(a: string, b: string): Promise<void> {
    await separate(this.layout, [this.host(a).layout, this.host(b).layout], false);
  }

  /**
   * Lists the current network faults: pairs of hosts that cannot reach each other, and single hosts
   * that are disconnected.
   */
  async cuts(): Promise<readonly (readonly string[])[]> {
    return await cuts(this.layout, this.hosts.map(({ layout }) => layout));
  }

  /**
   * Adds delay and loss to the packets towards a host; zeros remove them.
   * @throws FleetError unavailable if the kernel cannot delay packets
   */
  async impair(host: string, link: { delayMs: number; lossPercent: number }): Promise<void> {
    await impair(this.layout, this.host(host).layout, link);
  }

  /** Ends and removes the lab. */
  async down(): Promise<void> {
    await Lab.remove(this.name);
  }

  static async #build(options: LabOptions): Promise<Lab> {
    const { name, hosts, binary = [], agentArgs = [], engineSettings, engines = [], signal } =
      options;
    const state = await claim(
      name,
      {
        hosts,
        binary,
        agentArgs,
        engines,
        routers: options.routers ?? [],
        ipv6: options.ipv6 ?? false,
      },
      ({ slot }) => createSwitch(labLayout(name, slot)),
    );
    const lab = new Lab(name, state);
    if (options.ipv6) await addIpv6Gateway(lab.layout);
    if (lab.routers.length > 0) await closeUplink(lab.layout);
    for (const router of lab.routers) {
      await router.create();
      await router.maybeForwardTo(lab.host(router.layout.hosts[0] ?? "").address);
    }
    if (binary.length > 0) await writeFleetCommand(lab.layout, binary);
    const files = await options.files?.(lab.hosts.map(({ address }) => address)) ?? {};
    for (const [file, text] of Object.entries(files)) {
      await Deno.writeTextFile(`${lab.layout.folder}/${file}`, text, { mode: 0o600 });
    }
    const image = busyboxImage();
    await settleAll([
      image,
      ...lab.hosts.map(async (host) => {
        await host.boot(signal);
        await host.startEngine({
          ...(engineSettings ? { settings: engineSettings } : {}),
          ...(signal ? { signal } : {}),
        });
        options.onProgress?.(`${host.name}: engine is up at ${host.address}`);
        await host.loadImage(await image);
        signal?.throwIfAborted();
        if (binary.length === 0) return;
        await host.startAgent(binary, agentArgs, {}, signal);
        options.onProgress?.(`${host.name}: agent is up`);
      }),
    ]);
    return lab;
  }
}

/**
 * Waits for all promises in `work`, even if one rejects, so that nothing is still running when a
 * failed lab is removed.
 */
async function settleAll(work: readonly Promise<unknown>[]): Promise<void> {
  const failed = (await Promise.allSettled(work)).filter((result) => result.status === "rejected");
  const first: unknown = failed[0]?.reason;
  if (failed.length === 0) return;
  if (kindOf(first) === "canceled") throw first;
  const messages = new Set(failed.map((result) => messageOf(result.reason)));
  throw new FleetError("internal", [...messages].join("\n"));
}
