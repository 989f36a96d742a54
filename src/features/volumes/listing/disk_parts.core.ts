/** Turns the measured volumes, copies and kept trees into parts of a disk, each for its services. */
import { serviceOfSlot } from "@/src/core/data/location/slots.ts";
import { isFolder, isInside } from "@/src/model/data/task_data.ts";
import type { ListedVolume } from "../inventory/volume_list.model.ts";
import type { KeptTree } from "../kept/kept_tree.model.ts";
import type { DiskPart } from "./disk_use.model.ts";

export interface MeasuredData {
  readonly Volumes: readonly ListedVolume[];
  readonly Kept: readonly KeptTree[];
  readonly Copies: readonly Pick<KeptTree, "Name" | "Node" | "Bytes">[];
}

const servicesOf = (rows: readonly ListedVolume[]): string[] => [
  ...new Set(rows.flatMap(({ Slots = [], Tasks }) => [...Slots, ...Tasks]).map(serviceOfSlot)),
];

export function dataParts({ Volumes, Kept, Copies }: MeasuredData): DiskPart[] {
  const byName = Map.groupBy(Volumes, ({ Name }) => Name);
  const usersOf = (name: string) => servicesOf(byName.get(name) ?? []);
  const aliases = new Set(Volumes.flatMap(({ Aliases = [] }) => Aliases));
  // Data that was left behind counts as a kept tree.
  const present = Volumes.filter(({ Name, Missing, Removed, KeptID }) =>
    !Missing && !Removed && !KeptID && !aliases.has(Name)
  );
  return [
    ...[...Map.groupBy(present, ({ Node }) => Node).values()].flatMap(partsOfVolumes),
    ...Copies.map(({ Name, Node, Bytes }): DiskPart => (
      { Kind: "copies", Node, Services: usersOf(Name), Bytes }
    )),
    ...Kept.map(({ Name, Node, Bytes, SharedBytes = 0 }): DiskPart => (
      { Kind: "kept", Node, Services: usersOf(Name), Bytes: Bytes && Bytes - SharedBytes }
    )),
  ];
}

/** The data on one node. A folder inside another one counts once, and for the users of both. */
function partsOfVolumes(rows: readonly ListedVolume[]): DiskPart[] {
  const folders = rows.filter(({ Name, Bytes }) => isFolder(Name) && Bytes !== undefined);
  const around = new Map(
    folders.map((row) => [row, folders.filter(({ Name }) => isInside(row.Name, Name))]),
  );
  return rows.map((row) => {
    const outer = around.get(row) ?? [];
    const directlyInside = folders.filter((inner) =>
      around.get(inner)!.length === outer.length + 1 && around.get(inner)!.includes(row)
    );
    const innerBytes = directlyInside.reduce((sum, { Bytes }) => sum + Bytes!, 0);
    const Bytes = row.Bytes && Math.max(0, row.Bytes - innerBytes);
    return { Kind: "data", Node: row.Node, Services: servicesOf([row, ...outer]), Bytes };
  });
}
