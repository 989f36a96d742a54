/** Notes the owners of the data that a stack's backup leaves out, so that a restore can make it. */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { partsOf } from "@/src/features/volumes/inventory/core/cover.ts";
import { noteFailure } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";

/** Data whose node does not answer keeps the blank that an earlier backup has noted. */
export async function noteBlanks(run: JobRun, name: string): Promise<void> {
  const { store } = run;
  const { Exclude = [], Blanks = [] } = store.get("backup", name) ?? {};
  const excluded = partsOf(store, name)
    .filter(({ Name, NodeID }) => Exclude.includes(Name) && isReady(store, NodeID));
  if (excluded.length === 0) return;
  const byName = new Map<string, Blank>(Blanks.map((blank) => [blank.Name, blank]));
  for (const [nodeId, parts] of Map.groupBy(excluded, ({ NodeID }) => NodeID)) {
    const request = { names: parts.map(({ Name }) => Name) };
    try {
      const read = await callNode(run, nodeId, BACKUP_CALLS["backup-blanks"], request, run);
      for (const blank of read) byName.set(blank.Name, blank);
    } catch (error) {
      run.signal.throwIfAborted();
      noteFailure(run.work.options, "a node did not name the owners of excluded data", error);
    }
  }
  const blanks = [...byName.values()].filter(({ Name }) => Exclude.includes(Name));
  await run.perform("stack.blanks", { name, blanks });
}
