import { type Infer, int, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import type { WebSettings } from "@/src/model/domains/web_settings.ts";

/**
 * Who signed a certificate:
 * - `public`: an ACME authority, such as Let's Encrypt.
 * - `cluster`: the cluster itself. Used for private names, and as a stopgap for public names until
 *   an authority issues a certificate.
 * - `own`: any authority; a user supplied the certificate.
 */
export const SIGNERS = ["public", "cluster", "own"] as const;

/** A domain's TLS certificate, and the state of the attempts to obtain it. Times are RFC 3339. */
export const Certificate = obj({
  ...metaFields,
  /** `Name` is the host, such as `www.example.com` or `*.example.com`. */
  Spec: obj({ Name: str }),
  Signer: opt(oneOf(SIGNERS)),
  /** The certificate chain in PEM format, starting with the domain's own certificate. */
  Chain: opt(str),
  /** Internal: the private key, PEM. */
  Key: opt(str),
  Until: opt(str),
  /** When to renew the certificate. */
  RenewAt: opt(str),
  /** Why there is no new certificate yet. */
  Problem: opt(str),
  /** Orders that failed since the last success, or since the cluster last lacked an account. */
  Failures: opt(int),
  /** The end of the pause after a failed order; without `Failures`, after a failed registration. */
  RetryAt: opt(str),
});
export type Certificate = Infer<typeof Certificate>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    certificate: Certificate;
  }
}

/** Suffixes of names that exist only in private networks. No public authority signs such names. */
const PRIVATE_ENDINGS =
  /(^|\.)(localhost|local|lan|home|home\.arpa|internal|intranet|private|corp|test|invalid|example)$/;

/** Whether a public authority could sign a certificate for this host. */
export const isPublicHost = (host: string): boolean =>
  host.includes(".") && !PRIVATE_ENDINGS.test(host);

/** The default authority: Let's Encrypt. */
const PUBLIC_AUTHORITY = "https://acme-v02.api.letsencrypt.org/directory";

/** Address of the authority's ACME directory, or {@link NO_AUTHORITY}. */
export const authorityOf = ({ Authority = PUBLIC_AUTHORITY }: WebSettings): string => Authority;

/**
 * Value of `Authority` for clusters without a public authority: the cluster signs all certificates
 * itself.
 */
export const NO_AUTHORITY = "cluster";
