import { type IPAMOptions, type Network, withoutLength } from "../../model/networks/network.ts";
import { isMeshed, type Service } from "../../model/services/service.ts";
import { taskName } from "../../model/tasks/task.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import { withoutEmpty } from "./task_spec.ts";
import { metaOf } from "../../model/meta.ts";
import { eachPort } from "../../model/ports/port_ranges.ts";

type Json = Record<string, unknown>;

/** A network in the format that Docker uses inside a task's network attachment. */
export function networkJson(network: Network): Record<string, unknown> {
  const { Driver, IPAMOptions, ...spec } = network.Spec;
  return {
    ...metaOf(network),
    Spec: {
      ...spec,
      Labels: spec.Labels ?? {},
      // As in Docker, the ingress network shows no driver, because users do not choose its driver.
      DriverConfiguration: spec.Ingress ? {} : withoutEmpty(Driver ?? {}),
      ...(IPAMOptions ? { IPAMOptions: ipamJson(IPAMOptions, spec.Ingress ? {} : undefined) } : {}),
    },
    DriverState: network.DriverState ?? Driver ?? {},
    ...(network.IPAMOptions ? { IPAMOptions: ipamJson(network.IPAMOptions) } : {}),
  };
}

/**
 * Formats IPAM options as Docker shows them inside a task. Two field names differ from the
 * `/networks` routes: `IPRange` becomes `Range`, and `Config` becomes `Configs`.
 */
function ipamJson({ Driver, Options, Config }: IPAMOptions, driver?: object): Json {
  return withoutEmpty({
    Driver: driver ?? withoutEmpty({ Name: Driver || "default", Options: Options ?? {} }),
    Configs: (Config ?? []).map(({ Subnet, IPRange, Gateway }) =>
      withoutEmpty({ Subnet, Range: IPRange, Gateway })
    ),
  }, new Set(["Driver"]));
}

/** A network as `GET /networks/{id}` shows it. */
export function networkResource(network: Network): Record<string, unknown> {
  return {
    Name: network.Spec.Name ?? "",
    Id: network.ID,
    Created: network.CreatedAt,
    Scope: "swarm",
    Driver: network.Spec.Driver?.Name ?? "overlay",
    EnableIPv4: true,
    EnableIPv6: network.Spec.IPv6Enabled ?? false,
    IPAM: { Driver: "default", Options: null, Config: network.IPAMOptions?.Config ?? [] },
    Internal: network.Spec.Internal ?? false,
    Attachable: network.Spec.Attachable ?? false,
    Ingress: network.Spec.Ingress ?? false,
    ConfigFrom: { Network: "" },
    ConfigOnly: false,
    Containers: {},
    Options: network.DriverState?.Options ?? network.Spec.Driver?.Options ?? {},
    Labels: network.Spec.Labels ?? {},
  };
}

/**
 * Like {@link networkResource}, plus the nodes that the network extends to (`Peers`). `verbose`
 * adds the network's services and tasks.
 */
export function networkDetails(
  view: View,
  network: Network,
  verbose: boolean,
): Record<string, unknown> {
  const Peers = Object.keys(network.Gateways ?? {}).sort().flatMap((id) => {
    const node = view.get("node", id);
    const IP = node?.Description?.Overlay?.Addr ?? node?.Status.Addr;
    return IP ? [{ Name: node?.Description?.Hostname ?? id, IP }] : [];
  });
  return {
    ...networkResource(network),
    ...(Peers.length > 0 ? { Peers } : {}),
    ...(verbose ? { Services: servicesOn(view, network) } : {}),
  };
}

function servicesOn(view: View, { ID, Spec }: Network): Record<string, unknown> {
  const found: Record<string, unknown> = {};
  for (const service of view.all("service")) {
    const named = service.Spec.TaskTemplate?.Networks?.some(({ Target }) => Target === ID);
    const meshed = Spec.Ingress && isMeshed(service);
    if (!named && !meshed) continue;
    const vip = service.Endpoint?.VirtualIPs?.find(({ NetworkID }) => NetworkID === ID)?.Addr;
    const Tasks = [...view.tasksOfService(service.ID)].flatMap((task) => {
      const address = task.NetworksAttachments?.find(({ NetworkID }) => NetworkID === ID)
        ?.Addresses?.[0];
      if (!address || isTerminal(task.Status.State)) return [];
      const host = view.get("node", task.NodeID ?? "")?.Status.Addr ?? "";
      return [{
        Name: taskName(task),
        EndpointID: task.ID,
        EndpointIP: withoutLength(address),
        Info: { "Host IP": host },
      }];
    });
    found[service.Spec.Name ?? service.ID] = {
      VIP: withoutLength(vip ?? ""),
      Ports: meshed ? portsOf(service) : [],
      LocalLBIndex: 0,
      Tasks,
    };
  }
  return found;
}

/** Published ports in the format of `docker network inspect`. */
function portsOf({ Endpoint }: Service): string[] {
  return eachPort(Endpoint?.Ports).filter(({ PublishMode }) =>
    (PublishMode ?? "ingress") === "ingress"
  )
    .map(({ TargetPort, PublishedPort }) => `Target: ${TargetPort}, Publish: ${PublishedPort}`);
}
