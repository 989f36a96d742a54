/** What fills the disks: the answer of `GET /fleet/disk-use`, for `fleet stats` and the dashboard. */
import { type Amount, amount } from "@/src/features/history/model/stats.ts";

/** The kinds of things on a disk, in the order of their columns. */
export const DISK_KINDS = {
  data: "Data",
  copies: "Copies",
  kept: "Old data",
  images: "Images",
  logs: "Logs",
} as const;
export type DiskKind = keyof typeof DISK_KINDS;
export type DiskSizes = Readonly<Record<DiskKind | "sum", Amount>>;

/** Some bytes on one node, which no other part has. */
export interface DiskPart {
  readonly Kind: DiskKind;
  readonly Node: string;
  /** The names of the services that it is for. It counts for each of them. */
  readonly Services: readonly string[];
  /** Absent if the node has not measured it. */
  readonly Bytes?: number | undefined;
  /** For an image: its layers that other images have too. They are not in `Bytes`. */
  readonly SharedBytes?: number | undefined;
}

export interface DiskUseAnswer {
  /** The parts that belong to services. */
  readonly Parts: readonly DiskPart[];
  /** With the parts of no service too. Empty for an account that sees only some apps. */
  readonly Nodes: readonly { readonly Node: string; readonly Sizes: DiskSizes }[];
  /** Why a node's sizes are missing. */
  readonly Problems: readonly string[];
}

export function sizesOfParts(parts: readonly DiskPart[]): DiskSizes {
  const sumOf = (chosen: readonly DiskPart[]): Amount =>
    amount(
      chosen.flatMap(({ Bytes }) => Bytes ?? []),
      chosen.some(({ Bytes }) => Bytes === undefined),
    );
  const of = (kind: DiskKind) => sumOf(parts.filter(({ Kind }) => Kind === kind));
  return {
    data: of("data"),
    copies: of("copies"),
    kept: of("kept"),
    images: of("images"),
    logs: of("logs"),
    sum: sumOf(parts),
  };
}

export function partsOfServices(all: readonly DiskPart[], names: readonly string[]): DiskPart[] {
  return all.filter(({ Services }) => Services.some((name) => names.includes(name)));
}

/** What these services take together. The shared layers of their images count once on each node. */
export function sizesOfServices(all: readonly DiskPart[], names: readonly string[]): DiskSizes {
  const own = partsOfServices(all, names);
  const withLayers = Map.groupBy(own.filter(({ SharedBytes }) => SharedBytes), ({ Node }) => Node);
  const layers = [...withLayers.values()].map((images) => ({
    ...images[0]!,
    Bytes: Math.max(...images.map(({ SharedBytes = 0 }) => SharedBytes)),
  }));
  return sizesOfParts([...own, ...layers]);
}
