import type { Account, Authority, NameLook, Order, Ordered } from "../model/certificate_order.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";

/** The external operations needed to obtain certificates; `src/wiring` provides them. */
export interface DomainTools {
  register(authority: Authority, email: string | undefined, signal: AbortSignal): Promise<Account>;
  /** Replaces or removes the account's mail address. @throws FleetError */
  setContact(
    authority: Authority,
    account: Account,
    email: string | undefined,
    signal: AbortSignal,
  ): Promise<void>;
  /**
   * Orders a certificate.
   * @throws FleetError, whose `retryMs` says how long the certificate authority requires us to wait
   * before the next request
   */
  order(order: Order, signal: AbortSignal): Promise<Ordered>;
  renewalTime(
    authority: Authority,
    account: Account,
    chain: string,
    signal: AbortSignal,
  ): Promise<number | undefined>;
  look(host: string, thumbprint: string, signal: AbortSignal): Promise<NameLook>;
  /** Runs the user's program that sets or removes a TXT record. @throws FleetError */
  runHook(program: string, args: readonly string[], signal: AbortSignal): Promise<void>;
  createRoot(nowMs: number): { readonly cert: string; readonly key: string };
  signHost(
    root: { readonly cert: string; readonly key: string },
    host: string,
    nowMs: number,
    aliases?: readonly string[],
  ): { readonly chain: string; readonly key: string; readonly untilMs: number };
}

export interface LeaderDomainsOptions
  extends Pick<Leader, "store" | "clock" | "random" | "logger" | "perform"> {
  readonly tools: DomainTools;
}
