/** The facts of `fleet status` that only the managers can work out, for an app's card and page. */
import { outsideText } from "@/src/model/networks/outside_words.ts";
import type { ComponentChildren } from "preact";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import {
  awayText,
  crowdedText,
  outlookWords,
  readyStandbyText,
  standbyWords,
  stretchWords,
  tellingOutlooks,
} from "@/src/features/stacks/status/words.model.ts";
import { getJson } from "../api.ts";
import { useLoaded } from "../hooks.ts";
import { Dot } from "./basics.tsx";

const EVERY_MS = 5_000;

/** By `stack/NAME` or `service/NAME`. It is empty until the first answer, and after a failure. */
export function useStatuses(): ReadonlyMap<string, AppStatus> {
  const load = (signal: AbortSignal) => getJson<ClusterStatus>("/api/fleet/status", signal);
  const loaded = useLoaded("status", load, EVERY_MS);
  const apps = loaded.kind === "there" ? loaded.value.Apps : [];
  return new Map(apps.map((app) => [`${app.Kind}/${app.Name}`, app]));
}

/** Keeps a line break out of `30 s`. */
const withWholeTimes = (text: string): string => text.replace(/(\d) (s|min|h)\b/g, "$1\u00a0$2");

/** Rows for `Facts`: why it is away, what happens if its `machines` die, and what else it risks. */
export function survivalFacts(
  app: AppStatus | undefined,
  machines: "worst" | "all",
): Record<string, ComponentChildren> {
  if (!app) return {};
  const rows: Record<string, ComponentChildren> = {};
  const away = awayText(app);
  if (away) rows["Home"] = <Dot tone="busy" label={away} />;
  for (
    const outlook of machines === "worst" ? tellingOutlooks(app).slice(0, 1) : app.IfMachineDies
  ) {
    const { tone, text } = outlookWords(app, outlook, Date.now());
    rows[`If ${outlook.Machine} dies`] = <Dot tone={tone} label={withWholeTimes(text)} />;
  }
  const stretch = stretchWords(app);
  if (stretch) rows["Copies"] = <Dot tone={stretch.tone} label={withWholeTimes(stretch.text)} />;
  // The app's page has a card for its standby.
  const ready = readyStandbyText(app);
  const standby = machines === "worst" &&
    (ready ? { tone: "ok", text: ready } as const : standbyWords(app));
  if (standby) rows["Standby"] = <Dot tone={standby.tone} label={standby.text} />;
  if (app.Crowded.length > 0) {
    rows["Replicas"] = <Dot tone="busy" label={app.Crowded.map(crowdedText).join("; ")} />;
  }
  if (app.OutsideContainers) {
    const texts = app.OutsideContainers.map((containers) => outsideText(app.Name, containers));
    rows["Names"] = <Dot tone="busy" label={texts.join("; ")} />;
  }
  return rows;
}
