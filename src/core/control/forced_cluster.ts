/** What the other fields of `init --force-new-cluster` do to the cluster that continues. */
import { FleetError } from "../../base/errors.ts";
import { isSameJson } from "../../base/same_json.ts";
import { type Cluster, CLUSTER_DEFAULTS, type ClusterSpec } from "../../model/cluster/cluster.ts";
import { askedRootChange } from "../pki/root_change.ts";
import type { Foundation } from "./bootstrap.ts";
import { NO_ROTATION, updateCluster } from "./cluster.ts";
import type { ControlContext } from "./context.ts";
import { find, findCluster } from "./lookup.ts";

/** The fields that the user left out are undefined. */
export interface ForcedSettings
  extends Pick<Foundation, "nodeId" | "spec" | "addrPool" | "subnetSize" | "dataPathPort"> {
  readonly availability: Foundation["availability"] | undefined;
}

/** Settings for which 0 is a choice. For all others, Docker's clients send 0 to mean "not set". */
const ZERO_COUNTS: ReadonlySet<string> = new Set(["TaskHistoryRetentionLimit", "KeepOldSnapshots"]);

/** @throws FleetError invalid for a setting that is wrong, or that a cluster cannot change */
export function applyForcedSettings(context: ControlContext, settings: ForcedSettings): void {
  const { tx } = context;
  const cluster = findCluster(tx);
  checkSameNetworking(cluster, settings);
  const spec = mergedSpec(cluster.Spec, settings.spec ?? {});
  checkNoExternalRoot(cluster, spec);
  if (!isSameJson(spec, cluster.Spec)) {
    updateCluster(context, { version: cluster.Version.Index, spec, ...NO_ROTATION });
  }
  if (settings.availability === undefined) return;
  const node = find(tx, "node", settings.nodeId);
  tx.update("node", { ...node, Spec: { ...node.Spec, Availability: settings.availability } });
}

function checkSameNetworking(cluster: Cluster, settings: ForcedSettings): void {
  const { addrPool, subnetSize = cluster.SubnetSize, dataPathPort } = settings;
  const hasSamePools = isSameJson(addrPool, cluster.DefaultAddrPool) &&
    subnetSize === cluster.SubnetSize;
  // Docker's client always sends a size, which counts only together with a pool.
  if (addrPool?.length && !hasSamePools) {
    throw new FleetError(
      "invalid",
      "--force-new-cluster keeps the cluster's address pools, because its networks use them: leave out --default-addr-pool",
    );
  }
  const port = cluster.DataPathPort ?? CLUSTER_DEFAULTS.dataPathPort;
  if (dataPathPort !== undefined && dataPathPort !== port) {
    throw new FleetError(
      "invalid",
      `--force-new-cluster keeps the cluster's data path port ${port}, because its networks use it: leave out --data-path-port`,
    );
  }
}

/** Only a running manager can check that the external CA answers. */
function checkNoExternalRoot({ RootCA }: Cluster, { CAConfig = {} }: ClusterSpec): void {
  const change = askedRootChange(RootCA, CAConfig);
  if (change.kind !== "take" || change.keyPem !== undefined) return;
  throw new FleetError(
    "invalid",
    "--force-new-cluster takes a signing CA only with its key: leave it out, and then run fleet ca --rotate with --ca-cert and --external-ca",
  );
}

/** Unlike Swarm, this never turns autolock off: clients send `false` if the user said nothing. */
function mergedSpec(stored: ClusterSpec, given: ClusterSpec): ClusterSpec {
  const { Name, Labels = {}, ...groups } = given;
  const merged: Record<string, unknown> = { ...stored };
  if (Name) merged["Name"] = Name;
  if (isSet(Labels)) merged["Labels"] = Labels;
  for (const [name, group] of Object.entries(groups)) {
    const fields = Object.entries(group)
      .filter(([field, value]) => isSet(value) || ZERO_COUNTS.has(field));
    if (fields.length === 0) continue;
    merged[name] = { ...merged[name] as object, ...Object.fromEntries(fields) };
  }
  return merged as ClusterSpec;
}

const isSet = (value: unknown): boolean =>
  typeof value === "object" ? Object.keys(value ?? {}).length > 0 : Boolean(value);
