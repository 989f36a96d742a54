/**
 * A network of one engine as its node describes it, the calls about it, and the answer of `fleet
 * network share`.
 */
import { bool, type Infer, int, labels, list, obj, opt, str } from "@/src/model/json.ts";
import { IPAMConfig } from "@/src/model/networks/network.ts";
import { callTable } from "@/src/model/calls/node_call.ts";

/** The most containers outside fleet that a network may have when it is shared. */
export const MAX_CONTAINERS = 250;

/** A container outside fleet, with its settings on the local network. */
export const OwnContainer = obj({
  ID: str,
  Name: str,
  /** Its IPv4 address. A stopped container only has one if it is fixed. */
  Address: opt(str),
  /** Whether its owner has chosen the address. */
  IsFixed: bool,
  FixedAddress6: opt(str),
  Aliases: list(str),
  Links: list(str),
  DriverOpts: labels,
  GwPriority: int,
});
export type OwnContainer = Infer<typeof OwnContainer>;

export const LocalNetwork = obj({
  EngineID: str,
  Driver: str,
  Internal: bool,
  Options: labels,
  Subnets: list(IPAMConfig),
  /** The project of Docker Compose that has created the network. */
  Project: opt(str),
  Containers: list(OwnContainer),
  /** The number of containers that belong to fleet's tasks. */
  TaskCount: int,
});
export type LocalNetwork = Infer<typeof LocalNetwork>;

/** A local network with its node. */
export interface FoundNetwork extends LocalNetwork {
  readonly NodeID: string;
}

export interface ShareAnswer {
  readonly Subnet: string;
  /** The names of the nodes whose local networks are replaced. Empty if nothing is left to do. */
  readonly Nodes: readonly string[];
  /** The names of the services that get new containers. */
  readonly Services: readonly string[];
  /** The names of the containers outside fleet, which are connected again. */
  readonly Containers: readonly string[];
  readonly Warnings: readonly string[];
}

export interface ShareProgress {
  /** What has yet to happen, such as `h1 to remove its local network`. Empty at the end. */
  readonly Awaited: readonly string[];
}

export const SHARING_CALLS = callTable({
  /** The engine's own network of this name, as a list with one entry or none. */
  "local-network": {
    timeoutMs: 30_000,
    args: obj({ name: str }),
    answer: list(LocalNetwork),
  },
  /** Takes all containers off the network, and removes it. `known` are those outside fleet. */
  "remove-local-network": {
    timeoutMs: 120_000,
    args: obj({ engineId: str, known: list(str) }),
    answer: bool,
  },
});
