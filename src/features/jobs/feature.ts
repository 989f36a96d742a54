import type { Feature } from "@/src/features/feature.ts";
import { showJob, stalledJobs } from "./listing.core.ts";
import { methods } from "./methods.core.ts";
import { recordStalls } from "./record_stalls.leader.ts";
import { Stall } from "./stall.model.ts";
import { jobRoutes } from "./jobs.routes.ts";

export const jobs: Feature = {
  name: "jobs",
  tables: { stall: Stall },
  methods,
  // Routes show a stall only together with its job.
  sight: { stall: { show: (stall) => stall }, job: { show: showJob } },
  liveTables: ["job"],
  problems: stalledJobs,
  routes: jobRoutes,
  lead: (leader) => leader.group.go("stalled jobs", (signal) => recordStalls(leader, signal)),
};
