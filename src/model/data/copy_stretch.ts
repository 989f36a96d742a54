/**
 * Why a standby copy gets older than its chosen interval, in the words that `fleet status`,
 * `fleet doctor` and the dashboard share. The dashboard loads this file, so it imports no schema.
 */

export interface CopyStretch {
  /**
   * - `freeze`: more frequent copies would keep the containers frozen for too much of the time.
   * - `work`: they would keep a disk or a core too busy.
   * - `duration`: a copy takes too long to arrive, for example over a slow link.
   */
  readonly Cause: "freeze" | "work" | "duration";
  /** How much of that one copy takes. */
  readonly CostMs: number;
  /** The time between two copies that results. */
  readonly EveryMs: number;
}

function roundedText(ms: number): string {
  if (ms < 10_000) return `${Math.round(ms / 100) / 10} s`;
  return ms < 120_000 ? `${Math.round(ms / 1_000)} s` : `${Math.round(ms / 60_000)} min`;
}

/** `each copy pauses the app for 6 s, so copies are 3 min apart`. */
export function stretchReason({ Cause, CostMs, EveryMs }: CopyStretch): string {
  const cost = roundedText(CostMs);
  const result = `so copies are ${roundedText(EveryMs)} apart`;
  switch (Cause) {
    case "freeze":
      return `each copy pauses the app for ${cost}, ${result}`;
    case "work":
      return `each copy keeps a disk or a core busy for ${cost}, ${result}`;
    case "duration":
      return `a copy takes ${cost} to arrive`;
  }
}

/** What would shorten the time between copies. */
export const stretchRemedy = ({ Cause }: CopyStretch): string =>
  Cause === "freeze"
    ? "keep the data on XFS or Btrfs, where fleet clones changed files instead of reading them " +
      "during the pause, or use WAL mode for SQLite"
    : "use a faster link or disk";

export const stretchText = (stretch: CopyStretch): string =>
  `${stretchReason(stretch)}; to lose less, ${stretchRemedy(stretch)}`;
