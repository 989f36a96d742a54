import type { Certificate } from "../model/certificate.ts";
import { isSignedHere, secureHosts, wildcardFor } from "../model/listed_domain.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";

export interface CertificatePlan {
  /**
   * Hosts that need a cluster-signed certificate now, either as their first certificate or as a
   * renewal.
   */
  readonly sign: readonly string[];
  /** Hosts that need a new certificate from a public authority. */
  readonly order: readonly string[];
  /**
   * Hosts whose certificate can be removed: it has expired, and no service uses the host. A valid
   * certificate is kept in case the service returns. A user-provided certificate is always kept.
   */
  readonly gone: readonly string[];
  /** When the next renewal is due, in milliseconds since 1970; `Infinity` if none is planned. */
  readonly nextMs: number;
}

/**
 * Decides which certificates are due. Until the public authority has signed a host's certificate,
 * the host uses one that the cluster signed.
 */
export function planCertificates(view: View, nowMs: number): CertificatePlan {
  const hosts = secureHosts(view);
  const gone = [...view.all("certificate")].filter(({ Spec, Signer, Until, UpdatedAt }) =>
    Signer !== "own" && !hosts.includes(Spec.Name) && timeMs(Until ?? UpdatedAt) < nowMs
  ).map(({ Spec }) => Spec.Name).sort();
  const plan = { sign: [] as string[], order: [] as string[], gone, nextMs: Infinity };
  for (const host of hosts) {
    const record = view.byName("certificate", host);
    if (record?.Signer === "own" || (record?.Signer !== "public" && wildcardFor(view, host))) {
      continue;
    }
    const isHere = isSignedHere(view, host);
    const dueMs = record && isFromFuture(record, nowMs) ? 0 : timeMs(record?.RenewAt);
    if (!record?.Chain || (record.Signer === "cluster" && dueMs <= nowMs)) plan.sign.push(host);
    else if (dueMs > nowMs && (record.Signer === "cluster" || !isHere)) {
      plan.nextMs = Math.min(plan.nextMs, dueMs);
    }
    if (isHere) {
      if (record?.Signer === "public" && dueMs <= nowMs) plan.sign.push(host);
    } else if (record?.Signer !== "public" || dueMs <= nowMs) plan.order.push(host);
  }
  return plan;
}

/** The cluster signs for 90 days, and dates its certificates back by one. */
const MAX_LEFT_MS = 91 * 86_400_000;

/**
 * Whether a leader whose clock was ahead stored this record. The cluster's own certificate is then
 * not valid yet, and a public one would be renewed only after its end.
 */
function isFromFuture({ Signer, Until, RenewAt }: Certificate, nowMs: number): boolean {
  if (Until === undefined) return false;
  return Signer === "cluster"
    ? timeMs(Until) > nowMs + MAX_LEFT_MS
    : timeMs(RenewAt) > Math.max(timeMs(Until), nowMs + LAST_RETRY_MS);
}

/** When to renew a certificate: after two thirds of its life, as authorities recommend. */
export const renewalMs = (fromMs: number, untilMs: number): number =>
  fromMs + (untilMs - fromMs) * 2 / 3;

const FIRST_RETRY_MS = 15 * 60_000;
const LAST_RETRY_MS = 24 * 60 * 60_000;

/**
 * How long to wait after a failed certificate order. The delays keep retries within the certificate
 * authorities' rate limit of five failures per hour for each host name.
 */
export const retryDelayMs = ({ Failures = 0 }: Pick<Certificate, "Failures">): number =>
  Math.min(FIRST_RETRY_MS * 2 ** Failures, LAST_RETRY_MS);
