/**
 * Service discovery as a pure function: the answer depends only on the querying container and the
 * name. The rules are those of Docker Swarm (service names and aliases, `tasks.<service>`, task
 * names, `<name>.<network>`); the wire format and forwarding are in `src/adapters/dns/`. Unlike in
 * Swarm, a name goes first to the asker's own stack, and then to the stack whose name it bears.
 */

import { parseRange, type Range, within } from "../../../base/address_range.ts";
import { addressOfReverseName } from "./reverse_names.ts";
import { isLoopback } from "../../../model/ports/port_addresses.ts";
import { isShortName, stacksInName } from "../../../model/access/stack_names.ts";

/**
 * All names that a node can resolve: the names on the overlay networks that the node is attached
 * to.
 */
export interface NameTable {
  /**
   * A look-up searches these networks in order, first for service names and then again for
   * container names.
   */
  readonly networks: readonly NetworkNames[];
}

export interface NetworkNames {
  readonly id: string;
  readonly name: string;
  /** In CIDR form; reverse look-ups of addresses in these subnets are never forwarded. */
  readonly subnets: readonly string[];
  /**
   * True for an internal network. On such a network, queries from an unknown container are not
   * forwarded to other name servers.
   */
  readonly internal?: boolean;
  readonly services: readonly ServiceNames[];
  readonly endpoints: readonly EndpointNames[];
}

export interface ServiceNames {
  readonly name: string;
  readonly stack?: string;
  /** When the service was created. */
  readonly since?: string | undefined;
  /** The service's aliases on this network. */
  readonly aliases: readonly string[];
  /**
   * The service's virtual IP addresses. Empty in the endpoint mode `dnsrr`, where the service's
   * name resolves to the addresses of its serving tasks instead.
   */
  readonly vips: readonly string[];
}

/**
 * The names and addresses of one container on a network. The container is either a task or a
 * standalone container on an attachable network.
 */
export interface EndpointNames {
  /** Identifies the task or container on all of its networks. */
  readonly owner: string;
  /** The service's name; undefined for a standalone container. */
  readonly service?: string;
  /**
   * The container's own names, such as its hostname and short id. A name that several containers
   * share resolves to all of those containers.
   */
  readonly names: readonly string[];
  readonly addresses: readonly string[];
  /**
   * Whether the container is running, healthy and not draining. The service's name resolves only to
   * such containers.
   */
  readonly serving: boolean;
  /**
   * The container's own `--dns` servers. Queries are forwarded to them instead of the default
   * servers.
   */
  readonly nameservers?: readonly string[];
  /**
   * True if the container is on internal networks only. The queries of such a container are not
   * forwarded to other name servers, because it could exfiltrate data in the names that it queries.
   */
  readonly confined?: boolean;
  /** Names that only this container resolves, as `NAME:ALIAS`. */
  readonly links?: readonly string[];
}

export interface Question {
  /** The queried name. It is case-insensitive, and a trailing dot is ignored. */
  readonly name: string;
  /** `A`, `AAAA`, `PTR`, … */
  readonly type: string;
}

export type NameAnswer =
  | { readonly kind: "addresses"; readonly addresses: readonly string[]; readonly ttl: number }
  | { readonly kind: "names"; readonly names: readonly string[]; readonly ttl: number }
  /** The name exists, but has no record of that type (NOERROR without answers). */
  | { readonly kind: "empty" }
  /** The name does not exist, and no other server may be asked (NXDOMAIN). */
  | { readonly kind: "absent" }
  /**
   * The name is external. Forward the query to `nameservers`, or to the default servers if none are
   * given. The query of a `confined` container must not leave from the host.
   */
  | {
    readonly kind: "forward";
    readonly nameservers?: readonly string[];
    readonly confined?: true;
  };

/** TTL in seconds for virtual addresses, which do not change during the life of a service. */
export const VIP_TTL = 5;
/**
 * TTL in seconds for task addresses. They can change at any time, so 0 would be ideal, but some
 * resolvers do not handle a TTL of 0.
 */
export const TASK_TTL = 1;

/** DNS has no empty label, none above 63 bytes, and no name above 253. */
const NO_DNS_NAME = /\.\.|[^.]{64}|^.{254}/;

const TASKS_PREFIX = "tasks.";

interface Found {
  readonly addresses: readonly string[];
  readonly ttl: number;
  /**
   * True if the name is a container's own name or alias. Service names take precedence over such
   * names, because on an attachable network the node that runs a container can choose the
   * container's names.
   */
  readonly own?: boolean;
  /** Set for a service's short name: when that service was created. */
  readonly since?: string;
}

interface NetworkIndex {
  readonly name: string;
  readonly byName: ReadonlyMap<string, Found>;
  /** Fully qualified names by address. */
  readonly byAddress: ReadonlyMap<string, readonly string[]>;
  readonly ranges: readonly Range[];
  readonly internal: boolean;
}

interface SharedIndex extends NetworkIndex {
  /** The names of one stack, which is given in lower case. */
  readonly byStack: ReadonlyMap<string, NetworkIndex>;
}

interface Asker {
  readonly service: string | undefined;
  /** The names of its own stack. */
  readonly own: readonly NetworkIndex[];
  /** Whether its networks have names of a stack, and names that are not that stack's. */
  readonly meetsOthers: boolean;
  /** The name behind each alias. */
  readonly links: ReadonlyMap<string, string> | undefined;
  readonly networks: readonly SharedIndex[];
  readonly confined: boolean;
  readonly nameservers?: readonly string[];
}

/** An index of a {@link NameTable} for look-ups; immutable, replaced when the table changes. */
export class NameIndex {
  readonly #askers = new Map<string, Asker>();
  readonly #networks: readonly NetworkIndex[];

  constructor(table: NameTable) {
    const indexed = table.networks.map((network) => ({ network, index: withStacks(network) }));
    this.#networks = indexed.map(({ index }) => index);
    const joined = new Map<string, SharedIndex[]>();
    const stacks = stacksByService(table.networks.flatMap(({ services }) => services));
    for (const { network, index } of indexed) {
      const early = earlyNames(network);
      for (const { owner, service = "" } of network.endpoints) {
        const of = joined.get(owner) ?? [];
        const byName = early.get(owner);
        if (byName) {
          const own = { ...index, byName };
          of.unshift({ ...own, byStack: new Map([[stacks.get(service) ?? "", own]]) });
        }
        if (!of.includes(index)) of.push(index);
        joined.set(owner, of);
      }
    }
    for (const { network } of indexed) {
      for (const endpoint of network.endpoints) {
        const [networks = [], stack = ""] = [
          joined.get(endpoint.owner),
          stacks.get(endpoint.service ?? ""),
        ];
        for (const address of endpoint.addresses) {
          this.#askers.set(address, {
            service: endpoint.service,
            networks,
            own: stack ? ofStack(networks, stack) : [],
            meetsOthers: networks.some(({ byStack, byName }) =>
              byStack.get(stack)?.byName !== byName && (stack !== "" || byStack.size > 0)
            ),
            links: endpoint.links && new Map(endpoint.links.map(aliasAndName)),
            confined: endpoint.confined ?? false,
            ...(endpoint.nameservers?.length ? { nameservers: endpoint.nameservers } : {}),
          });
        }
      }
    }
  }

  /**
   * Answers a query from the container whose address is `asker`. The answer lists addresses in the
   * same order as the table.
   */
  answer(asker: string, question: Question): NameAnswer {
    const who = this.#askers.get(asker);
    const networks = who?.networks ?? [];
    const asked = question.name;
    const name = (asked.endsWith(".") ? asked.slice(0, -1) : asked).toLowerCase();
    const reverse = addressOfReverseName(name);
    if (reverse !== undefined) return this.#reverse(asker, networks, reverse, question.type);
    const wanted = who?.links?.get(name) ?? name;
    const found = who?.meetsOthers ? findFor(who, wanted) : find(networks, wanted);
    if (found) return ofType(found, question.type);
    // Do not forward an unqualified name that exists on another network, because that would leak
    // the name to outside servers.
    if (!isQualified(name) && find(this.#networks, name)) return { kind: "absent" };
    return this.#forward(asker);
  }

  /** The service of the task at this address, if that task is on internal networks only. */
  confinedService(asker: string): string | undefined {
    const who = this.#askers.get(asker);
    return who?.confined ? who.service : undefined;
  }

  /**
   * Forwards the query to other name servers. A container on internal networks only can use those
   * of its own servers that it can also ask directly.
   */
  #forward(asker: string): NameAnswer {
    const who = this.#askers.get(asker);
    const confined = who?.confined ??
      this.#networks.some(({ internal, ranges }) =>
        internal && ranges.some((range) => within(range, asker))
      );
    if (confined) {
      const ranges = who?.networks.flatMap((network) => network.ranges) ?? [];
      const nameservers = who?.nameservers?.filter((server) =>
        isLoopback(server) || ranges.some((range) =>
          within(range, server)
        )
      ) ?? [];
      return nameservers.length > 0
        ? { kind: "forward", nameservers, confined }
        : { kind: "absent" };
    }
    return { kind: "forward", ...(who?.nameservers ? { nameservers: who.nameservers } : {}) };
  }

  #reverse(
    asker: string,
    networks: readonly NetworkIndex[],
    address: string,
    type: string,
  ): NameAnswer {
    for (const network of networks) {
      const names = network.byAddress.get(address);
      if (!names) continue;
      return type === "PTR" || type === "ANY"
        ? { kind: "names", names, ttl: TASK_TTL }
        : { kind: "empty" };
    }
    const ours = this.#networks.some(({ ranges }) =>
      ranges.some((range) => within(range, address))
    );
    return ours ? { kind: "absent" } : this.#forward(asker);
  }
}

/**
 * While no task of a service is serving, each task resolves the service's names to itself, by
 * owner. Otherwise a health check that calls such a name could never pass.
 */
function earlyNames({ services, endpoints }: NetworkNames): Map<string, Map<string, Found>> {
  const tasks = Map.groupBy(endpoints, ({ service }) => service);
  const found = new Map<string, Map<string, Found>>();
  for (const { name, aliases } of services) {
    const own = tasks.get(name) ?? [];
    if (own.some(({ serving }) => serving)) continue;
    for (const { owner, addresses } of own) {
      found.set(
        owner,
        new Map([name, ...aliases].map((one) => [one.toLowerCase(), { addresses, ttl: TASK_TTL }])),
      );
    }
  }
  return found;
}

function aliasAndName(link: string): [string, string] {
  const [name = "", alias = name] = link.toLowerCase().split(":");
  return [alias, name];
}

const stacksByService = (services: readonly ServiceNames[]): Map<string, string> =>
  new Map(services.flatMap(({ name, stack }) => stack ? [[name, stack.toLowerCase()]] : []));

function withStacks(network: NetworkNames): SharedIndex {
  const [whole, stacks] = [indexNetwork(network), stacksByService(network.services)];
  const endpoints = Map.groupBy(network.endpoints, ({ service = "" }) => stacks.get(service));
  const byStack = new Map<string, NetworkIndex>();
  for (const [stack, services] of Map.groupBy(network.services, ({ name }) => stacks.get(name))) {
    if (stack === undefined) continue;
    const own = endpoints.get(stack) ?? [];
    const isAll = services.length === network.services.length &&
      own.length === network.endpoints.length;
    byStack.set(stack, isAll ? whole : indexNetwork({ ...network, services, endpoints: own }));
  }
  return { ...whole, byStack };
}

function indexNetwork(network: NetworkNames): NetworkIndex {
  const byName = new Map<string, Found>();
  const byAddress = new Map<string, string[]>();
  const point = (address: string, name: string) => {
    const qualified = `${name}.${network.name}`;
    if (NO_DNS_NAME.test(qualified)) return;
    const names = byAddress.get(address) ?? [];
    if (!names.length) byAddress.set(address, names);
    if (!names.includes(qualified)) names.push(qualified);
  };
  /**
   * Adds one category of names, such as service names or container names. Names from earlier
   * categories are not overwritten, so a container cannot shadow a service's name.
   */
  const define = (names: ReadonlyMap<string, Found>) => {
    for (const [name, found] of names) if (!byName.has(name)) byName.set(name, found);
  };
  const serving = new Map<string, string[]>();
  for (const endpoint of network.endpoints) {
    if (endpoint.service === undefined || !endpoint.serving) continue;
    const key = endpoint.service.toLowerCase();
    const of = serving.get(key);
    if (of) of.push(...endpoint.addresses);
    else serving.set(key, [...endpoint.addresses]);
  }
  const services = new Map<string, Found>();
  const aliases = new Map<string, Found>();
  const tasks = new Map<string, Found>();
  const endpoints = new Map<string, Found>();
  for (const service of network.services) {
    const of = serving.get(service.name.toLowerCase()) ?? [];
    const whole = service.vips.length
      ? { addresses: service.vips, ttl: VIP_TTL }
      : { addresses: of, ttl: TASK_TTL };
    add(services, service.name, whole);
    add(tasks, TASKS_PREFIX + service.name, { addresses: of, ttl: TASK_TTL });
    for (const alias of service.aliases) {
      const { name, stack, since } = service;
      const age = since && isShortName(alias, name, stack) ? { since } : {};
      add(aliases, alias, { ...whole, ...age });
      add(tasks, TASKS_PREFIX + alias, { addresses: of, ttl: TASK_TTL, ...age });
    }
    for (const vip of service.vips) point(vip, service.name);
  }
  for (const endpoint of network.endpoints) {
    for (const name of endpoint.names) {
      add(endpoints, name, { addresses: endpoint.addresses, ttl: TASK_TTL, own: true });
    }
    const [first] = endpoint.names;
    if (first !== undefined) { for (const address of endpoint.addresses) point(address, first); }
  }
  for (const kind of [services, aliases, tasks, endpoints]) define(kind);
  return {
    name: network.name.toLowerCase(),
    byName,
    byAddress,
    internal: network.internal ?? false,
    ranges: network.subnets.flatMap((subnet) => parseRange(subnet) ?? []),
  };
}

/** A name that people give twice has both addresses. Short names meet by accident: the older stays. */
function add(names: Map<string, Found>, name: string, found: Found): void {
  const key = name.toLowerCase();
  const before = names.get(key);
  if (!before) return void names.set(key, found);
  if (before.since && found.since) return void names.set(key, older(before, found));
  const { since: _, ...rest } = found;
  const addresses = [...new Set([...before.addresses, ...found.addresses])];
  names.set(key, { ...rest, addresses, ttl: Math.min(before.ttl, found.ttl) });
}

const older = (a: Found, b: Found): Found => b.since! < a.since! ? b : a;

/** Asks the own stack first, and then the stacks whose name the name bears. */
function findFor({ networks, own }: Asker, name: string): Found | undefined {
  const found = find(own, name);
  if (found) return found;
  const bare = name.startsWith(TASKS_PREFIX) ? name.slice(TASKS_PREFIX.length) : name;
  // In `db.back`, the first part names a service and not a stack.
  for (const stack of bare.includes(".") ? [] : stacksInName(bare)) {
    const borne = find(ofStack(networks, stack), name);
    if (borne) return borne;
  }
  return find(networks, name);
}

const ofStack = (networks: readonly SharedIndex[], stack: string): NetworkIndex[] =>
  networks.flatMap(({ byStack }) => byStack.get(stack) ?? []);

/**
 * Looks up the whole name on every network, then tries each way of splitting it into
 * `<name>.<network>`. If the whole name belongs to a container, that match is used only as a last
 * resort. For example, a container named `db.back` cannot shadow the service `db` on the network
 * `back`.
 */
function find(networks: readonly NetworkIndex[], name: string): Found | undefined {
  let own: Found | undefined;
  let short: Found | undefined;
  for (const network of networks) {
    const found = network.byName.get(name);
    if (!found) continue;
    if (found.own) own ??= found;
    else if (!found.since) return found;
    else short = short ? older(short, found) : found;
  }
  if (short) return short;
  for (let dot = name.indexOf("."); dot > 0; dot = name.indexOf(".", dot + 1)) {
    const on = name.slice(dot + 1);
    for (const network of networks) {
      if (network.name !== on) continue;
      const found = network.byName.get(name.slice(0, dot));
      if (found) return found;
    }
  }
  return own;
}

function ofType(found: Found, type: string): NameAnswer {
  const wanted = found.addresses.filter((address) =>
    type === "ANY" || type === (address.includes(":") ? "AAAA" : "A")
  );
  return wanted.length
    ? { kind: "addresses", addresses: wanted, ttl: found.ttl }
    : { kind: "empty" };
}

/** Whether a name could exist on the internet. */
function isQualified(name: string): boolean {
  return (name.startsWith(TASKS_PREFIX) ? name.slice(TASKS_PREFIX.length) : name).includes(".");
}
