import { serverExtensions } from "./domain_certificate.ts";
import { selfSigned } from "./x509.ts";

const DAY_MS = 86_400_000;
/** Browsers refuse certificates that are valid for much longer than a year. */
const LIFE_MS = 365 * DAY_MS;

/**
 * Creates a self-signed certificate for web servers at these IPv4 addresses; browsers ask once
 * whether to trust it.
 */
export function createWebCertificate(
  name: string,
  addresses: readonly string[],
  nowMs: number,
  lifeMs = LIFE_MS,
): { certPem: string; keyPem: string } {
  return selfSigned(name, {
    notBeforeMs: nowMs - DAY_MS,
    notAfterMs: nowMs + lifeMs,
    extensions: serverExtensions(addresses),
  });
}
