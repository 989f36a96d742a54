/** Creates and finds the cluster's networks, and rotates the keys of the encrypted ones. */
import { FleetError, withCause } from "../../base/errors.ts";
import { checkName } from "../../model/names.ts";
import {
  isEncrypted,
  isOverlay,
  type Network,
  type NetworkSpec,
  OPTION,
  subnetOf,
} from "../../model/networks/network.ts";
import { isAwaited, nodeName } from "../../model/nodes/node.ts";
import { ingressNetwork } from "../../model/relations.ts";
import type { View } from "../../model/view.ts";
import { canYield } from "../../model/networks/kept_subnets.ts";
import { chooseSubnet, chooseVni, hiddenBy } from "../allocator/subnets.ts";
import type { ControlContext } from "./context.ts";
import { MIN_ROTATION_MS, rotateNetworkKeys } from "../pki/network_keys.ts";
import { removedNetwork } from "../../model/networks/former_addresses.ts";
import { findCluster } from "./lookup.ts";
import type { ControlArgs, ControlResult } from "./methods.ts";
import { isNodeNetwork } from "../../model/networks/node_networks.ts";
import { keepOrChooseSubnets } from "../allocator/kept_subnets.ts";
import { nodeNetworkSubnets, withNode } from "./node_networks.ts";

/** The label that marks the engine's predefined networks. Services may use these networks. */
export const PREDEFINED_LABEL = "com.docker.swarm.predefined";
/**
 * Engine networks that exist on every node and are available to services. Their objects are created
 * with the cluster and are omitted from network lists.
 */
export const PREDEFINED_NETWORKS = ["bridge", "host", "none"] as const;
const INGRESS = "ingress";
/** Every IPv4 host must accept packets of this size (RFC 791). */
const MIN_MTU = 576;
const MAX_MTU = 65_485;
/** The most subnets that a joining node compares with its routes. */
const MAX_TOLD = 500;

export function isPredefined(network: Network): boolean {
  return network.Spec.Labels?.[PREDEFINED_LABEL] === "true";
}

/**
 * Creates a network. Its subnet and VNI are chosen in the same call, so that the user sees
 * any error immediately.
 */
export function createNetwork(
  { tx, newId }: ControlContext,
  args: ControlArgs<"network.create">,
): ControlResult<"network.create"> {
  const { spec } = args;
  checkSpec(tx, spec);
  if (isEncrypted({ Spec: spec })) checkEncryption(tx, spec);
  const id = newId();
  if (isNodeNetwork(spec)) {
    tx.create("network", {
      ID: id,
      Spec: withNode(tx, spec),
      IPAMOptions: { Driver: "default", Config: nodeNetworkSubnets(tx, spec) },
    });
    return { id, warning: "" };
  }
  const { spec: { Labels = {} }, configs: [config, ...ipv6], warning } = keepOrChooseSubnets(
    tx,
    spec,
  );
  const vni = chooseVni(tx, spec);
  const removed = removedNetwork(tx, spec.Name);
  const Former = removed?.Subnet === config.Subnet ? removed?.Former ?? [] : [];
  tx.create("network", {
    ID: id,
    Spec: { ...spec, Labels, Driver: { ...spec.Driver, Name: "overlay" } },
    DriverState: {
      Name: "overlay",
      Options: { ...spec.Driver?.Options, [OPTION.vni]: String(vni) },
    },
    IPAMOptions: { Driver: "default", Config: [config, ...ipv6] },
    VNI: vni,
    ...(Former.length > 0 && { Former }),
  });
  const hidden = canYield(spec) ? warning : hiddenBy(tx, spec.Name ?? "", config.Subnet ?? "");
  return { id, warning: hidden ?? "" };
}

/** Takes subnets that a node no longer has out of its last report. */
export function withoutSubnets(
  tx: ControlContext["tx"],
  nodeId: string,
  subnets: readonly string[],
): void {
  const node = tx.get("node", nodeId);
  const overlay = node?.Description?.Overlay;
  if (!node || !overlay?.Subnets) return;
  const Overlay = { ...overlay, Subnets: overlay.Subnets.filter((one) => !subnets.includes(one)) };
  tx.update("node", { ...node, Description: { ...node.Description, Overlay } });
}

/**
 * Creates the routing mesh's network if it does not exist. The first call comes after the cluster's
 * first node has reported its host networks, so the chosen subnet avoids those networks. If a user
 * removes the mesh's network, it is created again the next time a port is published.
 */
export function ensureIngress(tx: ControlContext["tx"], newId: () => string): void {
  if (ingressNetwork(tx)) return;
  const spec: NetworkSpec = { Name: INGRESS, Labels: {}, Ingress: true, Scope: "swarm" };
  const vni = chooseVni(tx, spec);
  tx.create("network", {
    ID: newId(),
    Spec: { ...spec, Driver: { Name: "overlay" }, IPAMOptions: { Driver: "default" } },
    DriverState: { Name: "overlay", Options: { [OPTION.vni]: String(vni) } },
    IPAMOptions: { Driver: "default", Config: [chooseSubnet(tx, spec)] },
    VNI: vni,
  });
}

function checkSpec(view: View, spec: NetworkSpec): void {
  const name = spec.Name ?? "";
  if ((PREDEFINED_NETWORKS as readonly string[]).includes(name) || name === "default") {
    throw new FleetError("forbidden", `operation is not permitted on predefined ${name} network`);
  }
  checkName("network", name, spec.Labels);
  if (spec.Labels?.[PREDEFINED_LABEL] !== undefined) {
    throw new FleetError(
      "forbidden",
      `label ${PREDEFINED_LABEL} is for internally created predefined networks and cannot be applied by users`,
    );
  }
  if (view.byName("network", name)) {
    throw new FleetError("conflict", `network with name ${name} already exists`);
  }
  const bad = (message: string): never => {
    throw new FleetError("invalid", `network ${name}: ${message}`);
  };
  const driver = spec.Driver?.Name || "overlay";
  if (driver !== "overlay" && !isNodeNetwork(spec)) {
    bad(`driver "${driver}" has no scope swarm here; use overlay, or leave --scope out`);
  }
  const ipam = spec.IPAMOptions?.Driver || "default";
  if (ipam !== "default") bad(`address driver "${ipam}" is not known; use default`);
  if (spec.IPv6Enabled && spec.Ingress) bad("the ingress network is IPv4 only; leave --ipv6 out");
  if (spec.Ingress && spec.Attachable) {
    throw new FleetError("invalid", "ingress network cannot be attachable");
  }
  const ingress = ingressNetwork(view);
  if (spec.Ingress && ingress) {
    throw new FleetError("conflict", `ingress network (${ingress.ID}) is already present`);
  }
  const mtu = spec.Driver?.Options?.[OPTION.mtu];
  if (mtu !== undefined) {
    const value = Number(mtu);
    if (!/^\d+$/.test(mtu) || value < MIN_MTU || value > MAX_MTU) {
      bad(`${OPTION.mtu} "${mtu}": a number from ${MIN_MTU} to ${MAX_MTU}`);
    }
  }
}

/**
 * Refuses an encrypted network if any node that is ready, or expected to come back, lacks
 * encryption support. That node's tasks could not reach tasks on other nodes.
 * @throws FleetError invalid
 */
function checkEncryption(view: View, spec: NetworkSpec): void {
  for (const node of view.all("node")) {
    const problem = node.Description?.Overlay?.EncryptionProblem;
    if (problem === undefined || !(node.Status.State === "ready" || isAwaited(node))) continue;
    throw new FleetError(
      "invalid",
      withCause(
        `network ${spec.Name} cannot have --opt encrypted on node ${nodeName(node)}`,
        problem,
      ),
    );
  }
}

/**
 * Rotates the keys of encrypted networks now, before the next regular rotation.
 * @throws FleetError invalid if the cluster has no keys, conflict if the last rotation is too
 * recent
 */
export function rotateNetworkKeysNow({ tx, nowMs, randomBytes }: ControlContext): null {
  const cluster = findCluster(tx);
  const keys = cluster.NetworkKeys ?? [];
  if (keys.length === 0) {
    throw new FleetError("invalid", "there is no encrypted network, and so no keys to rotate");
  }
  // Use the absolute value: the key's creation time can be in the future if an earlier leader's
  // clock was ahead.
  const ageMs = Math.abs(nowMs - Date.parse(keys.at(-1)!.CreatedAt));
  if (ageMs < MIN_ROTATION_MS) {
    throw new FleetError(
      "conflict",
      `the keys were rotated ${Math.round(ageMs / 1000)} s ago; nodes have ${
        MIN_ROTATION_MS / 1000
      } s to hear of it: try again after that`,
    );
  }
  const NetworkKeys = rotateNetworkKeys(keys, { nowMs, randomBytes });
  tx.update("cluster", { ...cluster, NetworkKeys });
  return null;
}

/** The cluster's own networks, without the engine's predefined ones. */
export function clusterNetworks(view: View): Network[] {
  return [...view.all("network")].filter((network) =>
    (isOverlay(network) || isNodeNetwork(network.Spec)) && !isPredefined(network)
  );
}

/**
 * Finds a network by id, name or unique id prefix.
 * @throws FleetError invalid when the prefix is ambiguous
 */
export function findNetwork(view: View, reference: string): Network | undefined {
  const networks = clusterNetworks(view);
  const exact = networks.find(({ ID, Spec }) => ID === reference || Spec.Name === reference);
  if (exact || reference === "") return exact;
  const prefixed = networks.filter(({ ID }) => ID.startsWith(reference));
  if (prefixed.length > 1) {
    throw new FleetError(
      "invalid",
      `network ${reference} is ambiguous (${prefixed.length} matches found based on ID prefix)`,
    );
  }
  return prefixed[0];
}

/** Finds a predefined engine network by name or id. Services may use these networks. */
export function predefinedNetwork(view: View, reference: string): Network | undefined {
  return [...view.all("network")].find((network) =>
    isPredefined(network) && (network.Spec.Name === reference || network.ID === reference)
  );
}

/** The lasting subnets of overlay networks by name, beginning with `ingress`, for a node that joins. */
export function overlaySubnets(view: View): Record<string, string> {
  const networks = [...view.all("network")].filter((one) => isOverlay(one) && !canYield(one.Spec))
    .sort((a, b) => Number(b.Spec.Ingress ?? false) - Number(a.Spec.Ingress ?? false));
  return Object.fromEntries(
    networks.slice(0, MAX_TOLD).map((one) => [one.Spec.Name, subnetOf(one)]),
  );
}
