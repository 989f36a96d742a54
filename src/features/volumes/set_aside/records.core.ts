/**
 * Stores in a volume's record which nodes have set-aside data of it, so that advice can name that
 * data.
 */
import { saveVolume } from "@/src/core/control/volume_places.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { AsideData } from "@/src/model/data/volume.ts";

/** The most entries in a volume's `Aside`. */
const MAX_ASIDE = 16;

/** The entries that a record keeps, newest first. */
export function keptAside(entries: readonly AsideData[]): AsideData[] {
  const sortKey = ({ At, Time, NodeID }: AsideData): string => `${At} ${Time} ${NodeID}`;
  return entries.toSorted((a, b) => sortKey(a) > sortKey(b) ? -1 : 1).slice(0, MAX_ASIDE);
}

/** Replaces the lists of set-aside data. All volumes change at once, so advice is never partial. */
export function recordAside({ tx }: ControlContext, { lists }: ControlArgs<"volume.aside">): null {
  for (const { name, aside } of lists) {
    const stored = tx.get("volume", name);
    if (!stored) continue;
    const { Aside: _, ...volume } = stored;
    saveVolume(tx, aside.length > 0 ? { ...volume, Aside: keptAside(aside) } : volume);
  }
  return null;
}
