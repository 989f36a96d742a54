import type { NetworkEncryption } from "../../model/calls/session.ts";

/** State that the kernel and the engine of this node must have for one network. */
export interface DesiredNetwork {
  readonly id: string;
  readonly name: string;
  readonly vni: number;
  readonly port: number;
  readonly bridge: string;
  readonly vxlan: string;
  readonly subnet: string;
  readonly subnet6?: string;
  /** The addresses that the engine may assign by itself, as CIDR. */
  readonly engineRange?: string;
  /** This node's address on the network, without prefix length. */
  readonly gateway: string;
  readonly mtu: number;
  readonly internal: boolean;
  /** Set for an internal network of a clone; see `nftables/seal.ts`. */
  readonly isSealed?: true;
  /** Whether this is the routing mesh's network. */
  readonly ingress: boolean;
  /** For the mesh's network and sealed ones: the sorted addresses that all nodes have on it. */
  readonly nodes?: readonly string[];
  readonly local: string;
  /** Keys that encrypt the traffic to other nodes. */
  readonly encryption?: NetworkEncryption;
  /** Data path addresses of the other nodes on the network, sorted. */
  readonly peers: readonly string[];
  /**
   * Addresses on the network that belong to other nodes and to containers on those nodes, sorted.
   */
  readonly remotes: readonly Remote[];
  /** Addresses of the tasks on this node, also of those that have not started yet, sorted. */
  readonly tasks: readonly string[];
  /**
   * For internal networks only: the sorted addresses of local containers that are also attached to
   * a non-internal network. Such a container is allowed to reach the outside. Its outbound packets
   * may use this internal network, because the engine routes them through the attached network
   * whose name sorts first.
   */
  readonly leaving: readonly string[];
  /** Virtual addresses that this node answers for, sorted. */
  readonly vips: readonly string[];
}

export interface Remote {
  readonly address: string;
  readonly mac: string;
  /** Data path address of the other node. */
  readonly vtep: string;
}
