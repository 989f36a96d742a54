/**
 * Converts a whole compose file to the networks, secrets, configs and service specs that the stack
 * needs in the cluster.
 */
import { inRange } from "../../../base/address_range.ts";
import { BALANCED_LABEL, RULES_LABEL, stackService } from "../../../model/stacks/compose_labels.ts";
import { withBridgeLinks } from "./bridge_links.ts";
import { rulesOf } from "../rules.ts";
import { hasOneReplica, withVolumeNames } from "./unnamed_volumes.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import type { FileRequest } from "./convert_files.ts";
import { externalVolumesOf } from "./convert_mounts.ts";
import { convertService, dropEmpty } from "./convert_service.ts";
import { modeNetwork, predecessorsOf } from "./sharing.ts";
import { withOwnersVolumes } from "./owners_volumes.ts";
import { nameOf, networkName, STACK_LABEL } from "../naming.ts";
import type { NetworkEntry, StackFile } from "../stack_file.ts";
import { isBridge } from "./convert_networks.ts";
import { KEPT_FOR, LAN_DRIVERS } from "../../../model/networks/node_networks.ts";

/** The body of POST /networks/create. */
export interface NetworkRequest {
  readonly Name: string;
  readonly Driver: string;
  readonly Scope?: "swarm";
  readonly Internal: boolean;
  readonly Attachable: boolean;
  readonly EnableIPv6?: boolean;
  readonly Options?: Readonly<Record<string, string>>;
  readonly Labels: Readonly<Record<string, string>>;
  readonly IPAM?: {
    readonly Driver?: string;
    readonly Options?: Readonly<Record<string, string>>;
    readonly Config?: readonly Readonly<Record<string, unknown>>[];
  };
}

/**
 * The objects that a stack needs in the cluster. They refer to each other by name, not by id. The
 * lists are sorted by name, with two exceptions: secrets precede configs, and a service comes after
 * its dependencies.
 */
export interface DesiredStack {
  readonly name: string;
  /** Networks that belong to the stack and that its services use. */
  readonly networks: readonly NetworkRequest[];
  readonly externalNetworks: readonly string[];
  /** The external volumes that the services mount. `service` is the full name. */
  readonly externalVolumes: readonly { readonly service: string; readonly name: string }[];
  readonly files: readonly FileRequest[];
  readonly services: readonly ServiceSpec[];
}

/** Converts a file to the objects of the stack `stack`. @throws FleetError invalid */
export function desiredStack(stack: string, written: StackFile): DesiredStack {
  const file = withBridgeLinks(written);
  const networkKeys = usedNetworkKeys(file);
  return {
    name: stack,
    networks: networkKeys.filter((key) => !file.networks[key]?.external)
      .map((key) => networkRequest(stack, key, file))
      .sort((a, b) => a.Name < b.Name ? -1 : 1),
    externalNetworks: externalNetworkNames(stack, networkKeys, file),
    externalVolumes: Object.keys(file.services).sort().flatMap((service) =>
      externalVolumesOf(stack, file.services[service]!, file)
        .map((name) => ({ service: stackService(stack, service), name }))
    ),
    files: [...fileRequests(stack, "secret", file), ...fileRequests(stack, "config", file)],
    services: serviceSpecs(stack, file),
  };
}

/** A service without `networks` and `network_mode` uses the network `default`. */
function usedNetworkKeys(file: StackFile): string[] {
  const keys = Object.values(file.services).flatMap((entry) => {
    if (entry.network_mode) return [];
    const listed = Object.keys(entry.networks ?? {});
    return listed.length > 0 ? listed : ["default"];
  });
  return [...new Set(keys)];
}

/** The networks that must exist already: those declared `external`, and those of `network_mode`. */
function externalNetworkNames(
  stack: string,
  usedKeys: readonly string[],
  file: StackFile,
): string[] {
  const nameOfKey = (key: string) => networkName(stack, key, file);
  const declared = usedKeys.filter((key) => file.networks[key]?.external).map(nameOfKey);
  const usedNames = usedKeys.map(nameOfKey);
  const ofModes = new Set(
    Object.values(file.services).flatMap((entry) => modeNetwork(entry) ?? []),
  );
  return [...declared, ...[...ofModes].filter((name) => !usedNames.includes(name))].sort();
}

function fileRequests(stack: string, kind: FileRequest["kind"], file: StackFile): FileRequest[] {
  return Object.entries(file[`${kind}s`])
    .filter(([, entry]) => !entry.external)
    .map(([key, entry]) => ({ kind, name: nameOf(stack, key, entry), entry }))
    .sort((a, b) => a.name < b.name ? -1 : 1);
}

function serviceSpecs(stack: string, file: StackFile): ServiceSpec[] {
  const specs = inOrder(file).map((name) =>
    convertService(stack, name, file.services[name]!, file)
  );
  return withOwnersVolumes(rulesOf(file) === "compose" ? specs.map(underCompose) : specs);
}

/**
 * The request that creates the network `key`. A bridge becomes an overlay, which spans the nodes.
 */
export function networkRequest(stack: string, key: string, file: StackFile): NetworkRequest {
  const entry: NetworkEntry = file.networks[key] ?? {};
  // As in the engine, an IPv6 subnet counts only with `enable_ipv6`.
  const subnets = entry.ipam?.config?.filter(({ subnet }) =>
    entry.enable_ipv6 || !subnet?.includes(":")
  );
  const Config = subnets?.map(({ subnet, ip_range, gateway, aux_addresses }) =>
    dropEmpty<Record<string, unknown>>({
      Subnet: subnet,
      IPRange: ip_range,
      Gateway: gateway,
      AuxiliaryAddresses: { ...aux_addresses, ...keptAddresses(key, file, subnet) },
    })
  );
  return {
    Name: networkName(stack, key, file),
    Driver: isBridge(key, file) ? "overlay" : entry.driver || "overlay",
    ...(LAN_DRIVERS.includes(entry.driver ?? "") ? { Scope: "swarm" } : {}),
    Internal: entry.internal ?? false,
    Attachable: entry.attachable ?? isBridge(key, file),
    ...(entry.enable_ipv6 ? { EnableIPv6: true } : {}),
    ...(entry.driver_opts ? { Options: entry.driver_opts } : {}),
    Labels: { ...entry.labels, [STACK_LABEL]: stack },
    ...(entry.ipam &&
      { IPAM: dropEmpty({ Driver: entry.ipam.driver, Options: entry.ipam.options, Config }) }),
  };
}

/**
 * The services' fixed addresses in a subnet, as auxiliary addresses of the network. This reserves
 * them, so that a service that is created earlier does not get one by chance.
 */
function keptAddresses(key: string, file: StackFile, subnet = ""): Record<string, string> {
  return Object.fromEntries(
    Object.entries(file.services).flatMap(([name, { networks }]) => {
      const address = networks?.[key]?.ipv4_address ?? "";
      return inRange(address, subnet) ? [[KEPT_FOR + name, address]] : [];
    }),
  );
}

/** Labels a service as following Compose's rules, and names its anonymous volumes. */
function underCompose(spec: ServiceSpec): ServiceSpec {
  const Labels: Record<string, string> = { ...spec.Labels };
  // The API fills in `vip` as a default, so only a label shows that the file has asked for it.
  if (spec.EndpointSpec?.Mode === "vip") Labels[BALANCED_LABEL] = "true";
  Labels[RULES_LABEL] = "compose";
  // The plan decides when the volumes of several containers get their names.
  return hasOneReplica(spec) ? withVolumeNames({ ...spec, Labels }) : { ...spec, Labels };
}

/** Service names in dependency order. Validation has already rejected cycles. */
function inOrder({ services }: StackFile): string[] {
  const ordered = new Set<string>();
  const add = (name: string) => {
    for (const other of predecessorsOf(name, services).sort()) {
      if (!ordered.has(other) && Object.hasOwn(services, other)) add(other);
    }
    ordered.add(name);
  };
  for (const name of Object.keys(services).sort()) add(name);
  return [...ordered];
}
