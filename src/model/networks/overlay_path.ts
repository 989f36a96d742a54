/**
 * The results of the tests that a node runs on its connection to another node: pings and name
 * look-ups over the overlay networks, and a TCP connection.
 */

/** The result on one network. Sizes are those of containers' IP packets, in bytes. */
export interface NetworkPath {
  readonly Name: string;
  readonly Encrypted: boolean;
  /** Set if fleet blocks the path, because its traffic must be encrypted and would not be. */
  readonly IsCut?: boolean;
  readonly Mtu: number;
  /** Bytes that each packet grows by between the nodes. */
  readonly Overhead: number;
  /** Whether the peer answered anything. */
  readonly Answers: boolean;
  /** The largest ping that came back; 0 if none did. */
  readonly Largest: number;
  /** Whether the peer's name server answered. */
  readonly Names: boolean;
}

export interface OverlayPath {
  /** One plain and one encrypted network, as far as the nodes share them. */
  readonly Networks: readonly NetworkPath[];
  /** The machine's route for frames to the peer; `Device` is absent if there is none. */
  readonly Route?: { readonly To: string; readonly Device?: string; readonly Gateway?: string };
}

/** The result of a TCP connection from a node. */
export interface Reached {
  readonly ok: boolean;
  readonly ms: number;
  /** Why the connection failed; empty if it did not. */
  readonly why: string;
  /** The address that answered. For a manager, it can be the one by which the node joined. */
  readonly at?: string;
  /** Whether a manager answered only through WireGuard. */
  readonly tunnelled?: boolean;
}
