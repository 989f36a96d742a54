import type { Feature } from "../features/feature.ts";
import { accounts } from "@/src/features/accounts/feature.ts";
import { backups } from "@/src/features/backups/feature.ts";
import { checkups } from "@/src/features/checkups/feature.ts";
import { clones } from "@/src/features/clones/feature.ts";
import { domains } from "@/src/features/domains/feature.ts";
import { encryption } from "@/src/features/encryption/feature.ts";
import { floating } from "@/src/features/floating/feature.ts";
import { history } from "@/src/features/history/feature.ts";
import { images } from "@/src/features/images/feature.ts";
import { jobs } from "@/src/features/jobs/feature.ts";
import { notifications } from "@/src/features/notifications/feature.ts";
import { repos } from "@/src/features/repos/feature.ts";
import { schedules } from "@/src/features/schedules/feature.ts";
import { stacks } from "@/src/features/stacks/feature.ts";
import { updates } from "@/src/features/updates/feature.ts";
import { volumes } from "@/src/features/volumes/feature.ts";

/** The features of this release. They start in this order. */
export const FEATURES: readonly Feature[] = [
  images,
  volumes,
  backups,
  stacks,
  clones,
  repos,
  domains,
  encryption,
  accounts,
  floating,
  schedules,
  updates,
  jobs,
  checkups,
  notifications,
  history,
];
