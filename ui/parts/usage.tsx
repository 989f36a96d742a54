import { amountText, type Stats, usedBy } from "@/src/features/history/model/stats.ts";
import {
  DISK_KINDS,
  type DiskKind,
  type DiskSizes,
  type DiskUseAnswer,
  sizesOfServices,
} from "@/src/features/volumes/listing/disk_use.model.ts";
import { useState } from "preact/hooks";
import { getJson } from "../api.ts";
import { ago, bytes, cpus } from "../format.ts";
import { useLoaded, useStore } from "../hooks.ts";
import { Facts, Warnings, WhenLoaded } from "./basics.tsx";

const STATS_EVERY_MS = 10_000;
/** The nodes read all folders to measure them. */
const SIZES_EVERY_MS = 30 * 60_000;
const MEASURE_MS = 30_000;

export const USAGE_HEAD = ["CPU", "Memory", "Disk"] as const;
export type Usage = Readonly<Record<typeof USAGE_HEAD[number], string>>;

export function useStats() {
  const load = (signal: AbortSignal) => getJson<Stats>("/api/fleet/stats?quick=1", signal);
  return useLoaded("", load, STATS_EVERY_MS);
}

interface Measurement {
  /** The ids of the services at that time. A newer service would seem to take no room. */
  readonly services: string;
  readonly atMs: number;
  readonly answer: Promise<DiskUseAnswer>;
}

/** It outlasts a change of page, so that a walk through the pages measures only once. */
let last: Measurement | undefined;

async function loadSizes(services: string) {
  if (last?.services !== services || Date.now() - last.atMs > SIZES_EVERY_MS / 6) {
    const answer = getJson<DiskUseAnswer>("/api/fleet/disk-use", AbortSignal.timeout(MEASURE_MS));
    last = { services, atMs: Date.now(), answer };
    answer.catch(() => last = undefined);
  }
  const { atMs, answer } = last;
  return { ...await answer, atMs };
}

/** A new `round` loads the sizes again. */
function useSizes(round = 0) {
  const services = useStore().list("service").map(({ id }) => id).join();
  const key = `${round} ${services}`;
  const loaded = useLoaded(
    key,
    async () => ({ ...await loadSizes(services), key }),
    SIZES_EVERY_MS,
  );
  return loaded.kind === "there" && loaded.value.key !== key
    ? { kind: "loading" } as const
    : loaded;
}

/** Returns a function that says what some services use together. */
export function useUsage(): (services: readonly { id: string; name: string }[]) => Usage {
  const stats = useStats();
  const data = useSizes();
  const byId = new Map(stats.kind === "there" ? stats.value.Services.map((s) => [s.ID, s]) : []);
  const unknown = ({ kind }: { kind: string }) => kind === "failed" ? "?" : "…";
  return (services) => {
    const own = services.flatMap(({ id }) => byId.get(id) ?? []);
    const isKnown = own.length === services.length;
    const held = data.kind === "there" &&
      sizesOfServices(data.value.Parts, services.map(({ name }) => name));
    return {
      CPU: isKnown ? amountText(usedBy(own, "Cpu"), cpus) : unknown(stats),
      Memory: isKnown ? amountText(usedBy(own, "Memory"), bytes) : unknown(stats),
      Disk: held ? amountText(held.sum, bytes) : unknown(data),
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

/** What fills the disks, for the services or the machine that `pick` chooses. */
export function DiskUse({ pick }: { pick: (answer: DiskUseAnswer) => DiskSizes | undefined }) {
  const [round, setRound] = useState(0);
  const loaded = useSizes(round);
  const measureAgain = () => {
    last = undefined;
    setRound(round + 1);
  };
  const rowsOf = (picked: DiskSizes | undefined) =>
    Object.fromEntries(
      Object.entries({ ...DISK_KINDS, sum: "Sum" }).map((
        [kind, title],
      ) => [title, picked ? amountText(picked[kind as DiskKind], bytes) : "?"]),
    );
  return (
    <section class="card" data-disk-use>
      <h2>Disk use</h2>
      <WhenLoaded of={loaded} rows={6}>
        {(answer) => (
          <>
            <Facts rows={rowsOf(pick(answer))} />
            <Warnings of={answer.Problems} />
          </>
        )}
      </WhenLoaded>
      {loaded.kind === "there" && (
        <p>
          <button type="button" onClick={measureAgain}>Measure again</button>{" "}
          <span class="soft">Measured {ago(loaded.value.atMs)} ago</span>
        </p>
      )}
    </section>
  );
}
