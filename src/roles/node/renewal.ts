import { FleetError, messageOf } from "../../base/errors.ts";
import type { Random } from "../../base/random.ts";
import {
  earlySentence,
  expirySentence,
  expiryWarning,
  isValidAt,
  type Life,
  renewalRetryDelay,
  renewalTime,
} from "../../core/pki/renewal_schedule.ts";
import type { Role } from "../../model/nodes/node.ts";
import type { RpcDialer, TlsCredentials } from "../../model/calls/rpc.ts";
import type { IssueReply } from "../manager/certificate_authority.ts";
import { renewalText } from "../manager/expired_renewal.ts";
import type { HeldCredentials } from "./identity.ts";
import type { NodeNetwork, Trust } from "./ports.ts";
import { skewSentence } from "../../core/pki/node_certificate.ts";
import type { Runtime } from "../runtime.ts";

/**
 * How often the renewal date is compared with the wall clock. A single long timer would not account
 * for clock corrections or for time that the machine spent asleep.
 */
const LOOK_EVERY_MS = 3_600_000;

/**
 * When all nodes must renew, their requests are spread over this interval, so that the leader does
 * not have to sign them all at once.
 */
const SOON_MS = 1_000;
/** The longest pause between attempts of a node that has no valid certificate. */
const LOCKED_OUT_RETRY_MS = 120_000;

export interface RenewalOptions extends Runtime {
  readonly credentials: HeldCredentials;
  readonly trust: Trust;
  readonly random: Random;
  readonly dialer: RpcDialer;
  /** Connects without a certificate. Used when this node's certificate is not valid now. */
  readonly dialAnonymously: NodeNetwork["dialAnonymously"];
  readonly managers: () => readonly string[];
  /** Issues the certificate locally, on a manager whose store contains the root's key. */
  readonly signHere: (csrPem: string) => IssueReply | undefined;
  /**
   * Called once the new credentials are in use. The new certificate may give the node a different
   * role.
   */
  readonly onRenewed: (credentials: TlsCredentials, role: Role) => Promise<void>;
}

/** Renews this node's certificate before it expires. Open connections are not affected. */
export class Renewal {
  readonly #options: RenewalOptions;
  #cancel: () => void = () => {};
  #running = false;
  #again = false;
  #stopped = true;
  #failures = 0;
  /** The certificate's life, and whether the clock was within it at the last check. */
  #seen: { readonly life: Life; readonly isValid: boolean } | undefined;
  /**
   * The threshold that triggered the last expiry warning, as a number of days before the
   * certificate expires.
   */
  #warned: number | undefined;

  constructor(options: RenewalOptions) {
    this.#options = options;
  }

  start(): void {
    this.#stopped = false;
    this.#plan();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  /**
   * Renews the certificate after a short random delay, so that nodes do not all renew at once when
   * the root CA is rotated.
   */
  renewSoon(): void {
    if (this.#running) this.#again = true;
    else if (!this.#stopped) this.#wait(this.#options.random.float() * SOON_MS);
  }

  /** Renews at once, for example because the role has changed. */
  renewNow(): void {
    if (this.#running) this.#again = true;
    else void this.#renew();
  }

  /** Ends the pause after a failed renewal. */
  retryNow(): void {
    if (this.#failures > 0) this.renewNow();
  }

  /** Plans again if the clock has entered or left the certificate's life since the last plan. */
  checkClock(): void {
    if (!this.#seen || this.#running) return;
    if (isValidAt(this.#seen.life, this.#options.clock.now()) === this.#seen.isValid) return;
    this.#failures = 0;
    this.#options.logger.faults?.end("certificate-unrenewed");
    this.#plan();
  }

  #plan(): void {
    if (this.#stopped) return;
    const { clock, random, trust, credentials } = this.#options;
    const life = trust.inspect(credentials.current().certPem);
    const at = renewalTime(life, random.float());
    const look = () => {
      this.#seen = { life, isValid: isValidAt(life, clock.now()) };
      const isEarly = clock.now() < life.notBeforeMs;
      if (isEarly) this.#options.logger.log("warn", earlySentence(life, clock.now()));
      const leftMs = isEarly ? 0 : at - clock.now();
      if (leftMs <= LOOK_EVERY_MS) return this.#wait(Math.max(leftMs, 0));
      this.#cancel = clock.after(LOOK_EVERY_MS, look);
    };
    this.#cancel();
    look();
  }

  #wait(ms: number): void {
    this.#cancel();
    this.#cancel = this.#options.clock.after(ms, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    if (this.#running || this.#stopped) return;
    this.#running = true;
    this.#again = false;
    let noted = true;
    try {
      const { credentials, reply, ...signed } = await this.#request();
      if (this.#stopped) return;
      this.#options.credentials.replace(credentials);
      await this.#options.onRenewed(credentials, reply.role);
      this.#failures = 0;
      this.#options.logger.faults?.end("certificate-unrenewed");
      this.#options.logger.log("info", "certificate renewed", {
        node: reply.nodeId,
        role: reply.role,
      });
      this.#warned = undefined;
      this.#plan();
      noted = signed.noted;
    } catch (error) {
      const mostMs = this.#seen?.isValid === false ? LOCKED_OUT_RETRY_MS : Infinity;
      const delay = Math.min(renewalRetryDelay(++this.#failures), mostMs);
      this.#options.logger.faults?.note("certificate-unrenewed", error);
      this.#options.logger.log("warn", "certificate not renewed; trying again", {
        error: messageOf(error),
        delayMs: delay,
      });
      this.#warn();
      if (!this.#stopped) this.#wait(delay);
    } finally {
      this.#running = false;
      if (this.#again) this.renewNow();
      else if (!noted) this.renewSoon();
    }
  }

  /**
   * Requests a new certificate. In the result, `noted` says whether the cluster has recorded the
   * certificate. It is false if this manager signed the certificate locally.
   */
  async #request(): Promise<{ credentials: TlsCredentials; reply: IssueReply; noted: boolean }> {
    const { trust, managers, clock, credentials: held, signHere } = this.#options;
    const { keyPem, csrPem } = trust.createKeyAndCsr();
    const accept = (reply: IssueReply, noted: boolean) => {
      trust.verify(reply.certPem, reply.caPem, clock.now());
      const { certPem, caPem } = reply;
      return { reply, noted, credentials: { caPem, certPem, keyPem } };
    };
    const isInvalid = !isValidAt(trust.inspect(held.current().certPem), clock.now());
    const own = isInvalid ? signHere(csrPem) : undefined;
    if (own) return accept(own, false);
    let failure: unknown;
    for (const address of managers()) {
      try {
        return accept(await this.#ask(address, csrPem, isInvalid), true);
      } catch (error) {
        failure = error;
      }
    }
    throw failure ?? new Error("no manager is known");
  }

  async #ask(address: string, csrPem: string, isInvalid: boolean): Promise<IssueReply> {
    const { trust, dialer, dialAnonymously, credentials } = this.#options;
    const { certPem, caPem, keyPem } = credentials.current();
    const caller = isInvalid
      ? await dialAnonymously(address, caPem)
      : await dialer.connect(address);
    try {
      if (!isInvalid) return await caller.call("ca.issue", { csr: csrPem }) as IssueReply;
      // Each certificate that this node cannot use would displace a key that the cluster knows.
      const { nowMs } = await caller.call("ca.root", {}) as { nowMs?: unknown };
      const skew = skewSentence(this.#options.clock.now(), nowMs, address);
      if (skew) throw new FleetError("invalid", `${skew}; set the wrong clock (NTP)`);
      // TLS rejects a certificate outside its life, but its key still proves the node's identity.
      const { nodeId, clusterId } = trust.inspect(certPem);
      const signature = trust.signText(keyPem, renewalText(nodeId, clusterId, csrPem));
      return await caller.call("ca.renew", { csr: csrPem, certPem, signature }) as IssueReply;
    } finally {
      caller.close();
    }
  }

  /**
   * Warns that the certificate is about to expire. Logs one warning each time the number of days
   * left reaches another threshold.
   */
  #warn(): void {
    const { trust, credentials, clock, logger } = this.#options;
    const facts = trust.inspect(credentials.current().certPem);
    const threshold = expiryWarning(facts, clock.now());
    const sentence = expirySentence(facts.nodeId, facts, clock.now());
    if (threshold === undefined || threshold === this.#warned || !sentence) return;
    this.#warned = threshold;
    logger.log("warn", sentence);
  }
}
