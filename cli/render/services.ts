import type { ApiService } from "@/src/client/api_types.ts";
import type { PortConfig, ServiceSpec } from "@/src/model/services/service_spec.ts";
import { compareText } from "@/src/base/compare_text.ts";
import type { ListUsage } from "../usage.ts";
import { type ListOptions, type ListShape, renderList } from "./list.ts";
import { naturalCompare } from "./natural_sort.ts";
import { imageText } from "./tasks.ts";
import { shortId } from "./text.ts";
import { portTexts } from "@/src/model/ports/port_texts.ts";
import type { Output } from "./table.ts";

const SERVICE_LIST: ListShape = {
  headers: {
    ID: "ID",
    Name: "NAME",
    Mode: "MODE",
    Replicas: "REPLICAS",
    Image: "IMAGE",
    Ports: "PORTS",
  },
  minor: ["ID", "Mode", "CPU", "Memory", "Image"],
};

/** The list of services in the requested format, sorted by name. */
export function renderServices(
  services: readonly ApiService[],
  options: ListOptions,
  usage?: ListUsage,
): Output {
  const rows = [...services]
    .sort((a, b) => naturalCompare(a.Spec.Name ?? "", b.Spec.Name ?? ""))
    .map((service) => ({
      ID: shortId(service.ID),
      Name: service.Spec.Name ?? "",
      Mode: modeText(service),
      Replicas: replicasText(service),
      Image: imageText(service.Spec.TaskTemplate?.ContainerSpec?.Image ?? ""),
      Ports: portsText(service.Endpoint?.Ports ?? [], service.Spec),
      ...usage?.ofServices(({ ID }) => ID === service.ID),
    }));
  return renderList(usage?.shape(SERVICE_LIST, "Image") ?? SERVICE_LIST, rows, options);
}

export function modeText({ Spec: { Mode: mode } }: ApiService): string {
  if (mode?.Global) return "global";
  if (mode?.ReplicatedJob) return "replicated job";
  if (mode?.GlobalJob) return "global job";
  return "replicated";
}

function replicasText(service: ApiService): string {
  const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = service.ServiceStatus ?? {};
  const count = `${RunningTasks}/${DesiredTasks}`;
  const mode = service.Spec.Mode;
  const most = service.Spec.TaskTemplate?.Placement?.MaxReplicas ?? 0;
  if (mode?.ReplicatedJob) {
    return `${count} (${CompletedTasks}/${mode.ReplicatedJob.TotalCompletions ?? 0} completed)`;
  }
  if (mode?.GlobalJob) {
    return `${count} (${CompletedTasks}/${DesiredTasks + CompletedTasks} completed)`;
  }
  const stopped = service.ServiceStatus?.StoppedTasks;
  if (stopped) return `${count} (${stopped} stopped at the engine)`;
  if (CompletedTasks > 0) return `${count} (${CompletedTasks} completed)`;
  return most > 0 && !mode?.Global ? `${count} (max ${most} per node)` : count;
}

/**
 * Formats the ports that are published on every node. Consecutive ports are merged into a range:
 * `*:8080-8081->80-81/tcp`.
 */
export function portsText(ports: readonly PortConfig[], spec?: ServiceSpec): string {
  const ingress = ports.filter((port) => (port.PublishMode ?? "ingress") === "ingress")
    .map(({ Name: _, ...port }) => port)
    .sort((a, b) =>
      compareText(a.Protocol ?? "tcp", b.Protocol ?? "tcp") ||
      (a.PublishedPort ?? 0) - (b.PublishedPort ?? 0) || (a.TargetPort ?? 0) - (b.TargetPort ?? 0)
    );
  return portTexts(ingress, spec, 2).join(", ");
}
