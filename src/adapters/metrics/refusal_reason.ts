/** Patterns that match the scheduler's refusal messages, each with its metric label value. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/memory|cpu/i, "resources"],
  [/constraint/i, "constraints"],
  [/platform|architecture/i, "platform"],
  [/port/i, "host-port"],
  [/plugin|driver/i, "plugin"],
  [/max replicas|replicas per node/i, "max-replicas"],
  [/not available|drain|pause|down/i, "not-available"],
  [/path|mount/i, "mount"],
  [/network|address/i, "network"],
];

/** Maps a scheduler's refusal message to one of a few fixed values for a metric label. */
export function refusalReason(sentence: string): string {
  return REASONS.find(([pattern]) => pattern.test(sentence))?.[1] ?? "other";
}
