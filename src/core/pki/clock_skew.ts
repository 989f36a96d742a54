import { BACKDATE_MS } from "./node_certificate.ts";

const DAY_MINUTES = 24 * 60;

/** Describes a difference between two clocks that is too large for new certificates. */
export function skewSentence(ownMs: number, otherMs: unknown, other: string): string | undefined {
  if (typeof otherMs !== "number" || Math.abs(otherMs - ownMs) <= BACKDATE_MS) return undefined;
  const minutes = Math.round(Math.abs(otherMs - ownMs) / 60_000);
  const amount = minutes < 2 * DAY_MINUTES
    ? `${minutes} minutes`
    : `${Math.round(minutes / DAY_MINUTES)} days`;
  return `this machine's clock is ${amount} ${
    ownMs > otherMs ? "ahead of" : "behind"
  } that of ${other}`;
}
