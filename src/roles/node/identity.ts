import { AFTER_DAMAGE } from "../../base/after_damage.ts";
import { FleetError } from "../../base/errors.ts";
import type { Role } from "../../model/nodes/node.ts";
import type { CredentialsSource, TlsCredentials } from "../../model/calls/rpc.ts";
import type { StateFiles, Trust } from "./ports.ts";
import type { MachineAddress } from "../../model/nodes/machine_address.ts";

export interface OwnAddresses {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  /** Always an address of this machine. */
  readonly dataPathAddr: string;
  /**
   * Set if `advertiseAddr` is the outer address of 1:1 NAT. With `control`, traffic between
   * containers has a path of its own.
   */
  readonly nat?: "all" | "control" | undefined;
}

interface KnownManager {
  readonly nodeId: string;
  readonly addr: string;
  /** Another address or a host name at which a person said that this manager is reached. */
  readonly via?: string;
}

/** The addresses at which a node dials the managers that it has stored. */
export const storedAddresses = (
  { managers }: Pick<Identity, "managers">,
): string[] => [...new Set(managers.flatMap(({ addr, via = addr }) => [via, addr]))];

/** A new list of managers, with the other addresses at which this node has reached them. */
export function keepingVia(
  { managers }: Pick<Identity, "managers">,
  told: readonly KnownManager[],
): KnownManager[] {
  return told.map(({ nodeId, addr }) => {
    const via = managers.find((known) => known.nodeId === nodeId)?.via ?? addr;
    return { nodeId, addr, ...(via === addr ? {} : { via }) };
  });
}

/** The facts that a node needs before it can reach a manager. */
export interface Identity extends OwnAddresses {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: Role;
  /** Where the machine had this node's addresses when they were last seen. */
  readonly places?: readonly MachineAddress[];
  /** True if absent nodes may know only an earlier address of this manager. */
  readonly hasMoved?: boolean;
  /**
   * Index of the log entry that added this manager to the consensus group. The manager neither
   * votes nor leads until its log has reached this index.
   */
  readonly joinedIndex?: number;
  /** The most recent list of managers that this node has received. */
  readonly managers: readonly KnownManager[];
}

/** The file with the node's identity. It exists only while the node is in a cluster. */
export const IDENTITY = "node.json";
/** This file exists while this node knows that the cluster has no accounts; see `accounts.node.ts`. */
export const NO_ACCOUNTS = "node.no-accounts";
/**
 * A temporary copy of the new certificate, kept until both the key file and the certificate file
 * are replaced. The copy ensures that the stored key has a matching certificate even after a power
 * cut.
 */
const NEXT_CERTIFICATE = "node.crt.next";
export const CREDENTIAL_FILES = {
  caPem: "ca.crt",
  certPem: "node.crt",
  keyPem: "node.key",
} as const;

/**
 * Loads the stored identity, and completes an interrupted change of the certificate. Returns
 * undefined if none of the files exist, which means that the node is not in a cluster.
 * @throws FleetError corrupt (a file is missing or damaged), forbidden (the key file is readable by
 * others)
 */
export function loadIdentity(
  files: StateFiles,
  trust: Pick<Trust, "belongTogether">,
): { identity: Identity; credentials: TlsCredentials } | undefined {
  const text = files.read(IDENTITY);
  const found = Object.values(CREDENTIAL_FILES).map((name) => ({ name, text: files.read(name) }));
  if ([text, ...found.map((file) => file.text)].every((file) => file === undefined)) {
    return undefined;
  }
  const missing = [{ name: IDENTITY, text }, ...found].find((file) => file.text === undefined);
  if (missing) {
    throw new FleetError(
      "corrupt",
      `${missing.name} is missing in the data directory; ${AFTER_DAMAGE}`,
    );
  }
  const identity = parseIdentity(text!);
  const [caPem, certPem, keyPem] = found.map((file) => file.text!) as [string, string, string];
  const next = files.read(NEXT_CERTIFICATE);
  if (next !== undefined) {
    if (belongTogether(trust, next, keyPem)) {
      const credentials = { caPem, certPem: next, keyPem };
      saveCredentials(files, credentials);
      return { identity, credentials };
    }
    files.remove(NEXT_CERTIFICATE);
  }
  if (!belongTogether(trust, certPem, keyPem)) {
    throw new FleetError(
      "corrupt",
      `${CREDENTIAL_FILES.certPem} or ${CREDENTIAL_FILES.keyPem} in the data directory is damaged: they do not belong together; ${AFTER_DAMAGE}`,
    );
  }
  return { identity, credentials: { caPem, certPem, keyPem } };
}

function belongTogether(
  trust: Pick<Trust, "belongTogether">,
  certPem: string,
  keyPem: string,
): boolean {
  try {
    return trust.belongTogether(certPem, keyPem);
  } catch {
    // The certificate or the key is malformed.
    return false;
  }
}

/** @throws FleetError corrupt */
export function parseIdentity(text: string): Identity {
  try {
    const identity = JSON.parse(text) as Partial<Identity>;
    const { nodeId, clusterId, role, listenAddr, advertiseAddr, managers } = identity;
    const texts = [nodeId, clusterId, listenAddr, advertiseAddr];
    if (
      texts.every((value) => typeof value === "string" && value !== "") &&
      (role === "manager" || role === "worker") && Array.isArray(managers)
    ) return identity as Identity;
  } catch {
    // The error is thrown below.
  }
  throw new FleetError("corrupt", `${IDENTITY} in the data directory is damaged; ${AFTER_DAMAGE}`);
}

export function saveIdentity(files: StateFiles, identity: Identity): void {
  files.write(IDENTITY, JSON.stringify(identity, null, 2) + "\n");
}

/**
 * Writes the credential files that have changed. The order of the writes ensures that the stored
 * key always has a matching certificate, even if the process crashes midway.
 */
export function saveCredentials(files: StateFiles, credentials: TlsCredentials): void {
  if (files.read(CREDENTIAL_FILES.caPem) !== credentials.caPem) {
    files.write(CREDENTIAL_FILES.caPem, credentials.caPem);
  }
  if (
    files.read(CREDENTIAL_FILES.keyPem) !== credentials.keyPem ||
    files.read(CREDENTIAL_FILES.certPem) !== credentials.certPem
  ) {
    files.write(NEXT_CERTIFICATE, credentials.certPem);
    files.write(CREDENTIAL_FILES.keyPem, credentials.keyPem);
    files.write(CREDENTIAL_FILES.certPem, credentials.certPem);
  }
  files.remove(NEXT_CERTIFICATE);
}

export function forgetIdentity(files: StateFiles): void {
  for (
    const name of [IDENTITY, NEXT_CERTIFICATE, NO_ACCOUNTS, ...Object.values(CREDENTIAL_FILES)]
  ) {
    files.remove(name);
  }
}

/**
 * The node's current credentials. They are replaced at each renewal, and when the cluster's root
 * changes.
 */
export class HeldCredentials implements CredentialsSource {
  #current: TlsCredentials;
  readonly #listeners = new Set<() => void>();

  constructor(credentials: TlsCredentials) {
    this.#current = credentials;
  }

  current(): TlsCredentials {
    return this.#current;
  }

  replace(credentials: TlsCredentials): void {
    this.#current = credentials;
    for (const listener of this.#listeners) listener();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
