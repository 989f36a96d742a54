import { isTerminal } from "../../model/tasks/task_state.ts";
import { isOverlay, type Network, withoutLength } from "../../model/networks/network.ts";
import { isMeshed, type Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { addressesIn } from "../../base/cidr.ts";
import { optionsOf } from "../../model/networks/endpoint_options.ts";

/** An address that one object holds on a network. */
export interface Claim {
  readonly networkId: string;
  readonly address: string;
  readonly owner: string;
  /** Absent for addresses that are assigned in turn. */
  readonly kind?: "fixed" | "block";
}

/** Describes a type of object that holds addresses, such as a task or a service. */
export interface Holders<O> {
  readonly claims: (object: O) => readonly Claim[];
  /** Whether a change to `object` can require a new allocation. */
  readonly concerns: (object: O) => boolean;
}

export const taskOwner = ({ ID }: Task) => `task ${ID}`;
export const vipOwner = ({ ID }: Service) => `service ${ID}`;
export const gatewayOwner = (nodeId: string) => `node ${nodeId}`;

/** Only a kept container can use the addresses of an ended task again. */
export const holdsAddresses = ({ Status, Kept }: Task): boolean =>
  !isTerminal(Status.State) || !!Kept;

export const TASKS: Holders<Task> = {
  claims: (task) => {
    if (!holdsAddresses(task)) return [];
    return (task.NetworksAttachments ?? []).flatMap(({ NetworkID, Addresses }) =>
      (Addresses ?? []).map((address) => ({
        networkId: NetworkID,
        address: withoutLength(address),
        owner: taskOwner(task),
      }))
    );
  },
  concerns: ({ Status, NetworksAttachments }) =>
    Status.State === "new" || (NetworksAttachments?.length ?? 0) > 0,
};

/** A service keeps its fixed addresses while it has no task, and the previous ones for a rollback. */
function fixedClaims(service: Service): Claim[] {
  return [service.Spec, service.PreviousSpec].flatMap((spec) => spec?.TaskTemplate?.Networks ?? [])
    .flatMap((use): Claim[] => {
      const address = optionsOf(use).ipv4_address;
      return address
        ? [{ networkId: use.Target ?? "", address, owner: vipOwner(service), kind: "fixed" }]
        : [];
    });
}

export const SERVICES: Holders<Service> = {
  claims: (
    service,
  ) => [
    ...fixedClaims(service),
    ...(service.Endpoint?.VirtualIPs ?? []).map(({ NetworkID, Addr }) => ({
      networkId: NetworkID ?? "",
      address: withoutLength(Addr ?? ""),
      owner: vipOwner(service),
    })),
  ],
  concerns: (service) =>
    (service.Spec.TaskTemplate?.Networks?.length ?? 0) > 0 || isMeshed(service) ||
    (service.Endpoint?.VirtualIPs?.length ?? 0) > 0,
};

export const NETWORKS: Holders<Network> = {
  claims: (
    { ID, Gateways, EngineRanges = {} },
  ) => [
    ...Object.entries(EngineRanges).flatMap(([nodeId, block]) =>
      addressesIn(block).map((address): Claim => ({
        networkId: ID,
        address,
        owner: gatewayOwner(nodeId),
        kind: "block",
      }))
    ),
    ...Object.entries(Gateways ?? {}).map(([nodeId, address]) => ({
      networkId: ID,
      address,
      owner: gatewayOwner(nodeId),
    })),
  ],
  concerns: isOverlay,
};

export function* allClaims(view: View): Iterable<Claim> {
  for (const network of sortedById(view.all("network"))) yield* NETWORKS.claims(network);
  for (const service of sortedById(view.all("service"))) yield* SERVICES.claims(service);
  for (const task of sortedById(view.attachedTasks())) yield* TASKS.claims(task);
}

export function sortedById<T extends { readonly ID: string }>(objects: Iterable<T>): T[] {
  return [...objects].sort((a, b) => a.ID < b.ID ? -1 : 1);
}
