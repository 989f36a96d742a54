/** Judges the free space of a node's disks, and says what fills them. */
import { gigabytes } from "@/src/base/quantities.ts";
import {
  type DiskUse,
  FULL_DISK,
  LOW_DISK,
  type UsedDisk,
  type UseKind,
} from "@/src/model/nodes/disk_use.ts";
import type { Disk, DiskReport } from "@/src/model/nodes/node_health.ts";
import { type Check, fine } from "@/src/model/problem.ts";
import { trouble, warning } from "./kinds.ts";

/** No advice may remove a volume, or an image that a person has tagged. */
const USES: Readonly<Record<UseKind, { readonly title: string; readonly way: string }>> = {
  logs: {
    title: "logs",
    way: "replace that container (for a service: fleet service update --force), " +
      "then remove it with docker rm",
  },
  images: {
    title: "images",
    way: "remove those that you do not need (docker image ls, docker image rm); " +
      "fleet policy show says when fleet removes its own",
  },
  "build-cache": { title: "build cache", way: "docker builder prune --all" },
  containers: {
    title: "files in containers",
    way: "delete files in that container, or give it a volume on another disk",
  },
  volumes: {
    title: "volumes",
    way: "delete data in the app, or move a volume to another node with fleet volume move",
  },
  stacks: { title: "folders of stacks", way: "delete data in the app, or enlarge the disk" },
  aside: { title: "set-aside data", way: "fleet volume prune" },
  copies: {
    title: "copies of volumes",
    way: "enlarge the disk, or keep fewer copies with fleet volume update --copies",
  },
  "cluster-images": { title: "the cluster's images", way: "fleet image prune --all" },
  other: {
    title: "other files",
    way: "look for them with du -xh -d 2 in the disk's top folder, or enlarge the disk",
  },
};

/** A use is named from this fraction of the used space on, and gets advice from the second fraction on. */
const [NAMED, ADVISED] = [0.01, 0.1];

const disksOf = ({ Disks, Engine }: DiskReport): Disk[] =>
  [...Disks, Engine.Disk ?? [], Engine.ImageDisk ?? []].flat().filter(({ total }) => total > 0);

export const isFilling = (report: DiskReport): boolean =>
  disksOf(report).some(({ free, total }) => free / total < LOW_DISK);

/** `used` is empty if the node has not measured its disks. */
export function diskChecks(
  name: string,
  report: DiskReport,
  used: readonly UsedDisk[],
): Check[] {
  return disksOf(report).flatMap(({ path, free, total }) => {
    const text = `${path}: ${Math.round((free / total) * 100)}% free (${gigabytes(free)})`;
    if (free / total >= LOW_DISK) return fine(name, text);
    const measured = used.find(({ Paths }) => Paths.includes(path));
    // Folders on one disk get one finding.
    if (measured && measured.Paths[0] !== path) return [];
    const { what, ways } = explain(measured?.Uses ?? []);
    const fix = ways.join("; ") ||
      `see what fills it with docker system df on ${name}, or enlarge the disk`;
    return free / total < FULL_DISK
      ? trouble(
        "disk-full",
        name,
        text + what,
        `free some space now, or changes will be refused; ${fix}`,
      )
      : warning("disk-low", name, text + what, fix);
  });
}

function explain(all: readonly DiskUse[]): { what: string; ways: string[] } {
  // The report is not decoded, so it can have unknown kinds.
  const uses = all.filter(({ Kind }) => Object.hasOwn(USES, Kind))
    .sort((a, b) => (b.Bytes ?? 0) - (a.Bytes ?? 0));
  const total = uses.reduce((sum, { Bytes = 0 }) => sum + Bytes, 0);
  const from = (fraction: number) => uses.filter(({ Bytes = 0 }) => Bytes > fraction * total);
  const named = from(NAMED).map(({ Kind, Bytes = 0, Largest }) => {
    const isOfPerson = ["logs", "containers", "volumes", "stacks"].includes(Kind);
    const size = Bytes < 1e9 ? `${Math.round(Bytes / 1e6)} MB` : gigabytes(Bytes);
    return `${USES[Kind].title} ${size}${Largest && isOfPerson ? ` (most: ${Largest})` : ""}`;
  });
  const unknown = uses.filter(({ Bytes }) => Bytes === undefined)
    .map(({ Kind }) => USES[Kind].title);
  return {
    what: (named.length > 0 ? `; it holds ${named.join(", ")}` : "") +
      (unknown.length > 0 ? `; not measured, and among other files: ${unknown.join(", ")}` : ""),
    ways: from(ADVISED).map(({ Kind }) => `${USES[Kind].title}: ${USES[Kind].way}`),
  };
}
