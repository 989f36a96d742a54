/**
 * The part of the cluster's stored state that is about the proxy, certificates and the dashboard.
 */
import { type Infer, int, list, map, obj, opt, str } from "../json.ts";

/** A manager's certificate for the dashboard, signed with `RootKey`. */
const DashboardCertificate = obj({ Names: list(str), Chain: str, Key: str, RenewAt: str });
export type DashboardCertificate = Infer<typeof DashboardCertificate>;

/** Settings and keys for the cluster's domains. */
export const WebSettings = obj({
  /** The service that runs the proxy. */
  ServiceID: opt(str),
  /** The authority sends warnings about the certificates to this address. */
  Email: opt(str),
  /** Address of an ACME directory other than Let's Encrypt's, or `cluster` for none. */
  Authority: opt(str),
  /** If `Authority` is a private certificate authority, this is its root certificate (PEM). */
  AuthorityRoot: opt(str),
  /**
   * Full path of a program that sets DNS TXT records, so that certificate authorities can validate
   * domain names through DNS. The program must exist on each manager.
   */
  DnsHook: opt(str),
  /** Users' additions to the proxy's configuration. */
  Config: opt(str),
  /**
   * Addresses and subnets of proxies in front of the cluster, whose `X-Forwarded-…` headers count.
   */
  TrustedProxies: opt(list(str)),
  /** Present while all managers serve the dashboard. */
  Dashboard: opt(obj({
    Port: int,
    Domain: opt(str),
    /** The addresses that may open `Domain`, as for any domain. */
    Allow: opt(list(str)),
    /** Internal: by the manager's id. */
    Certificates: opt(map(DashboardCertificate)),
  })),
  /** Internal: ACME accounts, each with the directory URL of its certificate authority. */
  Accounts: opt(
    list(
      obj({
        Authority: str,
        Key: str,
        URL: str,
        Thumbprint: str,
        /** The e-mail address registered with the authority: empty for none, absent if unknown. */
        Email: opt(str),
        /** Why the authority did not accept the last change of the e-mail address. */
        Problem: opt(str),
      }),
    ),
  ),
  /** Internal: root certificate (PEM) with which the cluster signs certificates for domains. */
  RootCert: opt(str),
  RootKey: opt(str),
});
export type WebSettings = Infer<typeof WebSettings>;
