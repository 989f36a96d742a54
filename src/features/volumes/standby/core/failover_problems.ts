/** Tells people about a failover that has worked: once for each app, however much data it has. */
import { shellWord } from "@/src/base/shell_words.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { isLeft } from "@/src/core/data/location/places.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { dataFlaw } from "@/src/core/data/waits/data_flaws.ts";
import { homecomingText, homeStateOf } from "@/src/core/scheduler/homecoming.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";
import { timeMs } from "@/src/model/meta.ts";
import { action, type Problem } from "@/src/model/problem.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { checkStackExists } from "../../inventory/core/stack_data.ts";
import { tasksWith } from "../../inventory/core/volume_users.ts";

/** How long people are told that data has come from a copy. */
export const COPY_WARNING_MS = 24 * 60 * 60_000;

interface RecentFailover {
  readonly app: string;
  /** The volume or folder with the app's oldest copy, and the time of that copy. */
  readonly name: string;
  readonly copyAt: string;
  /** The name of the node that took over. The app may have moved on since. */
  readonly to: string | undefined;
  /** The sentence that says how much was lost. */
  readonly loss: string;
  readonly hasEveryWrite: boolean;
}

/** By the names of the apps that run on the copy of a recent failover. */
export function recentFailovers(view: View, nowMs: number): Map<string, RecentFailover> {
  const byApp = new Map<string, RecentFailover>();
  for (const volume of view.all("volume")) {
    const name = volume.ID;
    for (const { NodeID: nodeId, FromCopy } of volume.Places) {
      // A later failover has left this data behind, with the tasks that its lost node last reported.
      if (!FromCopy || FromCopy.IsSeen || isLeft(volume, nodeId)) continue;
      if (nowMs - timeMs(FromCopy.LostAt ?? FromCopy.At) > COPY_WARNING_MS) continue;
      for (const task of tasksWith(view, nodeId, name)) {
        const flaw = dataFlaw(view, task);
        const app = appOf(view, task) ?? name;
        const known = byApp.get(app);
        if (!flaw?.isCopy || (known && known.copyAt <= FromCopy.At)) continue;
        const { At: copyAt, To: to, HasEveryWrite: hasEveryWrite = false } = FromCopy;
        byApp.set(app, { app, name, copyAt, to, loss: flaw.Problem, hasEveryWrite });
      }
    }
  }
  return byApp;
}

function appOf(view: View, { ServiceID = "" }: Task): string | undefined {
  const spec = view.get("service", ServiceID)?.Spec;
  return spec?.Labels?.[STACK_LABEL] || spec?.Name;
}

/** Ends the notice of an app's failover. Its data, and the old data on the lost node, stay. */
export function dismissFailover(
  { tx }: ControlContext,
  { name }: ControlArgs<"failover.dismiss">,
): null {
  if (!tx.byName("service", name)) checkStackExists(tx, name);
  for (const volume of [...tx.all("volume")]) {
    const isOfApp = ({ NodeID }: VolumePlace) =>
      tasksWith(tx, NodeID, volume.ID).some((task) => appOf(tx, task) === name);
    const told = volume.Places.filter((place) => place.FromCopy && isOfApp(place));
    if (told.length === 0) continue;
    const Places = volume.Places.map((place) =>
      told.includes(place) ? { ...place, FromCopy: { ...place.FromCopy!, IsSeen: true } } : place
    );
    tx.update("volume", { ...volume, Places });
  }
  return null;
}

/** Once an app's home is back, the problem `app-away` takes over, because a person can act. */
export function failoverProblems(view: View, nowMs: number): Problem[] {
  return [...recentFailovers(view, nowMs).values()].flatMap((failover) => {
    const { app, name, to, loss, hasEveryWrite } = failover;
    const state = homeStateOf(view, app);
    // An app that is back after a reboot of its home leaves nothing to tell.
    if (hasEveryWrite && state.kind === "at-home") return [];
    const homecoming = state.kind === "away" ? state.homecoming : undefined;
    if (homecoming?.kind === "after-failover" && homecoming.isHomeBack) return [];
    const toNode = to === undefined ? "" : ` to ${to}`;
    const Command = `fleet status ${shellWord(app)}`;
    return {
      Kind: "volume-data",
      Severity: "warning",
      Subject: dataTitle(name),
      Title: "Started from a standby copy",
      Page: "#/volumes",
      Failover: app,
      Sentence: `${app} has failed over${toNode}: ${loss}`,
      Cause: `${app} has failed over${toNode}`,
      Plain: `the failover${toNode} has worked: ${loss}`,
      WayOut: state.kind === "away" ? homecomingText(app, state, nowMs) : Command,
      Next: { Aim: "To see where it runs and how it comes home", Command },
      Actions: [action("Dismiss…", `#/stacks/dismiss/${app}`)],
    };
  });
}
