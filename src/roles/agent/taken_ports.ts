import type { PublishedServer } from "../../core/network/balancing/balancer.ts";
import { portFinder } from "../../core/network/port_spans.ts";
import {
  type NetworkProblem,
  portProblem,
  takenPortAdvice,
  THE_AGENT,
} from "../../model/network_problem.ts";

type Port = {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly port: number;
  readonly count?: number;
  readonly addresses?: readonly string[];
};

/** A port at which a program listens. `held` says whether the mesh had the port first. */
interface Use {
  readonly key: string;
  readonly user: string;
  readonly port: number;
  readonly held: boolean;
}

/** Linux gives clients' sockets a port from here on. For UDP, they look like those of servers. */
const FIRST_CLIENT_PORT = 32_768;

/** The published ports that the mesh can and cannot serve. */
export interface TakenLook {
  /** Ports that the mesh may serve. */
  readonly free: readonly PublishedServer[];
  /** The ports on which another program listens, by `protocol/port`; one for a range. */
  readonly problems: ReadonlyMap<string, NetworkProblem>;
  /**
   * The keys of {@link problems} whose port is held by a task on this node, in host mode. That task
   * is being replaced, so the port will be free soon.
   */
  readonly passing: ReadonlySet<string>;
}

/**
 * Finds published ports that a program on this machine already listens on. The routing mesh does
 * not take over such ports: publishing port 22, for example, must not lock out administrators. If a
 * program starts to listen on a port that the mesh already serves, the mesh keeps the port, and a
 * problem is reported. The mesh serves a range without the ports that are taken.
 */
export class TakenPorts {
  readonly #users: (ports: readonly Port[]) => Promise<ReadonlyMap<string, string>>;
  /** Finds the server that had a port at the last check. */
  #holder = portFinder<PublishedServer>([]);
  #known = "";
  #looked: ReadonlySet<string> = new Set();
  #found: ReadonlyMap<string, string> = new Map();

  readonly #ofTasks: () => Promise<ReadonlySet<string>>;
  #passing: ReadonlySet<string> = new Set();

  /**
   * @param ofTasks returns the ports that tasks on this node publish in host mode, by
   * `protocol/port`
   */
  constructor(
    users: (ports: readonly Port[]) => Promise<ReadonlyMap<string, string>>,
    ofTasks: () => Promise<ReadonlySet<string>> = () => Promise.resolve(new Set<string>()),
  ) {
    this.#users = users;
    this.#ofTasks = ofTasks;
  }

  /** Whether the last check included the port. */
  hasLooked({ protocol, published }: { readonly protocol: string; readonly published: number }) {
    return this.#looked.has(`${protocol}/${published}`);
  }

  async look(
    published: readonly PublishedServer[],
    audit: boolean,
  ): Promise<TakenLook> {
    const asked = published.map((server) => [keyOf(server), server.count, server.addresses]).join();
    const again = (audit && published.length > 0) || this.#passing.size > 0;
    if (asked !== this.#known || again) {
      this.#found = published.length === 0 ? new Map() : await this.#users(
        published.map(({ protocol, published: port, count, addresses }) => ({
          protocol,
          port,
          ...(count ? { count } : {}),
          ...(addresses ? { addresses } : {}),
        })),
      );
      const ofTasks = this.#found.size > 0 ? await this.#ofTasks() : new Set();
      this.#passing = new Set([...this.#found.keys()].filter((key) => ofTasks.has(key)));
      this.#known = asked;
    }
    this.#looked = new Set(published.map(keyOf));
    const problems = new Map<string, NetworkProblem>();
    const serverAt = portFinder(published);
    const taken = Map.groupBy(
      [...this.#found].map(([key, user]) => {
        const [protocol = "", number] = key.split("/");
        const port = Number(number);
        const held = user !== THE_AGENT &&
          hadAll(this.#holder(protocol, port), serverAt(protocol, port));
        return { key, user, protocol, port, held };
      }).sort((a, b) => a.port - b.port),
      ({ protocol, port }) => serverAt(protocol, port),
    );
    const free = published.flatMap((server) => {
      const uses = taken.get(server) ?? [];
      const lost = uses.filter(({ held }) => !held).map(({ port }) => port);
      const told = uses.filter(({ protocol, port }) =>
        !server.count || protocol !== "udp" || port < FIRST_CLIENT_PORT
      );
      if (told[0]) problems.set(keyOf(server), this.#problem(server, told[0], told.length - 1));
      if (lost.length === 0) return [server];
      return server.count ? [{ ...server, except: [...server.except ?? [], ...lost] }] : [];
    });
    this.#holder = portFinder(free);
    return { free, problems, passing: this.#passing };
  }

  #problem(server: PublishedServer, { key, user, port, held }: Use, more: number): NetworkProblem {
    const what = held
      ? `is answered by the mesh, so ${user} on this node, which listens there, is not reached`
      : this.#passing.has(key)
      ? "is still published by another task on this node (mode=host)"
      : `is in use by ${user} on this node: ${takenPortAdvice(user)}`;
    const amount = more > 0 ? `${more + 1} taken ports` : "a taken port";
    const part = server.count ? `has ${amount}; ${port} ` : "";
    return portProblem(server, server.name, part + what);
  }
}

/** Whether the mesh already had the port at each address that it wants now. */
const hadAll = (before: PublishedServer | undefined, now: PublishedServer | undefined): boolean =>
  before !== undefined &&
  (!before.addresses || (now?.addresses?.every((one) => before.addresses!.includes(one)) ?? false));

const keyOf = ({ protocol, published }: PublishedServer) => `${protocol}/${published}`;
