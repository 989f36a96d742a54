import type { Feature } from "@/src/features/feature.ts";
import { runWholeKinds } from "@/src/roles/manager/whole_kinds.ts";
import { showJob, stalledJobs } from "./listing.core.ts";
import { methods } from "./methods.core.ts";
import { recordStalls } from "./record_stalls.leader.ts";
import { UnconvertedStall } from "./stall.model.ts";
import { jobRoutes } from "./jobs.routes.ts";

export const jobs: Feature = {
  name: "jobs",
  tables: { stall: UnconvertedStall },
  migrations: [{ to: 8, table: "stall", convert: (tx, { ID }) => tx.remove("stall", ID) }],
  methods,
  sight: { job: { show: showJob } },
  liveTables: ["job"],
  problems: stalledJobs,
  routes: jobRoutes,
  lead(leader) {
    runWholeKinds(leader);
    leader.group.go("stalled jobs", (signal) => recordStalls(leader, signal));
  },
};
