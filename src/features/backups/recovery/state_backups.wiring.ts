/**
 * Connects the backups of the cluster's state to this node. The leader encrypts ("seals") the
 * state, and offers it under a random ticket to the node that stores it.
 */
import { concatBytes } from "@/src/base/concat_bytes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { rolesOf } from "@/src/core/pki/route_roles.ts";
import type { RouteTable } from "@/src/model/calls/rpc.ts";
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { LeaderStreams } from "@/src/roles/node/leader_streams.ts";
import type { Host } from "@/src/features/node_part.ts";
import { ClusterSnapshots } from "./cluster_snapshots.adapters.ts";
import { RepositoryKeys } from "../repository/adapters/repository_keys.ts";
import { STATE_CALLS } from "../repository/model/backup_calls.ts";
import type { RepositoryAccess } from "../repository/model/backup_repository.ts";
import type { StateSource } from "./leader/save_state.ts";

const MESSAGE_BYTES = 64 * 1024;

/**
 * This node's part in the backups of the cluster's state. As the leader, it seals the state. As a
 * node that reaches the repository, it fetches the sealed state from the leader, and stores it.
 */
export class OwnState implements StateSource {
  readonly #node: Host["node"];
  readonly #dataDir: string;
  readonly #streams: LeaderStreams;
  /** The sealed states that nodes may fetch now, by ticket. A leader offers one at a time. */
  readonly #offers = new Map<unknown, Uint8Array>();

  constructor(node: Host["node"], dataDir: string) {
    this.#node = node;
    this.#dataDir = dataDir;
    this.#streams = new LeaderStreams(() => node.member());
  }

  async offer<T>(password: string, use: (ticket: string, bytes: number) => Promise<T>): Promise<T> {
    const ticket = crypto.randomUUID();
    const sealed = await this.#node.backup(password, { keepsKey: true });
    this.#offers.set(ticket, sealed);
    return await use(ticket, sealed.length).finally(() => this.#offers.delete(ticket));
  }

  /** The sealed state that is offered with this ticket. @throws FleetError forbidden */
  offered(ticket: unknown): Uint8Array {
    const sealed = this.#offers.get(ticket);
    if (sealed) return sealed;
    throw new FleetError("forbidden", "no state is offered with this ticket");
  }

  /** This node's handlers for the calls about states, images and the repository's keys. */
  calls(): NodeCalls {
    const snapshotsAt = (access: RepositoryAccess) => new ClusterSnapshots(access, this.#dataDir);
    const keysAt = (access: RepositoryAccess) => new RepositoryKeys(access, this.#dataDir);
    return serveCalls(STATE_CALLS, {
      "backup-key": ({ access }, { signal }) => keysAt(access).ensureNodesKey(signal),
      "backup-password": ({ access, ...change }, { signal }) =>
        keysAt(access).addPassword(change, signal),
      "backup-keys-remove": ({ access, keys }, { signal }) => keysAt(access).remove(keys, signal),
      "backup-state": async ({ access, ticket, bytes, node, images }, { signal }) => {
        const sealed = await this.#fetch(ticket, bytes, signal);
        return await snapshotsAt(access).saveState(sealed, { node, images }, signal);
      },
      "backup-image": ({ access, image, files }, { signal }) =>
        snapshotsAt(access).saveImage(image, files, signal),
      "backup-state-tidy": ({ access, prune }, { signal }) =>
        snapshotsAt(access).tidy(prune, signal),
      "backup-states": ({ access, wanted }, { signal }) =>
        snapshotsAt(access).states(signal, wanted),
      "backup-images-fetch": ({ access, images }, { signal }) =>
        snapshotsAt(access).fetchImages(images, signal),
      "backup-state-read": async ({ access, snapshot }, { signal }) =>
        ReadableStream.from([await snapshotsAt(access).readState(snapshot, signal)]),
    });
  }

  /** Gets the sealed state from the leader, which can be this node. */
  async #fetch(ticket: string, bytes: number, signal: AbortSignal): Promise<Uint8Array> {
    const offeredHere = this.#offers.get(ticket);
    if (offeredHere) return offeredHere;
    const { stream, release } = await this.#streams.open("backup.state", { ticket }, signal);
    try {
      const pieces: Uint8Array[] = [];
      for await (const piece of stream) if (piece instanceof Uint8Array) pieces.push(piece.slice());
      const sealed = concatBytes(pieces);
      if (sealed.length === bytes) return sealed;
      throw new FleetError("unavailable", "the leader sent only a part of the cluster's state");
    } finally {
      release();
    }
  }
}

/** Serves the stream on which a node fetches the sealed state from the leader. */
export function serveState(table: RouteTable, state: () => OwnState): void {
  table.streamRoute("backup.state", rolesOf("backup.state"), async (stream) => {
    const sealed = state().offered((stream.meta as { ticket?: unknown } | null)?.ticket);
    for (let at = 0; at < sealed.length; at += MESSAGE_BYTES) {
      await stream.send(sealed.subarray(at, at + MESSAGE_BYTES));
    }
  });
}
