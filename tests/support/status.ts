import { clusterStatus } from "@/src/features/stacks/status/core/cluster_status.ts";
import type { View } from "@/src/model/view.ts";

/** The cluster's status, as told by a manager that reaches every manager that is not down. */
export function statusOf(view: View, nowMs: number): ReturnType<typeof clusterStatus> {
  const managers = [...view.all("node")].filter(({ Role }) => Role === "manager")
    .map(({ ID, Status }) => ({
      nodeId: ID,
      addr: "",
      voter: true,
      reachable: Status.State !== "down",
    }));
  return clusterStatus(view, nowMs, { managers });
}
