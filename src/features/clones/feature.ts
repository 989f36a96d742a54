/** Declares the feature `clones` to the kernel. It builds on `backups`, `stacks` and `volumes`. */
import { backups } from "@/src/features/backups/feature.ts";
import type { Feature } from "@/src/features/feature.ts";
import { volumes } from "@/src/features/volumes/feature.ts";
import { cloneRoutes } from "./clone.routes.ts";
import { refuseUnfinishedClone } from "./making/core/clone_job.ts";
import { cloneJob } from "./making/leader/clone_steps.ts";
import { methods } from "./methods.core.ts";
import { cloneCalls, type OwnClones } from "./node_calls.wiring.ts";
import { Leftover } from "./records/model/leftover.ts";
import { deleteLeftovers } from "./removal/delete_leftovers.leader.ts";
import { dropUnfinishedClones, endCloneJob } from "./removal/remove_clone.core.ts";

export const clones: Feature<OwnClones> = {
  name: "clones",
  tables: { leftover: Leftover },
  methods,
  audited: { clone: "name" },
  sight: { leftover: { show: (leftover, { owns }) => owns(leftover.ID) ? leftover : undefined } },
  routes: cloneRoutes,
  afterRestore: dropUnfinishedClones,
  settle: refuseUnfinishedClone,
  // The job shares the table and the runner of backups, so no keep rule removes what it reads.
  dataJobKinds: { clone: cloneJob },
  dataJobEnds: { clone: endCloneJob },
  open: (_host, ownOf) => ({
    volumes: ownOf(volumes).volumes,
    guard: ownOf(volumes).guard,
    moments: ownOf(backups).moments,
  }),
  nodeCalls: cloneCalls,
  lead: (leader) => deleteLeftovers(leader, leader.group.signal),
};
