import type { PublishedServer } from "../../core/network/balancing/balancer.ts";
import { type NetworkProblem, portProblem } from "../../model/network_problem.ts";

type Port = {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly port: number;
  readonly addresses?: readonly string[];
};

/** The published ports that the mesh can and cannot serve. */
export interface TakenLook {
  /** Ports that the mesh may serve. */
  readonly free: readonly PublishedServer[];
  /** The ports on which another program listens, by `protocol/port`. */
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
 * problem is reported.
 */
export class TakenPorts {
  readonly #users: (ports: readonly Port[]) => Promise<ReadonlyMap<string, string>>;
  #held: ReadonlySet<string> = new Set();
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
    const asked = published.map((server) => [keyOf(server), server.addresses]).join();
    const again = (audit && published.length > 0) || this.#passing.size > 0;
    if (asked !== this.#known || again) {
      this.#found = published.length === 0 ? new Map() : await this.#users(
        published.map(({ protocol, published: port, addresses }) => ({
          protocol,
          port,
          ...(addresses ? { addresses } : {}),
        })),
      );
      const ofTasks = this.#found.size > 0 ? await this.#ofTasks() : new Set();
      this.#passing = new Set([...this.#found.keys()].filter((key) => ofTasks.has(key)));
      this.#known = asked;
    }
    this.#looked = new Set(published.map(keyOf));
    const problems = new Map<string, NetworkProblem>();
    const free = published.filter((server) => {
      const key = keyOf(server);
      const user = this.#found.get(key);
      if (user === undefined) return true;
      const held = this.#held.has(key);
      const what = held
        ? `is answered by the mesh, so ${user} on this node, which listens there, is not reached`
        : this.#passing.has(key)
        ? "is still published by another task on this node (mode=host)"
        : `is in use by ${user} on this node: end that, or publish another port`;
      problems.set(key, portProblem(server, server.name, what));
      return held;
    });
    this.#held = new Set(free.map(keyOf));
    return { free, problems, passing: this.#passing };
  }
}

const keyOf = ({ protocol, published }: PublishedServer) => `${protocol}/${published}`;
