import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { maybeJson } from "../../base/parse_json.ts";
import { retireKey } from "../../core/control/admission.ts";
import { RENEWAL_GRACE_MS } from "../../core/pki/renewal_schedule.ts";
import { trustBundle } from "../../core/pki/roots.ts";
import { rolesOf } from "../../core/pki/route_roles.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";
import type { Peer, RouteTable } from "../../model/calls/rpc.ts";
import { type Applied, clusterOf, type View } from "../../model/view.ts";
import type { Manager } from "../manager/manager.ts";
import { refusal } from "./admission.ts";
import { callLeader } from "./leader_dial.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import type { StateFiles, Trust } from "./ports.ts";
import { managerAddresses, type Running } from "./running.ts";

/**
 * File that lists the certificates whose keys still have to be retired. These keys were once on
 * disk unencrypted, or encrypted with an earlier unlock key. The certificates remain usable until
 * the managers block them.
 */
const OPEN = "node.retired";
/**
 * Maximum number of certificates in the file {@link OPEN}. A certificate is added only when the
 * unlock key changes.
 */
const MAX_OPEN = 8;
const RETRY_MS = 30_000;

/**
 * Replaces a manager's TLS private key after its key files were encrypted with a new unlock key. An
 * older copy of the files may still reveal the private key, so that key is no longer safe. The
 * manager first gets a certificate with a new private key, then asks the cluster to block the old
 * private key. After a crash at any point, the replacement resumes on the next start.
 */
export class KeyRetirement {
  readonly #options: FleetNodeOptions;
  readonly #running: Running;
  #telling = false;
  /** The last failure that was logged; the same one is not logged again. */
  #said = "";

  constructor(options: FleetNodeOptions, running: Running) {
    this.#options = options;
    this.#running = running;
  }

  /**
   * Starts replacing the manager's private key. Call it right after the key files are encrypted
   * with a new unlock key.
   */
  begin(): void {
    const { certPem } = this.#running.credentials.current();
    this.#save([...new Set([certPem, ...this.#open()])].slice(0, MAX_OPEN));
    this.goOn();
  }

  /**
   * Takes the next step of a key replacement, if a replacement is under way. Call it at startup and
   * whenever the node's certificate changes.
   */
  goOn(): void {
    const { credentials, renewal, halted } = this.#running;
    if (halted) return;
    let open: readonly string[];
    try {
      open = this.#open();
    } catch (error) {
      this.#options.logger.faults?.note("keys-unsealed", error);
      return void this.#options.clock.after(RETRY_MS, () => this.goOn());
    }
    if (open.length === 0) return;
    if (open.includes(credentials.current().certPem)) renewal.renewNow();
    else if (!this.#telling) void this.#tell(open);
  }

  async #tell(open: readonly string[]): Promise<void> {
    const { clock, logger } = this.#options;
    const { dialer, credentials } = this.#running;
    this.#telling = true;
    try {
      for (const certPem of open) {
        const addresses = managerAddresses(this.#running);
        const ownCertPem = credentials.current().certPem;
        await callLeader(dialer, addresses, "ca.retire", { certPem, ownCertPem });
        this.#save(this.#open().filter((other) => other !== certPem));
      }
      logger.log("info", "keys that were stored unsealed are refused from now on");
    } catch (error) {
      logger.faults?.note("keys-unsealed", error);
      // Log each reason only once, because every retry can fail in the same way.
      const said = messageOf(error);
      if (said !== this.#said) {
        logger.log("warn", "a key that was stored unsealed is not refused yet; trying again", {
          error: said,
        });
      }
      this.#said = said;
      clock.after(RETRY_MS, () => this.goOn());
    } finally {
      this.#telling = false;
    }
  }

  #open(): readonly string[] {
    return readOpen(this.#options.files);
  }

  #save(open: readonly string[]): void {
    if (open.length === 0) this.#options.files.remove(OPEN);
    else this.#options.files.write(OPEN, JSON.stringify(open));
  }
}

function readOpen(files: StateFiles): readonly string[] {
  const text = files.read(OPEN) ?? "[]";
  // The file is only a to-do list, so treat a damaged file as empty.
  const open = maybeJson(text);
  return Array.isArray(open) ? open.filter((item) => typeof item === "string") : [];
}

export function forgetOpenKeys(files: StateFiles): void {
  files.remove(OPEN);
}

/**
 * Registers `ca.retire`, which a manager calls to block one of its own earlier keys. In the
 * request, `ownCertPem` is the caller's current certificate.
 */
export function registerRetirement(
  table: RouteTable,
  { manager, trust, nowMs }: {
    readonly manager: () => Manager;
    readonly trust: Trust;
    readonly nowMs: () => number;
  },
): void {
  table.route("ca.retire", rolesOf("ca.retire"), async (body, { peer }) => {
    const { certPem, ownCertPem } = (body ?? {}) as { certPem?: unknown; ownCertPem?: unknown };
    const cluster = clusterOf(manager().store);
    if (typeof certPem !== "string" || peer.role === "anonymous" || !cluster) {
      throw new FleetError("invalid", "certPem: expected a certificate");
    }
    const facts = renewable(trust, certPem, trustBundle(cluster.RootCA), nowMs());
    if (!facts) return null;
    if (facts.nodeId !== peer.nodeId) {
      throw new FleetError("forbidden", "a node retires keys of its own only");
    }
    const own = typeof ownCertPem === "string" ? trust.inspect(ownCertPem).keyId : undefined;
    await manager().write((context) => retireKey(context, facts, own));
    return null;
  });
}

/** Returns the certificate's details if it is still valid or renewable, otherwise undefined. */
function renewable(trust: Trust, certPem: string, roots: string, nowMs: number) {
  try {
    return trust.verify(certPem, roots, nowMs, RENEWAL_GRACE_MS);
  } catch (error) {
    // Rethrow the error for a certificate that is not valid yet. This manager's clock may be
    // behind, so the certificate may become valid soon and must not be treated as expired.
    if (kindOf(error) !== "unauthorized" || trust.inspect(certPem).notBeforeMs > nowMs) throw error;
    return undefined;
  }
}

/**
 * Returns a reason to refuse an otherwise valid certificate, or undefined to accept it. A
 * certificate is refused if its key was retired. A node that retires a key gets a replacement
 * certificate. Certificates of that node that predate the replacement are refused as well.
 */
export function retiredKey(
  view: View | undefined,
  trust: Pick<Trust, "inspect">,
  certPem: string,
): string | undefined {
  const blocked = view && clusterOf(view)?.BlockedKeys;
  if (!blocked || Object.keys(blocked).length === 0) return undefined;
  const { nodeId, keyId, notBeforeMs } = trust.inspect(certPem);
  const { CertificatesFrom: from, CertificateKeys: known } = view.get("node", nodeId) ?? {};
  // Skip the date check for the node's newest keys. Their certificates may have been issued by
  // different leaders with skewed clocks, so the dates are not comparable.
  const isOld = from !== undefined && notBeforeMs < wholeSeconds(from) && !known?.includes(keyId);
  if (blocked[keyId] === undefined && !isOld) return undefined;
  return `the key of this certificate of node ${nodeId} was replaced when its manager was locked`;
}

/**
 * Returns a function that checks the peer of an incoming or outgoing connection. If the peer was
 * removed or its key was retired, the function returns a reason to refuse it.
 */
export function refuseOf(running: Running, trust: Pick<Trust, "inspect">) {
  return (peer: Peer, certPem?: string): string | undefined =>
    refusal(running, peer) ??
      (certPem === undefined ? undefined : retiredKey(running.manager?.store, trust, certPem));
}

/** Rounds down to whole seconds, because certificates have no fractions of a second. */
const wholeSeconds = (time: string) => Math.floor(Date.parse(time) / 1000) * 1000;

/** Watches the store, and closes incoming connections when their key is retired. */
export function endRetiredConnections(manager: Manager, running: Running): void {
  const keysOf = (cluster: Applied["object"] | undefined) =>
    Object.keys((cluster as Cluster | undefined)?.BlockedKeys ?? {}).join();
  manager.store.onApply((changes) => {
    const retires = changes.some(({ table, object, previous }) =>
      table === "cluster" && keysOf(object) !== keysOf(previous)
    );
    if (!retires) return;
    for (const { table, object } of changes) {
      if (table === "node") running.listener?.closeRefusedOf(object.ID);
    }
  }, ["cluster"]);
}
