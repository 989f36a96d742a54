/** Notices the jobs whose calls to nodes do not advance. It lives as long as one leadership. */
import type { Clock } from "../../base/clock.ts";
import type { CallWatch } from "../../model/calls/call_node.ts";
import { type Job, STALL_MS } from "../../model/job.ts";
import { timeText } from "../../model/meta.ts";
import type { Silence } from "../../model/stored_job.ts";

/** A call that begins this soon after a failed one is a retry, and so is no progress. */
const RETRY_GAP_MS = 30_000;

type Watched = Pick<Job, "ID" | "Kind">;

/** A job's calls to one node. Times are monotonic. */
interface Share {
  readonly job: Watched;
  readonly nodeId: string;
  open: number;
  advancedMs: number;
  failedMs: number;
}

export class JobWatch {
  readonly #clock: Clock;
  /** Has only open calls, and those that failed within `RETRY_GAP_MS`. */
  readonly #shares = new Map<string, Share>();

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /** The `watch` of the job's link to the nodes. */
  of({ ID, Kind }: Watched): CallWatch {
    const now = () => this.#clock.monotonic();
    return (nodeId) => {
      this.#forgetEnded();
      const key = `${ID} ${nodeId}`;
      const share = this.#shares.get(key) ??
        { job: { ID, Kind }, nodeId, open: 0, advancedMs: now(), failedMs: -Infinity };
      this.#shares.set(key, share);
      share.open++;
      return {
        advanced: () => void (share.advancedMs = now()),
        ended(isAnswered) {
          share.open--;
          share.failedMs = isAnswered ? -Infinity : now();
          if (isAnswered) share.advancedMs = now();
        },
      };
    };
  }

  /** Nodes wait for each other, so a job stalls only when none of them advances. */
  stalls(): { job: Watched; silence: Silence }[] {
    this.#forgetEnded();
    return [...Map.groupBy(this.#shares.values(), ({ job }) => job.ID).values()].flatMap((all) => {
      const forMs = this.#clock.monotonic() - Math.max(...all.map((one) => one.advancedMs));
      if (forMs < STALL_MS) return [];
      const NodeIDs = all.map(({ nodeId }) => nodeId).sort();
      return [{
        job: all[0]!.job,
        silence: { NodeIDs, Since: timeText(Math.round(this.#clock.now() - forMs)) },
      }];
    });
  }

  #forgetEnded(): void {
    for (const [key, { open, failedMs }] of this.#shares) {
      if (open === 0 && this.#clock.monotonic() - failedMs > RETRY_GAP_MS) this.#shares.delete(key);
    }
  }
}
