/** A renewal is due between these fractions of the certificate's life, as in SwarmKit. */
const EARLIEST_FRACTION = 0.5;
const LATEST_FRACTION = 0.8;
/**
 * The delay after a failed renewal begins at `FIRST_RETRY_MS` and doubles up to `LAST_RETRY_MS`.
 */
const FIRST_RETRY_MS = 1_000;
const LAST_RETRY_MS = 3_600_000;
/** Caps the exponent to avoid overflow. This many doublings already exceed the longest delay. */
const MAX_DOUBLINGS = 12;

const DAY_MS = 24 * 3_600_000;
/** If a renewal is overdue, a warning is issued when the certificate has this many days left. */
const WARNING_DAYS = [30, 7, 1] as const;

/**
 * How long a node can still renew its certificate after the certificate has expired, provided the
 * cluster knows the node's key. This lets a machine that was off for weeks rejoin by itself. The
 * grace period adds no risk if a key is stolen: the thief could have renewed the certificate before
 * expiry anyway.
 */
export const RENEWAL_GRACE_MS = 90 * DAY_MS;

/** The validity of a certificate, in milliseconds since 1970. */
export interface Life {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export const isValidAt = ({ notBeforeMs, notAfterMs }: Life, nowMs: number): boolean =>
  notBeforeMs <= nowMs && nowMs < notAfterMs;

export function earlySentence({ notBeforeMs }: Life, nowMs: number): string {
  const [from, now] = [notBeforeMs, nowMs].map((ms) => new Date(ms).toISOString());
  return `this node's certificate is valid only from ${from}, and the clock says ${now}: this clock is behind, or a manager's clock was ahead`;
}

/**
 * Picks the time at which to renew a certificate. The time is random, so that the nodes of a
 * cluster do not all renew at once.
 * @param random a float in [0, 1)
 * @returns wall-clock time in milliseconds; may be in the past
 */
export function renewalTime({ notBeforeMs, notAfterMs }: Life, random: number): number {
  const fraction = EARLIEST_FRACTION + random * (LATEST_FRACTION - EARLIEST_FRACTION);
  return notBeforeMs + (notAfterMs - notBeforeMs) * fraction;
}

/** How long to wait after `failures` failed renewals (at least 1), in milliseconds. */
export function renewalRetryDelay(failures: number): number {
  const doublings = Math.min(Math.max(failures - 1, 0), MAX_DOUBLINGS);
  return Math.min(FIRST_RETRY_MS * 2 ** doublings, LAST_RETRY_MS);
}

/** Whole days until the certificate expires; negative afterwards. */
export function daysLeft(notAfterMs: number, nowMs: number): number {
  return Math.floor((notAfterMs - nowMs) / DAY_MS);
}

/**
 * Returns the expiry warning that applies now: the lowest threshold in {@link WARNING_DAYS} that
 * the certificate's remaining life has reached. The caller remembers the result and warns whenever
 * it changes.
 *
 * Returns undefined if no threshold has been reached, or if the renewal is not overdue yet.
 */
export function expiryWarning(life: Life, nowMs: number): number | undefined {
  if (nowMs <= renewalTime(life, 1)) return undefined;
  return WARNING_DAYS.findLast((days) => nowMs >= life.notAfterMs - days * DAY_MS);
}

/**
 * Returns a warning for the operator that the node's certificate was not renewed, or undefined if
 * no warning is due yet.
 */
export function expirySentence(node: string, life: Life, nowMs: number): string | undefined {
  if (expiryWarning(life, nowMs) === undefined && nowMs < life.notAfterMs) return undefined;
  const days = Math.floor(Math.abs(life.notAfterMs - nowMs) / DAY_MS);
  const when = nowMs >= life.notAfterMs
    ? `expired ${days === 0 ? "less than a day" : counted(days)} ago`
    : days === 0
    ? "expires within a day"
    : `expires in ${counted(days)}`;
  return `the certificate of node ${node} ${when} and was not renewed: see the log of its agent`;
}

function counted(days: number): string {
  return days === 1 ? "1 day" : `${days} days`;
}
