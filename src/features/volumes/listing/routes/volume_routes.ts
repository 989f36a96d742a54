/**
 * The routes under /fleet/volumes, which list and show the volumes of all nodes. Each route first
 * translates the given name into the name by which tasks know the data.
 */
import { companions } from "@/src/core/data/failover/companions.ts";
import { copiedSetOf, sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import { failoverNote, mayStillRun } from "@/src/core/data/failover/lease_notes.ts";
import { hasCurrentLease } from "@/src/core/data/failover/lease_terms.ts";
import { listVolumes } from "../volume_list.core.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { dataNameOf, foundVolume } from "../../inventory/handlers/data_name.ts";
import { ensureReported } from "../../inventory/handlers/refresh_records.ts";
import { asVolumeJob } from "@/src/core/data/jobs/reservation.ts";
import { read } from "@/src/api/routes/read.ts";
import { publicRoute, type Route } from "@/src/api/routes/route.ts";
import { servicesWith } from "../../inventory/core/volume_users.ts";
import { publicVolume } from "../public_volume.model.ts";
import { diskUseRoute } from "./disk_use_route.ts";
import { listRoute } from "./measured_volumes.ts";
import { backupLookups } from "../../inventory/core/backup_lookups.ts";
import { moveOf } from "../../moves/move_job.model.ts";

export const volumeRoutes: readonly Route[] = [
  listRoute,
  diskUseRoute,
  /**
   * Returns the volume from the managers' store. The nodes are queried only if the store does not
   * know the volume. This keeps the route cheap, because clients poll it during a move.
   */
  publicRoute("GET /fleet/volumes/:name", "Show a volume", {
    right: "see",
    sight: "view",
    dashboard: "operator",
    project: publicVolume,
    async serve(c, { backend, own, person }) {
      // `own` is the unrestricted backend. Recording the nodes' answers is no change by the person.
      const name = await dataNameOf(own, c.req.param("name"), c.req.raw.signal);
      if (!person?.hideOthers) await ensureReported(own, name, c.req.raw.signal);
      return await read(c, backend, (view, nowMs) => volumeDetails(view, name, nowMs));
    },
  }),
];

/** The volume's record, with its rows in the list of volumes, its services and its failovers. */
function volumeDetails(view: View, name: string, nowMs: number) {
  const volume = foundVolume(view, name);
  const { Reserved, ...record } = volume;
  const job = Reserved && asVolumeJob(Reserved);
  const Move = moveOf(view, name);
  return {
    ...record,
    // Clients know a reservation of the volume only in the form of a job or a move.
    ...(job && { Job: { ...job, ...backupLookups(view)?.progressOf(view, job.ID) } }),
    ...(Move && { Move }),
    Name: name,
    Data: listVolumes(view, nowMs).filter((row) => row.Name === name),
    Backups: backupLookups(view)?.summaryOf(view, volume),
    Services: servicesWith(view, name),
    With: companionsOf(view, volume),
    ...failoverNotes(view, volume, nowMs),
  };
}

/** The other volumes and folders that are moved and copied together with this one. */
function companionsOf(view: View, volume: Volume): string[] {
  const names = sourcesOf(volume).flatMap((id) => companions(view, volume.ID, id));
  return [...new Set(names)].filter((name) => name !== volume.ID).sort();
}

/**
 * What people must know about a failover to a standby copy. `LeasedOn` names the nodes that have a
 * lease, so they stop their tasks by themselves if they are cut off. `MayStillRun` warns of nodes
 * that are down, but may still write.
 */
function failoverNotes(view: View, volume: Volume, nowMs: number) {
  const sets = sourcesOf(volume).flatMap((id) => copiedSetOf(view, volume.ID, id) ?? []);
  const TakeOverNotes = sets.flatMap((set) => failoverNote(view, set, nowMs) ?? []);
  const MayStillRun = sets.flatMap((set) => mayStillRun(view, set, nowMs) ?? []);
  const LeasedOn = sets.filter((set) => hasCurrentLease(view, set, nowMs))
    .map(({ from }) => nameOfNode(view, from));
  return {
    ...(LeasedOn.length > 0 ? { LeasedOn } : {}),
    ...(TakeOverNotes.length > 0 ? { TakeOverNotes } : {}),
    ...(MayStillRun.length > 0 ? { MayStillRun } : {}),
  };
}
