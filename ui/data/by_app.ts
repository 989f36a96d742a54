/** Sorts the cluster's data by app, and kept trees by the operation that has left it. */
import type {
  BackupSchedule,
  StackDataStatus,
} from "@/src/features/backups/records/model/stack_backup.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { App } from "../apps.ts";
import type { KeptTree } from "@/src/features/volumes/kept/kept_tree.model.ts";

export interface ClusterData {
  readonly Volumes: readonly ListedVolume[];
  readonly Kept: readonly KeptTree[];
  readonly statuses: readonly StackDataStatus[];
  readonly schedules: readonly BackupSchedule[];
}

export interface KeptSet {
  /** Empty for unfinished transfers. */
  readonly time: string;
  readonly parts: readonly KeptTree[];
}

export interface DataGroup {
  readonly used: readonly ListedVolume[];
  /** For an app: data of the same names on other machines. */
  readonly unused: readonly ListedVolume[];
  /** Newest first. */
  readonly kept: readonly KeptSet[];
}

export interface AppData extends DataGroup {
  readonly app: App;
  /** A service outside all stacks has none. */
  readonly status: StackDataStatus | undefined;
  /** The app's schedule, or else those of its volumes. */
  readonly schedules: readonly BackupSchedule[];
  /** Whether the app has services, and data that no schedule covers. */
  readonly lacksSchedule: boolean;
}

/** Data belongs to the apps whose backups cover it, or else to those that mount it. */
export function dataByApp(
  apps: readonly App[],
  { Volumes, Kept, statuses, schedules }: ClusterData,
): { ofApps: AppData[]; rest: DataGroup } {
  const group = (has: (name: string) => boolean): DataGroup => ({
    used: [],
    unused: Volumes.filter(({ Name, KeptID }) => has(Name) && KeptID === undefined),
    kept: keptSets(Kept.filter(({ Name }) => has(Name))),
  });
  const covered = namesOf(statuses.flatMap(({ Data }) => Data));
  const shown = new Set<string>();
  const ofApps = apps.flatMap((app): AppData[] => {
    const status = statuses.find(({ Name }) => app.path === `stack/${Name}`);
    const places = [...status?.Data ?? [], ...app.volumes.filter(({ Name }) => !covered.has(Name))];
    if (places.length === 0 && !status?.GoodBackup && !status?.Uncovered?.length) return [];
    const names = namesOf(places);
    for (const name of names) shown.add(name);
    const own = group((name) => names.has(name));
    const { used = [], unused = [] } = Object.groupBy(
      own.unused,
      ({ Name, Node }) =>
        places.some((one) => one.Name === Name && one.Node === Node) ? "used" : "unused",
    );
    const whole = schedules.find(({ Of, Name }) => Of === "stack" && Name === status?.Name);
    const single = schedules.filter(({ Of, Name }) => Of === "volume" && names.has(Name));
    const lacksSchedule = app.services.length > 0 && !whole && !status?.IsClone &&
      used.some(({ Name, LeftOut }) => !LeftOut && !single.some((one) => one.Name === Name));
    return [{
      ...own,
      app,
      status,
      used,
      unused,
      schedules: whole ? [whole] : single,
      lacksSchedule,
    }];
  });
  return { ofApps, rest: group((name) => !shown.has(name)) };
}

const namesOf = (all: readonly { readonly Name: string }[]): Set<string> =>
  new Set(all.map(({ Name }) => Name));

/** All ids of an operation have its time. A node adds a millisecond if that id is taken. */
function keptSets(all: readonly KeptTree[]): KeptSet[] {
  const secondOf = ({ ID }: KeptTree): string =>
    ID.endsWith("@unfinished") ? "" : ID.slice(ID.lastIndexOf("@") + 1).replace(/\.\d+/, "");
  return [...Map.groupBy(all, secondOf)].map(([time, parts]) => ({ time, parts }))
    .sort((a, b) => a.time < b.time ? 1 : -1);
}

/** The most apps that the sentence on schedules names. */
const MAX_NAMED = 5;

export function schedulesText(all: readonly AppData[]): string {
  const lacking = all.filter(({ lacksSchedule }) => lacksSchedule).map(({ app }) => app.name);
  const hasAny = all.some(({ schedules }) => schedules.length > 0);
  if (lacking.length === 0) return hasAny ? "Every app with data has a schedule." : "";
  if (!hasAny) return "No app has a schedule yet: choose Schedule beside an app.";
  const names = lacking.length > MAX_NAMED ? `${lacking.length} apps` : lacking.join(", ");
  return `A schedule is missing for ${names}.`;
}
