import { concatBytes } from "../../../base/concat_bytes.ts";
import { FleetError } from "../../../base/errors.ts";
import { rolesOf } from "../../../core/pki/route_roles.ts";
import type { RouteTable } from "../../../model/rpc.ts";
import { longCall } from "../../../roles/exchange/node_calls.ts";
import type { NodeCall, NodeCalls } from "../../../roles/exchange/node_calls.ts";
import { LeaderStreams } from "../../../roles/node/leader_streams.ts";
import type { Host } from "../../node_part.ts";
import { ClusterSnapshots } from "../adapters/cluster_snapshots.ts";
import type { StateRequest, StateSource } from "../leader/state_backups.ts";
import { checkRepository } from "../model/backup_repository.ts";
import { isSnapshotId } from "../model/snapshot.ts";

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
    const [ticket, sealed] = [crypto.randomUUID(), await this.#node.backup(password)];
    this.#offers.set(ticket, sealed);
    return await use(ticket, sealed.length).finally(() => this.#offers.delete(ticket));
  }

  /** @throws FleetError forbidden */
  offered(ticket: unknown): Uint8Array {
    const sealed = this.#offers.get(ticket);
    if (sealed) return sealed;
    throw new FleetError("forbidden", "no state is offered with this ticket");
  }

  calls(): NodeCalls {
    const call = (
      act: (from: ClusterSnapshots, request: StateRequest, signal: AbortSignal) => Promise<unknown>,
    ): NodeCall => longCall((query, signal) => act(...this.#opened(query), signal));
    return {
      "backup-key": call((from, _, signal) => from.ensureNodesKey(signal)),
      "backup-state": call(async (to, { node = "", images = [], ...offer }, signal) =>
        await to.saveState(await this.#fetch(offer, signal), { node, images }, signal)
      ),
      "backup-image": call((to, { image = "", files = [] }, signal) =>
        to.saveImage(image, files, signal)
      ),
      "backup-state-tidy": call((from, { prune = false }, signal) => from.tidy(prune, signal)),
      "backup-states": call((from, _, signal) => from.states(signal)),
      "backup-images-fetch": call((from, { images = [] }, signal) =>
        from.fetchImages(images, signal)
      ),
      "backup-state-read": async (query, signal) => {
        const [from, { snapshot = "" }] = this.#opened(query);
        if (!isSnapshotId(snapshot)) {
          throw new FleetError("invalid", `"${snapshot}" is not a snapshot`);
        }
        const body = ReadableStream.from([await from.readState(snapshot, signal)]);
        return { status: 200, contentType: "application/octet-stream", body };
      },
    };
  }

  #opened(query: URLSearchParams): [ClusterSnapshots, StateRequest] {
    const request = JSON.parse(query.get("request") ?? "{}") as StateRequest;
    // Some addresses and variables make restic run other programs.
    checkRepository(request.access.url, request.access.env);
    return [new ClusterSnapshots(request.access, this.#dataDir), request];
  }

  async #fetch({ ticket, bytes }: StateRequest, signal: AbortSignal): Promise<Uint8Array> {
    const own = this.#offers.get(ticket);
    if (own) return own;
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

export function serveState(table: RouteTable, state: () => OwnState): void {
  table.streamRoute("backup.state", rolesOf("backup.state"), async (stream) => {
    const sealed = state().offered((stream.meta as { ticket?: unknown } | null)?.ticket);
    for (let at = 0; at < sealed.length; at += MESSAGE_BYTES) {
      await stream.send(sealed.subarray(at, at + MESSAGE_BYTES));
    }
  });
}
