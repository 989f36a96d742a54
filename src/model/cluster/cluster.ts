/**
 * The schema of the one object that describes the cluster itself: Docker's swarm settings, fleet's
 * own policy, the root certificate, join tokens and keys.
 */
import { FormerAddress } from "../networks/network.ts";
import {
  bool,
  type Infer,
  int,
  labels,
  list,
  longInt,
  map,
  obj,
  oneOf,
  opt,
  str,
  uint,
} from "../json.ts";
import { annotationFields, Driver, metaFields } from "../meta.ts";
import { RegistryLogin } from "../images/registry_login.ts";
import { BackupRepository } from "../data/volume_backup.ts";
import { SignOn } from "../access/sign_on.ts";
import { WebSettings } from "../domains/web_settings.ts";
import { TunnelSettings } from "../networks/tunnel.ts";
import { Descent } from "./descent.ts";
import { ChosenNode } from "../ports/chosen_node.ts";

export const ExternalCA = obj({
  Protocol: opt(str),
  URL: opt(str),
  Options: opt(labels),
  CACert: opt(str),
});

/**
 * 285 years, a little less than Go's longest duration. JavaScript would round that exact limit up,
 * and the value would then overflow in a Go client.
 */
export const MAX_CERT_EXPIRY_NS = 9e18;

/** Docker's SwarmSpec, which `swarm update` changes. Periods are in nanoseconds. */
export const ClusterSpec = obj({
  ...annotationFields,
  Orchestration: opt(obj({ TaskHistoryRetentionLimit: opt(int) })),
  Raft: opt(obj({
    SnapshotInterval: opt(uint),
    KeepOldSnapshots: opt(uint),
    LogEntriesForSlowFollowers: opt(uint),
    ElectionTick: opt(int),
    HeartbeatTick: opt(int),
  })),
  Dispatcher: opt(obj({ HeartbeatPeriod: opt(int) })),
  CAConfig: opt(obj({
    /** It can be above 2^53 (104 days). */
    NodeCertExpiry: opt(longInt(MAX_CERT_EXPIRY_NS)),
    ExternalCAs: opt(list(ExternalCA)),
    SigningCACert: opt(str),
    SigningCAKey: opt(str),
    ForceRotate: opt(uint),
  })),
  TaskDefaults: opt(obj({ LogDriver: opt(Driver) })),
  EncryptionConfig: opt(obj({ AutoLockManagers: opt(bool) })),
});
export type ClusterSpec = Infer<typeof ClusterSpec>;

/**
 * An extra join token, besides Docker's worker token and manager token. It can have an expiry time
 * and a limited number of uses. Times are RFC 3339.
 */
export const IssuedToken = obj({
  ID: str,
  Role: oneOf(["worker", "manager"]),
  Secret: str,
  CreatedAt: str,
  ExpiresAt: opt(str),
  UsesLeft: opt(int),
  NodeLabels: opt(labels),
});
export type IssuedToken = Infer<typeof IssuedToken>;

const REBALANCE_POLICIES = ["never", "on-join"] as const;

/**
 * fleet's own settings. They are separate from Docker's SwarmSpec, because a stock Docker client
 * drops unknown fields when it updates the SwarmSpec.
 */
export const Policy = obj({
  /** Whether running tasks move to a node that joined or came back; never by default. */
  Rebalance: opt(oneOf(REBALANCE_POLICIES)),
  /** How many running tasks may be moved per minute to spread them evenly over the nodes. */
  MovesPerMinute: opt(uint),
  /** Whether services may have privileged containers; not by default. */
  Privileged: opt(bool),
  /** Whether services may use host devices; not by default. */
  Devices: opt(bool),
  /** Nodes remove unneeded images when this percentage of their disk is in use; 0 means never. */
  ImageCleanup: opt(uint),
  /**
   * Whether tasks wait for the node that has their data. New clusters get `stay`. Without the
   * field, the policy is `anywhere`.
   */
  Volumes: opt(oneOf(["anywhere", "stay"])),
  /** Who may create services with host access: only administrators, or deployers as well. */
  HostAccess: opt(oneOf(["administrators", "deployers"])),
  /** Has no effect: viewers see only the names of variables. A change to `values` is refused. */
  ViewerEnv: opt(oneOf(["values", "names"])),
});
export type Policy = Infer<typeof Policy>;

/**
 * A pending request to spread tasks evenly over the nodes. The request comes from a user or from
 * the `on-join` policy.
 */
export const RebalanceRequest = obj({
  ID: str,
  /** Limits the request to this service; all services by default. */
  ServiceID: opt(str),
  /** If set, tasks are moved only to this node. Otherwise, they can move to any node. */
  NodeID: opt(str),
  CreatedAt: str,
  /** No task moves before this time. */
  NotBefore: opt(str),
});
export type RebalanceRequest = Infer<typeof RebalanceRequest>;

/** The certificates' issuer as in Docker's TLSInfo: DER in base64. */
export const Issuer = obj({ Subject: str, PublicKey: str });
export type Issuer = Infer<typeof Issuer>;

/**
 * A change of the root certificate in progress: the new root signs certificates, and the old one is
 * still trusted.
 */
const RootRotation = obj({
  CACert: str,
  /** Absent with an external CA. */
  CAKey: opt(str),
  /** Certificate for the new root's subject and key, signed by the old root. */
  CrossSignedCACert: str,
  Issuer: opt(Issuer),
  /** Start time, RFC 3339. */
  StartedAt: opt(str),
});
type RootRotation = Infer<typeof RootRotation>;

export const RootCA = obj({
  CACert: str,
  /** Internal: the root's private key; absent with an external CA. */
  CAKey: opt(str),
  JoinTokens: obj({ Worker: str, Manager: str }),
  Rotation: opt(RootRotation),
  LastForcedRotation: opt(int),
  Issuer: opt(Issuer),
});
export type RootCA = Infer<typeof RootCA>;

/** A key for encrypting network traffic. `CreatedAt` is RFC 3339. */
export const StoredNetworkKey = obj({
  ID: int,
  /** 32 bytes, base64. */
  Key: str,
  CreatedAt: str,
});
export type StoredNetworkKey = Infer<typeof StoredNetworkKey>;

/**
 * Returns the id of the key that nodes encrypt with. This is the second newest key, because some
 * nodes may not have received the newest key yet.
 */
export function primaryKey(keys: readonly StoredNetworkKey[]): number {
  return keys.at(-2)?.ID ?? keys.at(-1)?.ID ?? 0;
}

/** The cluster's own object: settings, trust root, tokens. There is exactly one. */
export const Cluster = obj({
  ...metaFields,
  Spec: ClusterSpec,
  RootCA,
  DefaultAddrPool: opt(list(str)),
  SubnetSize: opt(uint),
  DataPathPort: opt(uint),
  /** Internal: set while the nodes are connected by WireGuard. */
  Tunnel: opt(TunnelSettings),
  /** Internal: the machine on which the cluster began. */
  Founder: opt(ChosenNode),
  /** Internal: a person has turned off the tunnel with this subnet, so fleet does not turn it on. */
  TunnelOff: opt(obj({ Subnet: str })),
  UnlockKey: opt(str),
  /** Removed nodes by id, with the time (RFC 3339) by which all their certificates have expired. */
  BlockedNodes: opt(map(str)),
  IssuedTokens: opt(list(IssuedToken)),
  /**
   * Internal: keys of encrypted networks, oldest first. Nodes do not encrypt with the newest key
   * yet; see {@link primaryKey}.
   */
  NetworkKeys: opt(list(StoredNetworkKey)),
  /**
   * Internal: the most recently removed networks, oldest first. Nodes may still have network
   * devices for them, so new networks do not reuse their VNIs and subnets. Only a network of the
   * same `Name` gets the subnet, with its `Former` addresses.
   */
  RemovedNetworks: opt(
    list(obj({ VNI: int, Subnet: str, Name: opt(str), Former: opt(list(FormerAddress)) })),
  ),
  Policy: opt(Policy),
  /**
   * The percentage that applies while the policy has no `ImageCleanup`. Unlike that setting, it
   * never removes an image that was pushed to the cluster. Without it, nodes remove no images.
   */
  DefaultImageCleanup: opt(uint),
  Rebalances: opt(list(RebalanceRequest)),
  /**
   * Internal: maps the digest of each compromised manager key to the time by which all certificates
   * for that key will have expired.
   */
  BlockedKeys: opt(map(str)),
  /** Internal: registry logins that all nodes use to pull images. */
  RegistryLogins: opt(list(RegistryLogin)),
  /** Internal: where backups of volumes go. */
  BackupRepository: opt(BackupRepository),
  /** Internal: earlier repositories, newest first, without their storage keys. */
  FormerRepositories: opt(list(BackupRepository)),
  /** Internal: set if the cluster was made from a saved state. */
  Descent: opt(Descent),
  Web: opt(WebSettings),
  /** Internal, because it contains the client secret. */
  SignOn: opt(SignOn),
  /** Internal: set once an account was removed. Certificates then still need an account. */
  HadAccounts: opt(bool),
  /** Internal: the migration to format 8 turns this into `HadAccounts`. */
  BarredNames: opt(list(str)),
  /** Internal: the sum of the steps of the cluster's time; see `clock_steps.ts`. */
  ClockStepsMs: opt(int),
  /** Internal: the format that a manager must know; see `upgrade/format.ts`. */
  Levels: opt(map(int)),
  /** Internal: the format of the store before the migration that is under way. */
  MigratingFrom: opt(uint),
});
export type Cluster = Infer<typeof Cluster>;

/** Docker's defaults for the cluster's settings. */
export const CLUSTER_DEFAULTS = {
  taskHistoryRetentionLimit: 5,
  snapshotInterval: 10_000,
  logEntriesForSlowFollowers: 500,
  heartbeatTick: 1,
  electionTick: 10,
  heartbeatPeriodNs: 5_000_000_000,
  nodeCertExpiryNs: 90 * 24 * 3600 * 1_000_000_000,
  subnetSize: 24,
  addrPool: ["10.0.0.0/8"],
  dataPathPort: 4789,
} as const;

/**
 * What a new cluster stores unless it is given a pool. Many LANs are at the start of 10.0.0.0/8, so
 * its networks begin in a range that no common router, cloud or VPN uses by default.
 */
export const NEW_CLUSTER_ADDRESSES = {
  addrPool: ["10.232.0.0/13", "10.0.0.0/8"],
  subnetSize: 22,
} as const;
