/**
 * What the leader's loops for volumes share: the store, the calls to nodes, and the transfer of
 * data.
 */
import { messageOf } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { tunnelAddressOf } from "@/src/model/networks/tunnel_plan.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { DATA_CALLS } from "./data_calls.model.ts";
import type { Job } from "@/src/model/job.ts";

export interface LeaderVolumesOptions
  extends
    Pick<Leader, "store" | "clock" | "logger" | "ask" | "perform">,
    Partial<Pick<Leader, "jobWatch" | "nodeId">>,
    Pick<NodeLink, "watch"> {
  /** Brings up to date what the standbys of these apps need besides their data. */
  readonly refreshStandby?: (apps: readonly string[]) => Promise<void>;
}

export class VolumeWork {
  readonly options: LeaderVolumesOptions;

  constructor(options: LeaderVolumesOptions) {
    this.options = options;
  }

  /** Returns a `VolumeWork` whose calls to nodes count as the progress of this job. */
  of(job: Pick<Job, "ID" | "Kind">): VolumeWork {
    return new VolumeWork({ ...this.options, watch: this.options.jobWatch?.of(job) });
  }

  /**
   * Runs one pass over several volumes and folders. A pass with `at` is the last one: it is of one
   * moment, and ends with the data on the target's disk.
   * @throws FleetError unavailable, conflict
   */
  async pass(
    { names, as, from, to, store, quiet, at }: Pass,
    signal: AbortSignal,
    onBytes: (bytes: number, total: number) => void = () => {},
  ): Promise<Passed> {
    // The source offers the data under a ticket, and the target fetches it from there.
    const { sizes, strangers, ...ticket } = await callNode(
      this.options,
      from,
      DATA_CALLS["data-offer"],
      { names, quiet, to, ...(as && { as }) },
      { signal },
    );
    const total = sizes.reduce((sum, bytes) => sum + bytes, 0);
    const parts = (as ?? names).map((name) => ({ name, ...this.#heldCopy(name, from, to) }));
    const last = at === undefined ? {} : { at, from };
    const query = { parts, store, address: this.#addressOf(from), ...ticket, ...last };
    const { Bytes, Labels, PauseMs, Lost = [], WasIdle, Patch } = await callNode(
      this.options,
      to,
      DATA_CALLS["data-fetch"],
      query,
      {
        signal,
        onProgress: ({ Bytes = 0 }) => onBytes(Bytes, total),
      },
    );
    return {
      bytes: Bytes,
      wasIdle: WasIdle ?? false,
      sizes: Patch.Sizes,
      labels: Labels,
      strangers,
      pauseMs: PauseMs,
      afterMs: Patch.AfterMs,
      workMs: Patch.WorkMs,
      lost: Lost,
    };
  }

  #addressOf(nodeId: string): string {
    const node = this.options.store.get("node", nodeId);
    return tunnelAddressOf(node) || node?.Status.Addr || node?.Description?.Overlay?.Addr || "";
  }

  /**
   * Describes the standby copy that the target may already hold. It `continues` if it came from the
   * same source, and `isSpare` allows the target to delete a copy from another source.
   */
  #heldCopy(name: string, from: string, to: string): { continues: boolean; isSpare: boolean } {
    const { store } = this.options;
    const volume = store.get("volume", name);
    const copy = volume?.Copies?.find(({ NodeID }) => NodeID === to);
    if (!volume || !copy) return { continues: false, isSpare: false };
    if (copy.From === from) return { continues: true, isSpare: false };
    // A copy names its own node as its source once it matches no data in use, as after a reset of
    // the volume. Such a copy must stay.
    if (copy.From === to) return { continues: false, isSpare: false };
    // Deleting is safe only if the copy's source is ready and still has the data.
    const isSourceReady = store.get("node", copy.From)?.Status.State === "ready";
    const hasOriginal = volume.Places.some(({ NodeID, GoneAt }) => NodeID === copy.From && !GoneAt);
    return { continues: false, isSpare: isSourceReady && hasOriginal };
  }
}

interface Pass {
  readonly names: readonly string[];
  /** The names under which the target keeps the data, if they are others, as for a clone. */
  readonly as?: readonly string[];
  readonly from: string;
  readonly to: string;
  /** Where the target keeps the data: `incoming` for a move, `copies` for a standby copy. */
  readonly store: "incoming" | "copies";
  /** Whether the data's containers keep running, are paused, or must have stopped. */
  readonly quiet: "use" | "freeze" | "unused";
  /** The time of the data. Only the last pass has it. */
  readonly at?: string;
}

/**
 * The result of a pass. `bytes` counts what was sent. `sizes` and `labels` describe each volume or
 * folder, in the order of the names.
 */
export interface Passed {
  readonly bytes: number;
  /** Whether no file had changed. */
  readonly wasIdle: boolean;
  /** How long containers were frozen. */
  readonly pauseMs: number;
  /** How much later than `at` its moment was, and how long the busier node worked. */
  readonly afterMs: number;
  readonly workMs: number;
  readonly sizes: readonly number[];
  readonly labels: readonly Readonly<Record<string, string>>[];
  /** Containers that use the data but belong to no service, so the cluster cannot stop them. */
  readonly strangers: readonly string[];
  /** After the last pass of a standby copy, the data that it lacks although an earlier one has it. */
  readonly lost: CopyLosses;
}

/** Logs a failure at debug level, because a retry may succeed. */
export function noteFailure({ logger }: LeaderVolumesOptions, what: string, error: unknown): void {
  logger.log("debug", what, { error: messageOf(error) });
}
