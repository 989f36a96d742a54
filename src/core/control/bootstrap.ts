import {
  type Cluster,
  CLUSTER_DEFAULTS,
  type ClusterSpec,
  NEW_CLUSTER_ADDRESSES,
} from "../../model/cluster/cluster.ts";
import type { NodeSpec } from "../../model/nodes/node.ts";
import type { Transaction } from "../store/transaction.ts";
import { certificateFields, type IssuedCertificate } from "./admission.ts";
import { initialClusterSpec } from "./cluster.ts";
import { PREDEFINED_LABEL, PREDEFINED_NETWORKS } from "./networks.ts";
import { OWN_LEVELS } from "../../model/upgrade/format.ts";

/** The settings with which a new cluster is initialized. */
export interface Foundation {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly managerAddr: string;
  /** Whether the first node has a public IPv4 address of its own. */
  readonly isPublic?: boolean;
  readonly availability: NonNullable<NodeSpec["Availability"]>;
  readonly spec: ClusterSpec | undefined;
  readonly rootCa: Cluster["RootCA"];
  readonly certificate: IssuedCertificate;
  readonly unlockKey: string | undefined;
  readonly addrPool: readonly string[] | undefined;
  readonly subnetSize: number | undefined;
  readonly dataPathPort: number | undefined;
}

/** Creates the first objects: the cluster, its first manager and the engine's own networks. */
export function bootstrap(tx: Transaction, newId: () => string, foundation: Foundation): void {
  // Docker's client always sends a size, which counts only together with a pool.
  const { addrPool, subnetSize } = foundation.addrPool?.length ? foundation : NEW_CLUSTER_ADDRESSES;
  tx.create("cluster", {
    ID: foundation.clusterId,
    Spec: initialClusterSpec(foundation.spec),
    RootCA: foundation.rootCa,
    Founder: { NodeID: foundation.nodeId, IsPublic: foundation.isPublic ?? false },
    Policy: { Volumes: "stay" },
    Levels: OWN_LEVELS,
    DefaultImageCleanup: 80,
    DefaultAddrPool: [...addrPool ?? []],
    SubnetSize: subnetSize ?? CLUSTER_DEFAULTS.subnetSize,
    DataPathPort: foundation.dataPathPort ?? CLUSTER_DEFAULTS.dataPathPort,
    ...(foundation.unlockKey === undefined ? {} : { UnlockKey: foundation.unlockKey }),
  });
  tx.create("node", {
    ID: foundation.nodeId,
    Spec: { Labels: {}, Role: "manager", Availability: foundation.availability },
    Status: { State: "unknown", Message: "not connected yet" },
    Role: "manager",
    ManagerAddr: foundation.managerAddr,
    ...certificateFields(foundation.certificate, undefined),
  });
  for (const name of PREDEFINED_NETWORKS) {
    tx.create("network", {
      ID: newId(),
      Spec: {
        Name: name,
        Labels: { [PREDEFINED_LABEL]: "true" },
        Driver: { Name: name === "none" ? "null" : name },
        Scope: "local",
      },
    });
  }
}
