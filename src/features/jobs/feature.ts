import type { Feature } from "@/src/features/feature.ts";
import { stalledJobs } from "./core/listing.ts";
import { methods } from "./core/methods.ts";
import { recordStalls } from "./leader/record_stalls.ts";
import { Stall } from "./model/stall.ts";
import { jobRoutes } from "./routes/jobs.ts";

export const jobs: Feature = {
  name: "jobs",
  level: 4,
  tables: { stall: Stall },
  methods,
  // Routes show a stall only together with its job.
  sight: { stall: { show: (stall) => stall } },
  problems: stalledJobs,
  routes: jobRoutes,
  lead: (leader) => leader.group.go("stalled jobs", (signal) => recordStalls(leader, signal)),
};
