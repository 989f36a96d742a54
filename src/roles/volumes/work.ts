import type { Clock } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { HttpAnswer } from "../../base/http/answer.ts";
import { resultOf } from "../../base/http/result_lines.ts";
import type { Logger } from "../../base/log.ts";
import type { ControlArgs, ControlResult } from "../../core/control/methods.ts";
import { decodeFromNode } from "../../model/from_agent.ts";
import { bool, int, labels, list, obj, str } from "../../model/json.ts";
import { timeMs } from "../../model/meta.ts";
import type { MemoryStore } from "../../core/store/memory_store.ts";

/**
 * How long a node may stay silent while it handles a volume request. `FETCH_SILENCE_MS` applies
 * while the node receives a volume's data. It is shorter, because the node then reports its
 * progress every second.
 */
const FETCH_SILENCE_MS = 90_000;
const SILENCE_MS = 15 * 60_000;

type VolumeMethod =
  | "volume.report"
  | "volume.progress"
  | "volume.moved"
  | "volume.copied"
  | "volume.looked"
  | "volume.take-over"
  | "volume.taken-over"
  | "volume.lease"
  | "volume.witness-released"
  | "volume.doubt"
  | "volume.loss-ended"
  | "volume.start-job"
  | "volume.job-progress"
  | "volume.job-ended"
  | "repository.pruned";

export interface LeaderVolumesOptions {
  readonly store: MemoryStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Sends a request to a node, and resolves with the node's answer. */
  readonly ask: (nodeId: string, path: string, signal: AbortSignal) => Promise<HttpAnswer>;
  readonly perform: <M extends VolumeMethod>(
    method: M,
    args: ControlArgs<M>,
  ) => Promise<ControlResult<M>>;
}

/** Helpers shared by the leader's volume operations. */
export class VolumeWork {
  readonly options: LeaderVolumesOptions;

  constructor(options: LeaderVolumesOptions) {
    this.options = options;
  }

  /**
   * Sends a request about volumes to a node, and returns the result.
   * @throws FleetError with the node's reason; timeout if the node is silent for too long
   */
  async ask<T>(
    nodeId: string,
    path: string,
    query: Readonly<Record<string, string | number | boolean>>,
    signal: AbortSignal,
    onBytes: (bytes: number) => void = () => {},
  ): Promise<T> {
    const pairs = Object.entries(query).map(([key, value]) => [key, String(value)]);
    // Time out if the node stays silent, so that one hung node does not delay the work on other
    // nodes.
    const silence = new AbortController();
    const limitMs = path === "volume-fetch" ? FETCH_SILENCE_MS : SILENCE_MS;
    const giveUp = () => silence.abort(new FleetError("timeout", "the node does not answer"));
    // Backup requests get no timeout here, because backing up a large volume takes hours. A backup
    // that stops the volume's services has a separate timeout.
    const watch = () =>
      path.startsWith("backup-") ? () => {} : this.options.clock.after(limitMs, giveUp);
    let cancel = watch();
    const alive = AbortSignal.any([signal, silence.signal]);
    try {
      const answer = await this.options.ask(nodeId, `${path}?${new URLSearchParams(pairs)}`, alive);
      return await resultOf<T>(answer, (progress) => {
        cancel();
        cancel = watch();
        onBytes((progress as { Bytes: number }).Bytes);
      });
    } finally {
      cancel();
    }
  }

  /**
   * Returns the time at which the volume's tasks began to stop for a move or a job. The tasks stop
   * when the phase becomes `switch` or `stop`. That phase change is the volume's most recent
   * update, so the volume's `UpdatedAt` gives the time, even after a change of leader.
   */
  pauseBeganMs(name: string): number {
    const { store, clock } = this.options;
    return timeMs(store.get("volume", name)?.UpdatedAt) || clock.now();
  }

  /**
   * Copies a volume's data from one node to another, over a direct connection between them.
   * @throws FleetError unavailable, conflict
   */
  async transfer(
    { name, from, to, store, quiet, first = false, compare = false }: Transfer,
    signal: AbortSignal,
    onBytes: (bytes: number, total: number) => void = () => {},
  ): Promise<Transferred> {
    const offer = decodeFromNode(
      Offer,
      await this.ask<unknown>(from, "volume-offer", { name, quiet }, signal),
      "volume-offer",
      // Keep line breaks, because a certificate has several lines.
      (text) => text,
    );
    const source = this.options.store.get("node", from);
    const address = source?.Status.Addr || source?.Description?.Overlay?.Addr || "";
    const { port, ticket, certificate, bytes, holes, strangers } = offer;
    const connection = { address, port, ticket, certificate };
    const volume = this.options.store.get("volume", name);
    const copy = volume?.Copies?.find(({ NodeID }) => NodeID === to);
    const continues = copy?.From === from;
    // The target may already hold a copy that came from another node, `copy.From`. `spare` allows
    // the target to delete that copy. Deleting is safe only if that other node is ready and still
    // has the data. After a reset of the volume, `copy.From` equals `to`, which means that the
    // copy's origin is unknown. Such a copy must stay.
    const spare = copy !== undefined && !continues && copy.From !== to &&
      this.options.store.get("node", copy.From)?.Status.State === "ready" &&
      volume!.Places.some(({ NodeID }) => NodeID === copy.From);
    const query = { name, continues, spare, store, ...connection, bytes, holes, first, compare };
    const answer = await this.ask<unknown>(
      to,
      "volume-fetch",
      query,
      signal,
      (sent) => onBytes(Number.isSafeInteger(sent) ? sent : 0, bytes),
    );
    const { Bytes } = decodeFromNode(Fetched, answer, "volume-fetch");
    return { bytes: Bytes, total: bytes, labels: offer.labels, strangers };
  }
}

interface Transfer {
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly store: "incoming" | "copies";
  readonly quiet: "use" | "freeze" | "unused";
  readonly first?: boolean;
  readonly compare?: boolean;
}

export interface Transferred {
  readonly bytes: number;
  readonly total: number;
  readonly labels: Readonly<Record<string, string>>;
  /** Containers that use the data but belong to no service, so the cluster cannot stop them. */
  readonly strangers: readonly string[];
}

/** The sending node's answer to a `volume-offer` request. */
const Offer = obj({
  port: int,
  ticket: str,
  certificate: str,
  bytes: int,
  holes: bool,
  labels,
  strangers: list(str),
});
/** The receiving node's answer to a `volume-fetch` request. */
const Fetched = obj({ Bytes: int });

/** Logs a failure at debug level, because a retry may succeed. */
export function noteFailure({ logger }: LeaderVolumesOptions, what: string, error: unknown): void {
  logger.log("debug", what, { error: messageOf(error) });
}
