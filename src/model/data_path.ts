/** What a node tells `fleet doctor` about the paths of container traffic to other nodes. */

/** How a tunnel carries traffic to a peer. Without a tunnel, every path is direct. */
export interface PeerRoute {
  readonly NodeID: string;
  /** The id of the relaying node; absent on a direct path. */
  readonly Via?: string;
  /** The tunnel's next hop (the peer or the relay), as `address:port`. */
  readonly Endpoint?: string;
  /** Time since the last handshake with the next hop; absent if there was none. */
  readonly HandshakeAgoMs?: number;
}

/** The field `Tunnel` of a node's `health` answer; absent if the node uses no tunnel. */
export interface TunnelReport {
  /** The UDP port at which this node's tunnel listens. */
  readonly Port: number;
  readonly Routes: readonly PeerRoute[];
}
