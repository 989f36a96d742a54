import type { Feature } from "@/src/features/feature.ts";
import { keepSchedule } from "./core/schedule.ts";
import { judgeRestart } from "./core/scheduled_restart.ts";
import { endOldRuns } from "./core/restored_runs.ts";
import { leadScaling } from "./load_scaler.leader.ts";
import { problems } from "./core/problems.ts";

export const schedules: Feature = {
  name: "schedules",
  problems,
  tables: {},
  beforeTasks: keepSchedule,
  afterTasks: judgeRestart,
  afterRestore: endOldRuns,
  lead: leadScaling,
};
