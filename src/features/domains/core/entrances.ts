/** Lists the addresses of a stack's services, each with what the nodes have seen there. */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { heldAddresses } from "@/src/features/floating/model/held.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { Address, Entrance, Served, Sighting } from "../model/served.ts";
import { portPlaces, type Published } from "./port_places.ts";

const UNCHECKED: Sighting = { State: "unchecked" };

/** The stack's services that have a domain or a published port. */
export function servicesWithAddress(view: View, stack: string): Service[] {
  return [...view.all("service")]
    .filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack)
    .filter((service) => servedPorts(service).length > 0 || service.Domains?.length);
}

/** @param ownId the node that the person talks to */
export function entranceOf(
  view: View,
  service: Service,
  served: Served,
  ownId: string | undefined,
): Entrance {
  const { Shut, Closed: closed = [] } = served;
  const entrance = { Name: service.Spec.Name!, ...(Shut && { Shut }) };
  const running = [...view.tasksOfService(service.ID)].filter(hasBegun);
  if (running.length === 0) return { ...entrance, Addresses: [], Notes: [] };

  const nodes = [...view.all("node")].filter(({ Status }) => Status.State === "ready");
  const published = { service, running, nodes, ownId, floating: heldAddresses(view), closed };
  const Addresses = [...domainAddresses(served), ...portAddresses(published, served)];
  // A person looks for an app on the nodes of its tasks, and on the one that takes the command.
  const searched = [ownId, ...running.map(({ NodeID }) => NodeID)];
  const Notes = closed.filter(({ NodeID }) => searched.includes(NodeID)).map(({ Note }) => Note);
  return { ...entrance, Addresses, Notes };
}

/** After `fleet up --detach`, a task may still wait for its first health check. */
const hasBegun = ({ DesiredState, Status }: Task): boolean =>
  DesiredState === "running" && ["starting", "running"].includes(Status.State);

function domainAddresses({ Domains }: Served): Address[] {
  return Domains.map(({ Name, Signer, ...sighting }) => ({
    ...sighting,
    Url: `${Signer ? "https" : "http"}://${Name}`,
  }));
}

function portAddresses(published: Published, served: Served): Address[] {
  return portPlaces(published).map(({ port, place, isKnown }) => {
    const sighting = sightingAt(port, served);
    const isDoubtful = sighting.State === "served" && !isKnown;
    return { ...(isDoubtful ? UNCHECKED : sighting), Url: place };
  });
}

/** Only single TCP ports are checked. */
function sightingAt({ Protocol, Count, TargetPort }: PortConfig, { Ports }: Served): Sighting {
  if ((Protocol || "tcp") !== "tcp" || Count) return UNCHECKED;
  const { State, Why } = Ports.find(({ Target }) => Target === TargetPort) ?? UNCHECKED;
  return { State, ...(Why && { Why }) };
}
