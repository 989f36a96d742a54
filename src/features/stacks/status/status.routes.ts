import { readAnswer } from "@/src/api/routes/read.ts";
import { publicRoute, type Route } from "@/src/api/routes/route.ts";
import { clusterStatus } from "./core/cluster_status.ts";
import { publicStatus } from "./public_status.model.ts";
import { withoutHiddenNames } from "@/src/api/sight/narrowed_view.ts";
import { withoutHiddenStep } from "@/src/api/sight/own_problems.ts";
import { type Person, seesStack } from "@/src/model/access/person.ts";
import type { View } from "@/src/model/view.ts";

type Status = ReturnType<typeof clusterStatus>;

/** An app's outlook needs the whole store, because other apps take room on the machines. */
function ownStatus(view: View, person: Person | undefined, status: Status): Status {
  if (!person?.hideOthers) return status;
  const apps = status.Apps.filter(({ Kind, Name }) => Kind === "stack" && seesStack(person, Name))
    .map(({ OutsideContainers: _, ...app }) => app);
  return {
    ...status,
    Apps: withoutHiddenNames(apps, { view, person }).map(withoutHiddenStep),
    TakenDown: status.TakenDown.filter((stack) => seesStack(person, stack)),
    JustTakenDown: (status.JustTakenDown ?? []).filter((stack) => seesStack(person, stack)),
    TakenDownBackups: (status.TakenDownBackups ?? []).filter(({ Name }) => seesStack(person, Name)),
  };
}

export const statusRoutes: readonly Route[] = [
  publicRoute("GET /fleet/status", "Show each app, and what happens to it if its machine dies", {
    right: "see",
    sight: "route",
    dashboard: "read-only",
    project: publicStatus,
    async serve(c, { backend, person }) {
      const { signal } = c.req.raw;
      const managers = await backend.managersHeard(signal);
      const { value, stale } = await backend.read(
        (view, nowMs) => ownStatus(view, person, clusterStatus(view, nowMs, managers)),
        signal,
      );
      return readAnswer(c, { ...value, HasLeader: !stale }, stale);
    },
  }),
];
