/** Declares the feature `clones` to the kernel. It builds on `backups`, `stacks` and `volumes`. */
import { backups } from "@/src/features/backups/feature.ts";
import type { Feature } from "@/src/features/feature.ts";
import type { Host } from "@/src/features/node_part.ts";
import { volumes } from "@/src/features/volumes/feature.ts";
import { cloneRoutes } from "./clone.routes.ts";
import { refuseUnfinishedClone } from "./making/core/clone_job.ts";
import { cloneJob } from "./making/leader/clone_steps.ts";
import { methods } from "./methods.core.ts";
import { cloneCalls, type OwnClones } from "./node_calls.wiring.ts";
import { endProofJob, proofClones } from "./proofs/core/proof_job.ts";
import { proofProblems } from "./proofs/core/proof_problems.ts";
import { proofJob } from "./proofs/leader/proof_steps.ts";
import { scheduleProofs } from "./proofs/leader/schedule_proofs.ts";
import { proofRoutes } from "./proofs/proof.routes.ts";
import { proofCalls } from "./proofs/proof_calls.wiring.ts";
import { Leftover } from "./records/model/leftover.ts";
import { deleteLeftovers } from "./removal/delete_leftovers.leader.ts";
import { endCloneJob, forgetRemovals } from "./removal/remove_clone.core.ts";

export const clones: Feature<OwnClones & Pick<Host, "engine" | "tasks">> = {
  name: "clones",
  tables: { leftover: Leftover },
  methods,
  audited: { clone: "name", proof: "name" },
  sight: { leftover: { show: (leftover, { owns }) => owns(leftover.ID) ? leftover : undefined } },
  routes: [...cloneRoutes, ...proofRoutes],
  problems: proofProblems,
  // A proof reports the failure of its clone as its own result.
  silentStacks: proofClones,
  afterRestore: forgetRemovals,
  settle: refuseUnfinishedClone,
  // The job shares the table and the runner of backups, so no keep rule removes what it reads.
  dataJobKinds: { clone: cloneJob, proof: proofJob },
  dataJobEnds: { clone: endCloneJob, proof: endProofJob },
  open: ({ engine, tasks }, ownOf) => ({
    engine,
    tasks,
    volumes: ownOf(volumes).volumes,
    guard: ownOf(volumes).guard,
    moments: ownOf(backups).moments,
  }),
  nodeCalls: (own) => ({ ...cloneCalls(own), ...proofCalls(own, own.volumes.data) }),
  readerJobs: {
    readSqlite: async (path) => (await import("./proofs/adapters/read_sqlite.ts")).readSqlite(path),
  },
  lead(leader) {
    deleteLeftovers(leader, leader.group.signal);
    leader.group.go("proofs", (signal) => scheduleProofs(leader, signal));
  },
};
