import { Rest } from "@/src/base/clock.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { avoiding } from "@/src/core/network/peers/avoidance.ts";
import { NO_SILENT_PEERS, type SilentPeers } from "@/src/core/network/peers/detector.ts";
import { applyToPicture, EMPTY_PICTURE, type Picture } from "@/src/core/network/picture.ts";
import { StartError, TemporaryError } from "@/src/core/task/controller.ts";
import { THE_AGENT } from "@/src/model/networks/network_problem.ts";
import { clearNodes, meshOf, ownTaskAddresses, webServers } from "./core/web_servers.ts";
import type { NodeKeys, ProxyTask, ReceiverState, WebState } from "./core/state.ts";
import type {
  Assignments,
  ReceiverAssignment,
  ReceiverNode,
  WebAssignment,
} from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { LocalTask } from "@/src/roles/agent/worker.ts";
import type { Runtime } from "@/src/roles/runtime.ts";
import { mergedPrefixes, publicPrefixes } from "./core/local_networks.ts";
import { accessMarks } from "./core/access_marks.ts";
import type { AccessMark } from "./model/proxy_calls.ts";

/** Configures the proxies; `../adapters/haproxy.ts` implements it. */
export interface ProxyHost {
  /** @throws FleetError if the proxy does not accept all of `state` */
  apply(task: ProxyTask, state: WebState, signal: AbortSignal): Promise<void>;
  /** Changes only the tasks behind the sites in use, also while `apply` runs. */
  updateServers?(servers: WebState["servers"]): Promise<void>;
  /** Returns why HAProxy refuses the configuration for this state; undefined if it accepts. */
  check(task: ProxyTask, state: WebState, signal: AbortSignal): Promise<string | undefined>;
  /**
   * The sites and settings that the running proxy has.
   * @throws FleetError unavailable if they are unknown
   */
  inUse(task: ProxyTask): Promise<WebAssignment>;
  /** Requests since the last reload, by service. */
  requests(task: ProxyTask, state: WebState): Promise<Readonly<Record<string, number>>>;
}

export interface WebProxyOptions extends Runtime {
  readonly nodeId: string;
  readonly host: ProxyHost;
  readonly keysFor: (nodes: readonly ReceiverNode[]) => NodeKeys;
  /** Gets the desired state of the node's receiver; undefined if the node needs none. */
  readonly onReceiver: (state: ReceiverState | undefined) => void;
  readonly tasks: () => readonly LocalTask[];
  /** The subnets that can change while no manager is there to tell of it. */
  readonly ownSubnets?: () => readonly string[];
  /** The programs that listen at the proxy's ports, by keys such as `tcp/80`. */
  readonly portUsers?: () => Promise<ReadonlyMap<string, string>>;
}

/** How often the proxy's state is compared with the desired one. */
const AUDIT_EVERY_MS = 5_000;
/**
 * The longest time that this node waits for its proxy to apply a change. After that, the node
 * reports the change as applied anyway. Other nodes wait for this report before they stop a task.
 */
const SETTLE_MS = 5_000;
const APPLY_TIMEOUT_MS = 60_000;

/**
 * Keeps this node's proxy in sync with the desired state from the managers: the domains, their
 * certificates, and the tasks that serve the domains.
 */
export class WebProxy {
  readonly #options: WebProxyOptions;
  #picture: Picture = EMPTY_PICTURE;
  #silent = NO_SILENT_PEERS;
  #web: WebAssignment | undefined;
  /** Absent beside `#web` only while an upgrade has not reached the leader. */
  #receiver: ReceiverAssignment | undefined;
  #certificates = new Map<string, string>();
  #isTold = false;
  /**
   * The number of changes to the desired state so far. {@link #applied} is how many of these
   * changes the proxy has applied or failed to apply.
   */
  #wanted = 0;
  #applied = 0;
  #waiting: (() => void)[] = [];
  readonly #rest = new Rest();
  #serversDue = Promise.withResolvers<void>();
  #problem: string | undefined;

  constructor(options: WebProxyOptions) {
    this.#options = options;
  }

  /**
   * The reason why the proxy is not in its desired state, under the key "proxy". Empty if there is
   * no problem, or if this node has no proxy.
   */
  get problems(): ReadonlyMap<string, string> {
    const problem = this.#web && this.#problem;
    return new Map(problem === undefined ? [] : [["proxy", problem]]);
  }

  apply(assignments: Assignments): void {
    const { kind, update, remove } = assignments;
    const before = this.#picture;
    this.#picture = applyToPicture(before, assignments);
    let isNew = this.#picture !== before;
    if (kind === "complete") {
      this.#isTold = true;
      this.#web = undefined;
      this.#receiver = undefined;
      this.#certificates = new Map();
      isNew = true;
    }
    for (const item of update) {
      if (item.kind === "web") this.#web = item.web;
      else if (item.kind === "receiver") this.#receiver = item.receiver;
      else if (item.kind === "certificate") this.#certificates.set(item.id, item.pem);
      else continue;
      isNew = true;
    }
    for (const { kind: what, id } of remove) {
      if (what === "web") this.#web = undefined;
      else if (what === "receiver") this.#receiver = undefined;
      else if (what === "certificate") this.#certificates.delete(id);
    }
    if (isNew) this.#noteChange();
    if (this.#isTold) this.#options.onReceiver(this.#receiverState());
  }

  /** Sends new requests past these nodes and tasks. */
  avoid(silent: SilentPeers): void {
    this.#silent = silent;
    this.#noteChange();
  }

  #noteChange(): void {
    this.#wanted++;
    if (!this.#web) return;
    this.#serversDue.resolve();
    this.#rest.wake();
  }

  /**
   * Resolves when the proxy has applied or refused the last assignments, at the latest after
   * {@link SETTLE_MS}.
   */
  settled(): Promise<void> {
    if (!this.#web || this.#applied >= this.#wanted || this.#tasks().length === 0) {
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      const cancel = this.#options.clock.after(SETTLE_MS, resolve);
      this.#waiting.push(() => {
        cancel();
        resolve();
      });
    });
  }

  /**
   * Writes the files that a proxy task needs at startup.
   * @throws TemporaryError if the managers have not sent the domains yet
   * @throws StartError if another program has port 80 or 443
   * @throws FleetError forbidden if the task does not belong to the cluster's proxy service
   */
  async prepare({ ID: taskId, ServiceID }: Task, signal: AbortSignal): Promise<void> {
    const state = this.#state();
    if (state && state.web.proxy !== ServiceID) {
      throw new FleetError("forbidden", "only the cluster's own proxy gets the certificates' keys");
    }
    if (!state) {
      throw new TemporaryError(
        this.#isTold ? "no domains have arrived yet" : "no session with the managers yet",
      );
    }
    if (this.#tasks().every((task) => task.taskId === taskId)) await this.#refuseTakenPorts();
    await this.#options.host.apply({ taskId }, state, signal);
  }

  /** HAProxy would only end, and cannot name the program. The mesh gives its ports up by itself. */
  async #refuseTakenPorts(): Promise<void> {
    const users = [...await this.#options.portUsers?.() ?? []];
    const [key, user] = users.find(([, name]) => name !== THE_AGENT) ?? [];
    if (key === undefined) return;
    throw new StartError(
      `${user} has port ${key.split("/")[1]} on this node: stop it, or give it another port`,
      { NodeOnly: true },
    );
  }

  /**
   * Checks `config`, extra text for HAProxy's configuration. Returns the reason if HAProxy rejects
   * it, otherwise undefined.
   * @throws FleetError not-found if no proxy runs on this node
   */
  async check(config: string, signal: AbortSignal): Promise<string | undefined> {
    const state = this.#state();
    const task = this.#tasks().find(({ containerId }) => containerId !== undefined);
    if (!state || !task) throw new FleetError("not-found", "no proxy runs on this node");
    const { config: _, ...web } = state.web;
    return await this.#options.host.check(task, {
      ...state,
      web: config === "" ? web : { ...web, config },
    }, signal);
  }

  /** Requests that this node's proxy has passed on since its last reload, by service. */
  async requests(): Promise<Readonly<Record<string, number>>> {
    const state = this.#state();
    const task = this.#tasks().find(({ containerId }) => containerId !== undefined);
    return state && task ? await this.#options.host.requests(task, state) : {};
  }

  /**
   * Who may open each service's domains on this node: now, and after the changes that have arrived.
   * @throws FleetError unavailable while it is unknown which configuration the proxy runs
   */
  async access(): Promise<AccessMark[]> {
    const webs: WebAssignment[] = [];
    const started = this.#tasks().filter(({ state }) => state !== "ready");
    for (const task of started) webs.push(await this.#options.host.inUse(task));
    if (this.#web) webs.push(this.#web);
    return webs.flatMap(accessMarks);
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#followServers(signal), this.#followState(signal)]);
  }

  /** A check or a reload can outlast {@link SETTLE_MS}, so changes of tasks do not wait for it. */
  async #followServers(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#serversDue.resolve(), { once: true });
    while (!signal.aborted) {
      await this.#serversDue.promise;
      this.#serversDue = Promise.withResolvers();
      const state = this.#state();
      if (!state || signal.aborted) continue;
      // The other loop makes the same change, and reports its failure.
      await this.#options.host.updateServers?.(state.servers).catch(() => {});
    }
  }

  async #followState(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#rest.wake(), { once: true });
    while (!signal.aborted) {
      const before = this.#wanted;
      if (this.#web) await this.#sync(signal);
      this.#applied = before;
      if (this.#wanted !== before) continue;
      for (const done of this.#waiting.splice(0)) done();
      // A node without a proxy has nothing to audit, so set no timer and avoid waking the process.
      const restMs = this.#web ? AUDIT_EVERY_MS : Infinity;
      if (!signal.aborted) await this.#rest.take(this.#options.clock, restMs);
    }
  }

  async #sync(signal: AbortSignal): Promise<void> {
    try {
      for (const task of this.#tasks()) {
        const state = this.#state();
        if (!state) return;
        const limited = AbortSignal.any([signal, AbortSignal.timeout(APPLY_TIMEOUT_MS)]);
        await this.#options.host.apply(task, state, limited);
      }
      this.#problem = undefined;
    } catch (error) {
      if (signal.aborted) return;
      const problem = messageOf(error);
      if (problem !== this.#problem) this.#options.logger.log("warn", problem);
      this.#problem = problem;
    }
  }

  #tasks(): LocalTask[] {
    return this.#options.tasks().filter(({ serviceId, state }) =>
      serviceId === this.#web?.proxy && ["ready", "starting", "running"].includes(state)
    );
  }

  #state(): WebState | undefined {
    if (!this.#web) return undefined;
    const { nodeId } = this.#options;
    const clear = this.#receiver && clearNodes(this.#receiver, nodeId);
    const servers = webServers(
      avoiding(this.#picture, this.#silent),
      (id) => id !== nodeId && clear !== undefined && !clear.includes(id),
    );
    const prefixes = this.#web.prefixes &&
      mergedPrefixes([this.#web.prefixes, publicPrefixes(this.#options.ownSubnets?.() ?? [])]);
    const web = { ...this.#web, ...(prefixes && { prefixes }) };
    // A copy, or a configuration could name a certificate that came after the files were written.
    const certificates = new Map(this.#certificates);
    return { web, certificates, servers, keys: this.#keys(), clearNodes: clear };
  }

  #keys(): NodeKeys | undefined {
    const nodes = this.#receiver?.nodes ?? [];
    return nodes.length > 1 ? this.#options.keysFor(nodes) : undefined;
  }

  #receiverState(): ReceiverState | undefined {
    const keys = this.#keys();
    const gateway = keys && meshOf(this.#picture)?.[1].gateway;
    if (!this.#receiver || !keys || !gateway) return undefined;
    const { image, auth } = this.#receiver;
    const tasks = ownTaskAddresses(this.#picture, this.#options.nodeId);
    return { image, auth, gateway, keys, tasks };
  }
}
