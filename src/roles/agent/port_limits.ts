/**
 * Keeps the rules of `core/network/nftables/limits.ts` in the kernel. The mesh opens a port, and a
 * container starts, only after the kernel has them.
 */
import { Semaphore } from "../../base/semaphore.ts";
import type { PublishedServer } from "../../core/network/balancing/balancer.ts";
import { LIMITS_TABLE, limitsScript, withoutPorts } from "../../core/network/nftables/limits.ts";
import { portFinder } from "../../core/network/port_spans.ts";
import type { Assignments, PortLimit } from "../../model/calls/session.ts";
import type { PublicSide } from "../../model/networks/internet_addresses.ts";
import type { NetworkHost } from "./network_host.ts";
import { THE_AGENT } from "../../model/networks/network_problem.ts";

export type LimitsHost = Pick<
  NetworkHost,
  "patchRuleset" | "listRules" | "portUsers" | "taskPorts"
>;

/** A port at which another program listens, such as sshd. It is not fleet's to close. */
interface Spared {
  readonly protocol: PortLimit["protocol"];
  readonly port: number;
}

const LISTING = [["list", "table", ...LIMITS_TABLE.split(" ")]];
const spanKey = ({ protocol, published, count }: PortLimit): string =>
  `${protocol}/${published}+${count ?? 1}`;

export class PortLimits {
  readonly #host: LimitsHost;
  readonly #publicSide: () => PublicSide;
  /** It is read again for new limits and at audits, because each container adds a device to list. */
  #side: PublicSide | undefined;
  /** By the id of a service or a task. */
  readonly #assigned = new Map<string, readonly PortLimit[]>();
  /** Replaced limits, which stay until the mesh has closed their ports. One for each port. */
  readonly #retired = new Map<string, PortLimit>();
  /** Until the first assignments, the rules of the last agent process stay. */
  #isTold = false;
  /** The `spanKey` of each limit whose ports were checked for other programs. */
  #checked: ReadonlySet<string> = new Set();
  #spared: readonly Spared[] = [];
  #served: readonly PublishedServer[] = [];
  #written = { script: "", listing: "" };
  readonly #oneAtATime = new Semaphore(1);

  constructor(host: LimitsHost, publicSide: () => PublicSide) {
    this.#host = host;
    this.#publicSide = publicSide;
  }

  get isUsed(): boolean {
    return this.#assigned.size > 0;
  }

  /** Returns whether the limits may have changed. */
  apply({ kind, update, remove }: Assignments): boolean {
    const fresh = update.filter((item) => item.kind === "limits");
    const replaced = kind === "complete"
      ? [...this.#assigned.keys()]
      : [...fresh, ...remove.filter((item) => item.kind === "limits")].map(({ id }) => id);
    for (const id of replaced) {
      this.#retire(this.#assigned.get(id) ?? []);
      this.#assigned.delete(id);
    }
    for (const { id, ports } of fresh) this.#assigned.set(id, ports);
    this.#isTold ||= kind === "complete";
    const mayHaveChanged = kind === "complete" || replaced.length > 0;
    if (mayHaveChanged) this.#side = undefined;
    return mayHaveChanged;
  }

  #retire(limits: readonly PortLimit[]): void {
    for (const limit of limits) {
      this.#retired.set(`${spanKey(limit)} ${limit.closed} ${limit.addresses}`, limit);
    }
  }

  /** Runs a pass over the node's networks. Limits that have ended before it end after it. */
  async around<T>(audit: boolean, pass: () => Promise<T>, signal: AbortSignal): Promise<T> {
    await this.#write(audit, signal);
    const ended = [...this.#retired];
    const result = await pass();
    for (const [key, limit] of ended) {
      if (this.#retired.get(key) === limit) this.#retired.delete(key);
    }
    if (ended.length > 0) await this.#write(false, signal);
    return result;
  }

  /**
   * Call this before a port opens.
   * @param served the ports that the mesh is about to serve, if they may have changed
   * @throws Error if the kernel refuses rules that matter on this machine
   */
  ensure(signal: AbortSignal, served = this.#served): Promise<void> {
    this.#served = served;
    return this.#write(false, signal);
  }

  /** For a node that leaves the cluster. */
  async removeAll(signal: AbortSignal): Promise<void> {
    this.#assigned.clear();
    this.#retired.clear();
    await this.#write(false, signal);
  }

  #write(audit: boolean, signal: AbortSignal): Promise<void> {
    return this.#oneAtATime.run(async () => {
      if (!this.#isTold) return;
      const limits = [...this.#retired.values(), ...[...this.#assigned.values()].flat()];
      if (audit) this.#side = undefined;
      const side = this.#side ??= this.#publicSide();
      try {
        await this.#findSpared(limits, signal);
        const own = limits.flatMap((limit) => withoutPorts(limit, this.#sparedOf(limit)));
        await this.#writeScript(limitsScript(own, side), audit && own.length > 0, signal);
      } catch (error) {
        this.#side = undefined;
        signal.throwIfAborted();
        // At home the rules are only a precaution, so a kernel without them holds up no app.
        if (limits.some(({ closed }) => !closed || side.isPublic)) throw error;
      }
    });
  }

  async #writeScript(script: string, compares: boolean, signal: AbortSignal): Promise<void> {
    const isWritten = script === this.#written.script &&
      (!compares || await this.#host.listRules(LISTING, signal) === this.#written.listing);
    if (isWritten) return;
    await this.#host.patchRuleset(script, signal);
    this.#written = { script, listing: await this.#host.listRules(LISTING, signal) };
  }

  #sparedOf({ protocol }: PortLimit): number[] {
    return this.#spared.filter((one) => one.protocol === protocol).map(({ port }) => port);
  }

  /**
   * A program keeps its port only if it had the port before the limit, as with the mesh. A later
   * listener can be the engine's proxy for a task that is starting.
   */
  async #findSpared(limits: readonly PortLimit[], signal: AbortSignal): Promise<void> {
    const unchecked = limits.filter((limit) => !this.#checked.has(spanKey(limit)))
      .map(({ protocol, published, count }) => ({
        protocol,
        port: published,
        ...(count && { count }),
      }));
    const asked = [...unchecked, ...this.#spared];
    const users = asked.length > 0 ? await this.#host.portUsers(asked) : [];
    const ofAgent = limits.filter(({ isAgents }) => isAgents).map(({ published }) =>
      `tcp/${published}`
    );
    const used = [...users].filter(([key, user]) => user !== THE_AGENT || !ofAgent.includes(key))
      .map(([key]) => key);
    const ofTasks = used.length > 0 ? await this.#host.taskPorts?.(signal) : undefined;
    const serverAt = portFinder(this.#served.filter(({ addresses }) => !addresses));
    this.#spared = used.filter((key) => !ofTasks?.has(key)).map(parsePort)
      .filter(({ protocol, port }) => !serverAt(protocol, port));
    this.#checked = new Set(limits.map(spanKey));
  }
}

function parsePort(key: string): Spared {
  const [protocol, port] = key.split("/");
  return { protocol: protocol as Spared["protocol"], port: Number(port) };
}
