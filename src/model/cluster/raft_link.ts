/**
 * What the manager role and the transport between managers (`src/adapters/rpc`) expect of each
 * other. `Message` is the type of raft's messages, which `src/core/raft` defines.
 */
import type { FleetError } from "../../base/errors.ts";

/**
 * Identifies one run (incarnation) of a member's process. A member's runs are ordered by
 * `joinedIndex`, then by `starts`. If two runs are equal in both fields but differ in `name`, they
 * come from two copies of the same data directory.
 */
export interface Run {
  readonly joinedIndex: number;
  /** How many times a manager process has been started with this member's raft log. */
  readonly starts: number;
  /** A random id for this start of the process. */
  readonly name: string;
}

/**
 * The callbacks through which the transport reports events to raft. The transport never calls them
 * from inside its `send` method.
 */
export interface RaftInbox<Message> {
  /**
   * @throws FleetError forbidden when the sender's messages must be refused, for example after its
   * removal
   */
  receive(message: Message): void;
  /**
   * A connection with this member ended. If the member is the leader, an election can start early.
   */
  peerClosed(nodeId: string): void;
  /** Messages to this member were dropped, or a connection to it failed or ended. */
  unreachable(nodeId: string): void;
  /** Called once per snapshot message. `ok` is true if the member received the whole snapshot. */
  snapshotSent(nodeId: string, ok: boolean): void;
  /**
   * Checks that a newly connected node is a member. If the local log does not list the node as a
   * member, asks the other members. Called before `admit`.
   * @throws FleetError forbidden when the node is not a member
   */
  enquire(nodeId: string, run: Run): Promise<void>;
  /**
   * Called when a member's hello message arrives, whichever side opened the connection.
   * `format` is that of the member's version.
   * @throws FleetError if the member's messages must be refused: corrupt if the member runs on an
   * outdated copy of its data, forbidden if the member was removed
   */
  admit(nodeId: string, run: Run, format?: number): void;
  /**
   * Called when another member refuses this node. Either this node's data is an outdated copy, or
   * another process is running with the same id on a copy of the data. The error has the kind
   * `corrupt`.
   */
  refused(error: FleetError): void;
}

/** Sends raft's messages to the other members. */
export interface RaftTransport<Message> {
  /** Never blocks and never throws. */
  send(messages: readonly Message[]): void;
  /** The members to stay connected to; a member with a changed address gets a new connection. */
  setPeers(peers: readonly { readonly nodeId: string; readonly addr: string }[]): void;
  /** Whether a connection to or from this member is open. */
  connected(nodeId: string): boolean;
  close(): void;
}
