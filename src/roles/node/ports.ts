import type {
  CertificateFacts,
  IssuedCertificate,
  IssueOptions,
} from "../../core/pki/certificates.ts";
import type { RootTools } from "../../core/pki/roots.ts";
import type {
  CredentialsSource,
  Peer,
  RouteTable,
  RpcCaller,
  RpcDialer,
  RpcListener,
} from "../../model/calls/rpc.ts";
import type { HostPort } from "../../base/addresses.ts";
import type { MachineAddress } from "../../model/nodes/machine_address.ts";
import type { OwnRoutes } from "../../model/networks/hidden_routes.ts";

/** Interfaces to the node's environment; `src/wiring/node.ts` passes in the adapters. */

/**
 * Encrypts this node's keys with the cluster's unlock key. After a restart, the keys stay locked
 * until `unlock` is called.
 */
export interface KeyLock {
  readonly locked: boolean;
  /** @throws FleetError invalid for a wrong key */
  unlock(unlockKey: Uint8Array): void;
  /**
   * Encrypts the keys with another unlock key, or stores them unencrypted if `unlockKey` is
   * undefined. Returns false when nothing changed.
   */
  setUnlockKey(unlockKey: Uint8Array | undefined): boolean;
}

/** Small files in the data directory, written atomically with mode 0600. */
export interface StateFiles {
  read(name: string): string | undefined;
  write(name: string, text: string): void;
  remove(name: string): void;
}

/** Operations on certificates, keys and signatures. Inputs and outputs are PEM strings. */
export interface Trust extends RootTools {
  /**
   * Checks a cross-signed certificate: `answerPem` must have the new root's key and subject, and
   * must be signed by the old root.
   * @throws FleetError unavailable if the check fails
   */
  checkCrossSigned(answerPem: string, newRootPem: string, oldRootPem: string): void;
  createKeyAndCsr(): { keyPem: string; csrPem: string };
  /** Creates a CSR for an existing CA, so that another CA can sign it too. */
  createCaCsr(caPem: string, caKeyPem: string): string;
  /**
   * Returns the id of the key in a CSR, after checking that the sender holds the key.
   * @throws FleetError invalid
   */
  requestKeyId(csrPem: string): string;
  /** @throws FleetError invalid when the CSR is malformed or not signed by its own key */
  issue(options: IssueOptions): IssuedCertificate;
  /**
   * Verifies a certificate and returns its contents. The certificate must be signed by `rootPem`.
   * It must also be valid now, or have expired at most `graceMs` ago.
   * @throws FleetError unauthorized if either condition fails
   */
  verify(certPem: string, rootPem: string, nowMs: number, graceMs?: number): CertificateFacts;
  inspect(certPem: string): CertificateFacts;
  /** Whether the certificate is for this key. */
  belongTogether(certPem: string, keyPem: string): boolean;
  /** Signs a text to prove that the sender holds a key; returns base64. */
  signText(keyPem: string, text: string): string;
  /** Whether the certificate's key signed `text`. */
  signedText(certPem: string, text: string, signature: string): boolean;
  /** Compares two texts in constant time. */
  equal(a: string, b: string): boolean;
}

/** Addresses of this machine. */
export interface Interfaces {
  /** Every address with the name of its interface, loopback included. */
  list(): readonly MachineAddress[];
  /** The interface of the default route for IPv4. */
  ofDefaultRoute?(): string | undefined;
  /** The routes of the machine itself; none if they cannot be read. */
  routes?(): Promise<OwnRoutes>;
  /**
   * The local address that this machine uses to connect to `remote` (`host:port`); undefined if no
   * server answers there.
   */
  towards(remote: string): Promise<string | undefined>;
}

/** Short texts over UDP. */
export interface Datagrams {
  /** Handles one text at a time. Rejects when `signal` aborts, or if the port is in use. */
  listen(
    at: HostPort,
    onText: (text: string, sender: string) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void>;
  /** Sends from the local address `from`. */
  send(from: string, targets: readonly HostPort[], text: string): Promise<void>;
}

export interface NodeNetwork {
  /** @throws FleetError conflict when the port is in use */
  listen(options: {
    address: string;
    credentials: CredentialsSource;
    clusterId: string;
    register: (table: RouteTable) => void;
    /**
     * Returns a reason to refuse the peer, or undefined. Called once at the handshake, with
     * `certPem`, and again for every stream, without `certPem`.
     */
    refuse: (peer: Peer, certPem?: string) => string | undefined;
  }): Promise<RpcListener>;
  dialer(
    credentials: CredentialsSource,
    clusterId: string,
    /** Returns a reason not to trust the manager that answers, or undefined. */
    refuse: (peer: Peer, certPem?: string) => string | undefined,
  ): RpcDialer;
  /**
   * Connects without a client certificate. Passing `"unverified"` as `caPem` skips verification of
   * the server, and is only allowed for fetching the root certificate.
   */
  dialAnonymously(address: string, caPem: string | "unverified"): Promise<RpcCaller>;
}

export interface Sealing {
  /** Keeps the derived key for the next file. Only for a passphrase that stays in memory anyway. */
  readonly keepsKey?: boolean;
}

/** Backup files: compressed, and encrypted with a passphrase. */
export interface Archive {
  seal(content: Uint8Array, passphrase: string, sealing?: Sealing): Promise<Uint8Array>;
  /** @throws FleetError invalid (not a backup), unauthorized (wrong passphrase, or damaged) */
  open(file: Uint8Array, passphrase: string): Promise<Uint8Array>;
}
