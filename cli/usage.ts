/** The columns for CPU, memory and disk, in `fleet stats` and in the lists. */
import type { ApiClient } from "@/src/client/client.ts";
import {
  amountText,
  type NodeStats,
  type ServiceStats,
  type Stats,
  usedBy,
} from "@/src/features/history/model/stats.ts";
import {
  type DiskPart,
  type DiskUseAnswer,
  sizesOfServices,
} from "@/src/features/volumes/listing/disk_use.model.ts";
import type { ListOptions, ListShape } from "./render/list.ts";
import { bytesText } from "./render/text.ts";
import type { VerbContext } from "./verb.ts";

export const USAGE_HEADERS = { CPU: "CPU", Memory: "MEMORY", Disk: "DISK" } as const;
type Cells = Record<keyof typeof USAGE_HEADERS, string>;

/** As in `docker stats`, 100% is one CPU. */
const percent = (cpu: number): string => `${(cpu / 1e7).toFixed(1)}%`;

export function serviceCells(
  services: readonly ServiceStats[],
  parts?: readonly DiskPart[],
): Cells {
  const sizes = parts && sizesOfServices(parts, services.map(({ Name }) => Name));
  return {
    CPU: amountText(usedBy(services, "Cpu"), percent),
    Memory: amountText(usedBy(services, "Memory"), bytesText),
    Disk: sizes ? amountText(sizes.sum, bytesText) : "?",
  };
}

export function nodeCells(node: NodeStats | undefined): Cells {
  if (!node?.Used) return { CPU: "?", Memory: "?", Disk: "?" };
  const { Cpu, Memory, Disk, DiskTotal } = node.Used;
  return {
    CPU: `${percent(Cpu)} / ${Math.round(node.CpuTotal / 1e7)}%`,
    Memory: `${bytesText(Memory)} / ${bytesText(node.MemoryTotal)}`,
    Disk: `${bytesText(Disk)} / ${bytesText(DiskTotal)}`,
  };
}

/** The nodes read all folders for this, which can take 25 s. */
export const measureDisks = (client: ApiClient): Promise<DiskUseAnswer> =>
  client.get<DiskUseAnswer>("/fleet/disk-use");

export interface ListUsage {
  /** Adds the fields to a list, and its columns to the table before the column `before`. */
  shape(shape: ListShape, before?: string): ListShape;
  ofServices(belongs: (service: ServiceStats) => boolean): Partial<Cells>;
  ofNode(id: string): Partial<Cells>;
}

/**
 * Measures for a table on a terminal, and for a template that names such a field. Other outputs
 * have Docker's columns, and ask no node.
 */
export async function listUsage(
  { client, env }: Pick<VerbContext, "client" | "env">,
  { format = "table", quiet }: ListOptions,
  of: "services" | "nodes",
): Promise<ListUsage> {
  const isShown = format === "table" && !quiet && env.stdout.isTTY;
  const [stats, disks] = await Promise.all([
    /\.(CPU|Memory|Disk)\b/.test(format)
      ? client.get<Stats>("/fleet/stats")
      // A list must also work if the nodes cannot be measured.
      : isShown
      ? client.get<Stats>("/fleet/stats", { query: { quick: true } }).catch(() => undefined)
      : undefined,
    of === "services" && /\.Disk\b/.test(format) ? measureDisks(client) : undefined,
  ]);
  return {
    shape(shape, before = "") {
      if (!stats) return shape;
      const columns = [...shape.columns ?? Object.keys(shape.headers)];
      const at = columns.includes(before) ? columns.indexOf(before) : columns.length;
      columns.splice(at, 0, "CPU", "Memory", ...(of === "nodes" ? ["Disk"] : []));
      return { ...shape, columns, headers: { ...shape.headers, ...USAGE_HEADERS } };
    },
    ofServices: (belongs) =>
      stats ? serviceCells(stats.Services.filter(belongs), disks?.Parts) : {},
    ofNode: (id) => stats ? nodeCells(stats.Nodes.find(({ ID }) => ID === id)) : {},
  };
}
