import { DEVICES_LABEL, parseDevice, PRIVILEGED_LABEL } from "@/src/model/access/host_access.ts";
import type { ServiceFlags } from "./service_flags.ts";
import { withOwnLabel } from "@/src/model/labels/own_labels.ts";

type Labels = Readonly<Record<string, string>>;

/**
 * Stores `--privileged` and `--device` in the container's labels, because Docker's spec has no
 * fields for them. The given devices replace the old list; `--device ""` empties it.
 * @throws FleetError invalid
 */
export function withHostAccess(
  labels: Labels | undefined,
  { privileged, device }: Pick<ServiceFlags, "privileged" | "device">,
): Labels | undefined {
  if (privileged === undefined && device === undefined) return labels;
  const next = privileged === undefined
    ? labels
    : withOwnLabel(labels, PRIVILEGED_LABEL, privileged ? "true" : undefined);
  const devices = device?.filter((text) => text !== "");
  devices?.forEach(parseDevice);
  return devices ? withOwnLabel(next, DEVICES_LABEL, devices.join(",") || undefined) : next;
}
