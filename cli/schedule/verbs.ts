import type { Entries } from "../verb.ts";

export const SCHEDULE_NOTES =
  `To run a job on a schedule, give it these lines in the compose file, and run
fleet up. Without the zone, the times are in UTC.

  services:
    clean:
      deploy:
        mode: replicated-job
        labels:
          fleet.schedule: "0 3 * * *"
          fleet.schedule.zone: Europe/Berlin

Without a file: fleet service create --mode replicated-job --schedule CRON
To run it now: fleet service update --force NAME

Backups and updates have their own schedules:
           to set it                            to see it
  backups  fleet stack backup --schedule        fleet stack backups APP
  updates  fleet stack update --schedule        fleet stack update --status APP`;

export const SCHEDULE: Entries = {
  ls: {
    summary: "List scheduled services with their last and next runs",
    load: () => import("./ls.ts"),
  },
};
