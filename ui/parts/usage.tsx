import { amountText, type Stats, usedBy } from "@/src/features/history/model/stats.ts";
import {
  dataOf,
  type ListedVolume,
  sizeOfData,
} from "@/src/features/volumes/inventory/volume_list.model.ts";
import { getJson } from "../api.ts";
import { bytes, cpus } from "../format.ts";
import { useLoaded } from "../hooks.ts";

const STATS_EVERY_MS = 10_000;
/** The nodes read all folders to measure them. */
const SIZES_EVERY_MS = 30 * 60_000;

export const USAGE_HEAD = ["CPU", "Memory", "Disk"] as const;
export type Usage = Readonly<Record<typeof USAGE_HEAD[number], string>>;

export function useStats() {
  const load = (signal: AbortSignal) => getJson<Stats>("/api/fleet/stats?quick=1", signal);
  return useLoaded("", load, STATS_EVERY_MS);
}

/** The sizes outlast a change of page, so that a walk through the pages measures only once. */
let sizes: { readonly atMs: number; readonly volumes: readonly ListedVolume[] } | undefined;

async function loadSizes(signal: AbortSignal): Promise<readonly ListedVolume[]> {
  if (sizes && Date.now() - sizes.atMs < SIZES_EVERY_MS / 6) return sizes.volumes;
  const { Volumes } = await getJson<{ Volumes: ListedVolume[] }>("/api/fleet/volumes", signal);
  sizes = { atMs: Date.now(), volumes: Volumes };
  return Volumes;
}

/** Returns a function that says what some services use together. */
export function useUsage(): (services: readonly { id: string; name: string }[]) => Usage {
  const stats = useStats();
  const data = useLoaded("", loadSizes, SIZES_EVERY_MS);
  const byId = new Map(stats.kind === "there" ? stats.value.Services.map((s) => [s.ID, s]) : []);
  const unknown = ({ kind }: { kind: string }) => kind === "failed" ? "?" : "…";
  return (services) => {
    const own = services.flatMap(({ id }) => byId.get(id) ?? []);
    const isKnown = own.length === services.length;
    const held = data.kind === "there" &&
      dataOf(data.value, services.map(({ name }) => ({ Name: name })));
    return {
      CPU: isKnown ? amountText(usedBy(own, "Cpu"), cpus) : unknown(stats),
      Memory: isKnown ? amountText(usedBy(own, "Memory"), bytes) : unknown(stats),
      Disk: !held ? unknown(data) : held.length === 0 ? "–" : amountText(sizeOfData(held), bytes),
    };
  };
}

export const usageCells = (usage: Usage) =>
  USAGE_HEAD.map((name) => (
    <td
      key={name}
      class="number"
      title={/([?+]|unknown)$/.test(usage[name])
        ? "A machine has not reported its usage"
        : undefined}
    >
      {usage[name]}
    </td>
  ));
