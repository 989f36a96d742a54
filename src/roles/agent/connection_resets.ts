/** Resets the TCP connections to the tasks of a dead machine, once other tasks have replaced them. */
import { Rest, sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import { isProxied } from "../../core/network/declared_ports.ts";
import { EMPTY_PICTURE, type Picture } from "../../core/network/picture.ts";
import {
  fatesIn,
  type LostTask,
  lostTasks,
  type TaskAddress,
} from "../../core/network/resets/lost_tasks.ts";
import type { Connection } from "../../core/network/resets/tickle.ts";
import type { Runtime } from "../runtime.ts";
import type { PeerProbes } from "./peer_watch.ts";

/** A connection to a virtual address or a published port, which the kernel leads to `task`. */
export interface Translated extends Connection {
  readonly task: string;
}

/** Addresses of tasks, and the engine networks whose containers can connect to them. */
export interface Servers {
  readonly addresses: readonly string[];
  readonly networks: readonly string[];
}

/** The machine's connections; `src/adapters/network` implements them. */
export interface ConnectionHost {
  translated(signal: AbortSignal): Promise<readonly Translated[]>;
  /** Deletes the conntrack entries of TCP connections to these tasks. */
  forget(addresses: readonly string[], signal: AbortSignal): Promise<void>;
  /** The connections of the machine's own programs and of its containers. */
  direct(servers: Servers, signal: AbortSignal): Promise<readonly Connection[]>;
  /** Ends those connections in their clients' kernel. */
  abort(servers: Servers, signal: AbortSignal): Promise<void>;
  /** See `core/network/resets/tickle.ts`. */
  tickle(connections: readonly Connection[]): void;
}

interface Options extends Runtime {
  readonly nodeId: string;
  readonly host: ConnectionHost;
  readonly probes: PeerProbes;
}

interface Remembered extends LostTask {
  readonly translated: readonly Translated[];
}

/** Beyond this many lost tasks, the oldest are forgotten. */
const MAX_TASKS = 4_096;
/** The most translated connections that are remembered for one task. The others end when they send. */
const MAX_CONNECTIONS = 4_096;
/** A node is dead if it answers none of this many probes. */
const PROBES = 5;
const TICKLES = 3;
/** The pause between probes and between tickles. Linux answers one tickle in 500 ms. */
const PAUSE_MS = 600;
/** How often a node that answers is probed again, while the managers still list its lost task. */
const RECHECK_MS = 10_000;

export class ConnectionResets {
  readonly #options: Options;
  readonly #lost = new Map<string, Remembered>();
  readonly #rest = new Rest();
  #noted: Picture = EMPTY_PICTURE;
  #inForce: Picture = EMPTY_PICTURE;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call this before the kernel gets the picture: IPVS forgets a removed task's connections. */
  async note(picture: Picture, signal: AbortSignal): Promise<void> {
    if (picture === this.#noted) return;
    const { host, nodeId } = this.#options;
    const tasks = lostTasks(this.#noted, picture, nodeId);
    this.#noted = picture;
    if (tasks.length === 0) return;
    const byAddress = Map.groupBy(await host.translated(signal).catch(() => []), (one) => one.task);
    for (const task of tasks) {
      const all = task.endpoint.addresses.flatMap(({ address }) => byAddress.get(address) ?? []);
      this.#lost.set(task.id, { ...task, translated: all.slice(0, MAX_CONNECTIONS) });
    }
    for (const id of [...this.#lost.keys()].slice(0, -MAX_TASKS)) this.#lost.delete(id);
  }

  /** The kernel now leads new connections as the picture says. */
  setInForce(picture: Picture): void {
    if (picture === this.#inForce) return;
    this.#inForce = picture;
    if (this.#lost.size > 0) this.#rest.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted) {
      const picture = this.#inForce;
      try {
        await this.#resetReplaced(signal);
      } catch (error) {
        if (signal.aborted) return;
        logger.log("warn", "connections to a lost task were not reset", {
          error: messageOf(error),
        });
      }
      if (picture !== this.#inForce) continue;
      await this.#rest.take(clock, this.#lost.size > 0 ? RECHECK_MS : Infinity, signal);
    }
  }

  async #resetReplaced(signal: AbortSignal): Promise<void> {
    // Until the kernel has the noted picture, a lost task would count as its own successor.
    if (this.#lost.size === 0 || this.#inForce !== this.#noted) return;
    const fateOf = fatesIn(this.#inForce);
    const replaced: Remembered[] = [];
    const passedOn: TaskAddress[] = [];
    for (const task of this.#lost.values()) {
      const fate = fateOf(task);
      if (fate.kind === "closed") this.#lost.delete(task.id);
      if (fate.kind !== "replaced") continue;
      passedOn.push(...fate.passedOn);
      const rest = { ...task, endpoint: { ...task.endpoint, addresses: fate.abandoned } };
      if (fate.abandoned.length === 0 && !this.#isProxied(task)) this.#lost.delete(task.id);
      else {
        this.#lost.set(task.id, rest);
        replaced.push(rest);
      }
    }
    if (passedOn.length > 0) {
      await this.#tickle(await this.#options.host.direct(this.#servers(passedOn), signal), signal);
    }
    const dead = await this.#onDeadNodes(replaced, signal);
    for (const task of replaced) {
      const isOver = dead.includes(task) || !this.#noted.endpoints.has(task.id);
      if (isOver && this.#lost.get(task.id) === task) this.#lost.delete(task.id);
    }
    if (dead.length === 0) return;
    await this.#resetProxied(dead, signal);
    await this.#resetAbandoned(dead, signal);
  }

  #isProxied({ endpoint }: LostTask): boolean {
    return isProxied(this.#noted.declared, endpoint.serviceId);
  }

  /** The proxy's connections to a task end at the receiver, which has its node's own address. */
  async #resetProxied(tasks: readonly LostTask[], signal: AbortSignal): Promise<void> {
    const gateways = tasks.filter((task) => this.#isProxied(task)).flatMap((task) => task.gateways);
    if (gateways.length === 0) return;
    await this.#options.host.abort({ addresses: [...new Set(gateways)], networks: [] }, signal);
  }

  /** A node that has only lost its manager, or has stopped a task, answers the probes. */
  async #onDeadNodes(tasks: readonly Remembered[], signal: AbortSignal): Promise<Remembered[]> {
    const { probes, clock } = this.#options;
    let silent = [...tasks];
    try {
      for (let round = 0; round < PROBES && silent.length > 0; round++) {
        for (const address of new Set(silent.flatMap(({ gateways }) => gateways))) {
          probes.send(address, round > 0);
        }
        await sleep(clock, PAUSE_MS, signal);
        const answered = new Set(probes.answered());
        silent = silent.filter(({ gateways }) => !gateways.some((one) => answered.has(one)));
      }
    } finally {
      probes.close();
    }
    return silent;
  }

  async #resetAbandoned(tasks: readonly Remembered[], signal: AbortSignal): Promise<void> {
    const { host } = this.#options;
    // An address may have got a new task during the probes.
    const fates = tasks.map(fatesIn(this.#noted));
    const servers = this.#servers(
      fates.flatMap((fate) => fate.kind === "replaced" ? fate.abandoned : []),
    );
    if (servers.addresses.length === 0) return;
    const addresses = new Set(servers.addresses);
    // Without its conntrack entry, a client's answer to a tickle gets a reset from this node.
    await host.forget(servers.addresses, signal);
    const translated = tasks.flatMap((task) => task.translated);
    await this.#tickle(translated.filter(({ task }) => addresses.has(task)), signal);
    await host.abort(servers, signal);
  }

  async #tickle(connections: readonly Connection[], signal: AbortSignal): Promise<void> {
    const { host, clock } = this.#options;
    for (let round = 0; round < TICKLES && connections.length > 0; round++) {
      host.tickle(connections);
      await sleep(clock, PAUSE_MS, signal);
    }
  }

  #servers(all: readonly TaskAddress[]): Servers {
    const names = all.flatMap(({ networkId }) => this.#noted.networks.get(networkId)?.name ?? []);
    return { addresses: all.map(({ address }) => address), networks: [...new Set(names)] };
  }
}
