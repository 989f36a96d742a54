/** Finds the services whose replicas have all ended up on one node. */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { isAvailable } from "@/src/core/scheduler/filters.ts";
import { planRebalance } from "@/src/core/scheduler/rebalance.ts";
import { isRunning } from "@/src/model/services/service_status.ts";
import type { View } from "@/src/model/view.ts";
import type { CrowdedService } from "../app_status.model.ts";
import { type App, serviceName } from "./apps.ts";

/** Returns a function that finds them in an app. It finds none if only one node takes tasks. */
export function crowdingIn(view: View, nowMs: number): (app: App) => CrowdedService[] {
  const available = [...view.all("node")].filter((node) => isAvailable({ node }));
  if (available.length < 2) return () => [];
  // The plan of `fleet service rebalance` is made once, and only if it is needed.
  let movable: Set<string> | undefined;
  const canSpread = (serviceId: string): boolean => {
    movable ??= new Set(planRebalance(view, { nowMs }).map((move) => move.serviceId));
    return movable.has(serviceId);
  };
  return (app) => crowdedServices(view, app, canSpread);
}

function crowdedServices(
  view: View,
  { services, tasks }: App,
  canSpread: (serviceId: string) => boolean,
): CrowdedService[] {
  const running = tasks.filter((task) => isRunning(view, task));
  const byService = Map.groupBy(running, ({ ServiceID }) => ServiceID);
  return services.flatMap((service) => {
    const replicas = byService.get(service.ID) ?? [];
    // During an update, one slot can have two running tasks.
    const Replicas = new Set(replicas.map(({ Slot }) => Slot)).size;
    const [nodeId, ...otherIds] = new Set(replicas.map(({ NodeID }) => NodeID!));
    if (Replicas < 2 || otherIds.length > 0) return [];
    const Machine = nameOfNode(view, nodeId!);
    return { Service: serviceName(service), Replicas, Machine, CanSpread: canSpread(service.ID) };
  });
}
