import type { ReceivedData } from "./received_data.ts";
import { snapshotSource } from "./replace/snapshot_source.ts";
import type { Restic } from "./restic.ts";

/** See {@link ReceivedData.fill}. */
export async function fetchSnapshot(
  restic: Restic,
  received: ReceivedData,
  { name, snapshot }: { readonly name: string; readonly snapshot: string },
  signal: AbortSignal,
): Promise<number> {
  return await received.fill(
    name,
    await snapshotSource(restic, new Map([[name, snapshot]]), signal),
    signal,
  );
}
