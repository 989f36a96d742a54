import type { WebSettings } from "@/src/model/domains/web_settings.ts";

/** An authority that signs certificates over ACME. */
export interface Authority {
  /** Address of the authority's ACME directory. */
  readonly directory: string;
  /** Root certificate (PEM) of a private authority. */
  readonly root?: string | undefined;
  /** The name and version that fleet gives to the authority (RFC 8555, 6.1). */
  readonly userAgent?: string | undefined;
}

export type Account = NonNullable<WebSettings["Accounts"]>[number];

export interface Order {
  readonly authority: Authority;
  readonly account: Account;
  readonly host: string;
  /** The existing certificate that this order renews, in PEM format. */
  readonly replaces?: string | undefined;
  /**
   * Sets a TXT record, so that the authority validates the domain name through DNS instead of HTTP.
   * Returns a function that removes the record.
   */
  readonly setRecord?: ((name: string, value: string) => Promise<() => Promise<void>>) | undefined;
}

export interface Ordered {
  readonly chain: string;
  readonly key: string;
  readonly fromMs: number;
  readonly untilMs: number;
  /** When the authority wants the certificate to be renewed. */
  readonly renewMs?: number;
}

/** The addresses of a host name, and whether they lead to the cluster. */
export interface NameLook {
  readonly addresses: readonly string[];
  /** Whether the cluster's proxy answers at all of these addresses. */
  readonly answers: boolean;
}
