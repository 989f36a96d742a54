/**
 * The risks of the status that belong in the list of problems. They are notices, because nothing
 * has failed, so nobody is alerted. Dashboards ask for that list every 2 s, so this file uses only
 * the cheap parts of the status.
 */
import { namesText } from "@/src/model/app_words.ts";
import type { Problem } from "@/src/model/problem.ts";
import { standbyOf } from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import type { CrowdedService } from "../app_status.model.ts";
import { backupCommand, crowdedText } from "../words.model.ts";
import { type App, listApps } from "./apps.ts";
import { crowdingIn } from "./crowding.ts";
import { hasUnprotectedData } from "./protection.ts";

export function riskProblems(view: View, nowMs: number): Problem[] {
  const apps = listApps(view);
  const unprotected = apps.filter((app) => hasUnprotectedData(view, app));
  const crowded = apps.flatMap(crowdingIn(view, nowMs)).filter(({ CanSpread }) => CanSpread);
  return [
    ...unprotected.length > 0 ? [unprotectedData(view, unprotected)] : [],
    ...crowded.map(crowdedReplicas),
  ];
}

/** One problem for all these apps, so that it does not bury the others. */
function unprotectedData(view: View, apps: readonly App[]): Problem {
  const { kind, name } = apps[0]!;
  const canGetStandby = view.count("node") > 1 && kind === "stack" && !standbyOf(view, name);
  const orStandby = canGetStandby ? `, or fleet stack standby ${name}` : "";
  const names = namesText(apps.map((app) => app.name));
  return {
    Kind: "data-unprotected",
    Severity: "notice",
    Subject: "cluster",
    Sentence: `data of ${names} has neither a copy nor a backup, so it is lost with its disk`,
    WayOut: `${backupCommand(kind, name)}${orStandby}; fleet status shows each app`,
  };
}

const crowdedReplicas = (crowded: CrowdedService): Problem => ({
  Kind: "replicas-crowded",
  Severity: "notice",
  Subject: crowded.Service,
  Sentence: crowdedText(crowded),
  WayOut: `fleet service rebalance ${crowded.Service}`,
});
