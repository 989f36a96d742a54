/**
 * The routes of safe updates. `parts.own` reads and calls with fleet's own rights, so each route
 * first checks the person's rights.
 */
import { stackIn } from "@/src/api/routes/lookup.ts";
import type { Context } from "hono";
import { nodeLink } from "@/src/api/node_answer.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { bool, type Infer, list, obj, opt, str, uint } from "@/src/model/json.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { View } from "@/src/model/view.ts";
import { checkCheckpointRoom } from "@/src/features/volumes/checkpoints/check_room.calls.ts";
import { planRoom } from "@/src/features/volumes/replace/calls/plan_room.ts";
import { specsOf } from "../job/model/held_deployment.ts";
import { newImages } from "./core/new_images.ts";
import { imageSources } from "../newer_images/core/image_places.ts";
import { planUpdate } from "./core/plan.ts";
import { sharesOfPlan } from "../job/core/covered_data.ts";
import { withNetworkIds } from "../job/core/records.ts";
import { statusOf } from "./core/update_status.ts";
import { planRollback } from "../undo/core/rollback_plan.ts";
import { checkpointShares } from "../job/core/checkpoint_shares.ts";
import { changeText, type ServiceUpdates, updateText } from "../newer_images/model/outdated.ts";
import {
  type UpdateAnswer,
  updateJobOf,
  UpdateSettings,
  type UpdateStatus,
} from "../job/model/update.ts";
import { checkOwnData } from "@/src/core/access/feature.ts";
import { audienceOf } from "@/src/api/sight/values.ts";
import type { Audience } from "@/src/model/access/shown_values.ts";
import { withFileLines } from "../newer_images/image_places.handlers.ts";
import { allowedSpec, allowedWrites, checkMaySchedule, visibleStatus } from "./core/rights.ts";

const UpdateBody = obj({ Major: opt(bool), DryRun: opt(bool), TimeoutMs: opt(uint) });
const SettingsBody = obj({ ...UpdateSettings.entries, Include: opt(list(str)) });
const RollbackBody = obj({ DryRun: opt(bool), Overwrite: opt(bool) });

/** The API's guard has checked the person's rights to the stack for all routes that change it. */
export const updateRoutes: readonly Route[] = [
  route("GET /fleet/updates", "List the settings and results of the stacks' safe updates", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend, person }) =>
      read(c, backend, (view) => listStatuses(view, audienceOf(c, person))),
  }),
  route("POST /fleet/stacks/:stack/update", "Take the newer images of a stack's tags, safely", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [UpdateBody, "update"],
    serve: async (c, parts) => c.json(await updateImages(c, parts, parts.body)),
  }),
  route("POST /fleet/stacks/:stack/update/settings", "Change how a stack is updated", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [SettingsBody, "settings"],
    async serve(c, parts) {
      const { Include: include = [], ...settings } = parts.body;
      const name = stackIn(c);
      await readConfirmed(c, parts, (view) => {
        if (settings.Schedule) checkMaySchedule(view, parts.person, name);
      });
      await parts.own.call("update.set", { name, settings, include }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route(
    "POST /fleet/stacks/:stack/update/undo",
    "Bring back the version and data before an update",
    {
      right: "deploy",
      sight: "stack",
      dashboard: "operator",
      body: [RollbackBody, "rollback"],
      serve: async (c, parts) => c.json(await rollBack(c, parts, parts.body)),
    },
  ),
];

/**
 * Reads the store, and refuses if no majority of the managers confirms that it is up to date. A
 * stale store could show rights that the person has lost.
 */
async function readConfirmed<T>(
  c: Context,
  { own }: RouteParts,
  query: (view: View) => T,
): Promise<T> {
  const { value, stale } = await own.read(query, c.req.raw.signal);
  if (!stale) return value;
  throw new FleetError("unavailable", "no majority of managers answers: try again");
}

function listStatuses(view: View, audience: Audience): UpdateStatus[] {
  return [...view.all("update")].map((record) =>
    visibleStatus(view, audience, statusOf(view, record))
  );
}

/** Plans the update to the newer images, and begins it unless this is a dry run. */
async function updateImages(
  c: Context,
  parts: RouteParts,
  body: Infer<typeof UpdateBody>,
): Promise<UpdateAnswer> {
  const stack = stackIn(c);
  const { signal } = c.req.raw;
  const { order, plan, shares, listed, sources } = await readConfirmed(
    c,
    parts,
    (view) => planNewImages(view, stack, parts, body),
  );
  // `withFileLines` adds the line of the compose file at which each image is written.
  const edits = editHints(await withFileLines(listed, sources, parts.reader));
  const answer = { ...plan, Warnings: [...edits, ...plan.Warnings] };
  if (body.DryRun || !order) {
    // The nodes tell whether their disks have room for the checkpoint.
    const roomWarnings = await checkCheckpointRoom(nodeLink(parts.own), { stack, shares }, signal);
    return { ...answer, Warnings: [...answer.Warnings, ...roomWarnings] };
  }
  const { id } = await parts.own.call("update.begin", order, signal);
  return { ...answer, ID: id };
}

/**
 * Plans the update, and checks the person's rights to it. The result has:
 * - `order`: the deployment, or undefined if there is no newer image to take
 * - `plan`: what the person reads
 * - `shares`: the data that each node copies for the checkpoint
 * - `listed`: all known updates of the stack, even those that need an edit of its files
 * - `sources`: the files in which to make these edits
 */
function planNewImages(
  view: View,
  stack: string,
  { person, actor }: RouteParts,
  { Major: major = false, TimeoutMs }: Infer<typeof UpdateBody>,
) {
  const choice = { author: actor, major, nowMs: Date.now() };
  const { order, lines, listed, skipped } = newImages(view, stack, choice);
  const { Lines, Warnings, Data } = order
    ? planUpdate(view, stack, specsOf(order))
    : { Lines: [], Warnings: [], Data: [] };
  checkOwnData(view, person, stack, Data);
  const writes = allowedWrites(view, person, order?.writes ?? []);
  const plan: UpdateAnswer = {
    Lines: [...lines, ...Lines],
    Warnings: [...skipped, ...Warnings],
    Data,
    Changes: order !== undefined,
  };
  return {
    order: order && { ...order, writes, job: TimeoutMs ? { TimeoutMs } : {} },
    plan,
    shares: order ? sharesOfPlan(view, stack, specsOf(order)) : [],
    listed,
    sources: imageSources(view, listed),
  };
}

/** A line for each update that is left out, because it needs an edit of the stack's files. */
function editHints(report: readonly ServiceUpdates[]): string[] {
  return report.flatMap(({ Service, Updates }) =>
    Updates.flatMap((update) =>
      update.Change ? [`${Service}: for ${updateText(update)}, ${changeText(update.Change)}`] : []
    )
  );
}

/** Plans the return to the stack's checkpoint, and begins it unless this is a dry run. */
async function rollBack(
  c: Context,
  parts: RouteParts,
  body: Infer<typeof RollbackBody>,
): Promise<UpdateAnswer> {
  const { own, person } = parts;
  const name = stackIn(c);
  const { signal } = c.req.raw;
  const { answer, shares } = await readConfirmed(
    c,
    parts,
    (view) => planReturn(view, person, name),
  );
  if (!body.DryRun) {
    const args = { name, ...(body.Overwrite && { overwrite: true }) };
    const { id } = await own.call("update.roll-back", args, signal);
    return { ...answer, ID: id };
  }
  // A dry run asks the nodes whether their disks can keep the present data beside the restored one.
  // If not, `Overwrites` says what would be deleted. `Problems` would stop the rollback altogether.
  const { Problems, ...room } = await planRoom(nodeLink(own), shares, signal);
  if (Problems.length > 0) throw new FleetError("conflict", Problems.join("; "));
  const keepsAllData = !room.Overwrites && room.Warnings.length === 0;
  const Lines = keepsAllData
    ? [...answer.Lines, "The present data is set aside: fleet volume ls lists it."]
    : answer.Lines;
  return { ...answer, ...room, Lines, Warnings: [...answer.Warnings, ...room.Warnings] };
}

/** Checks the person's rights to a rollback. `shares` is the data that each node restores. */
function planReturn(view: View, person: Person | undefined, stack: string) {
  const { checkpoint, ...plan } = planRollback(view, stack, Date.now());
  // Both checks throw if the person lacks a right: to the old specs, or to replace the data.
  for (const spec of checkpoint.Services) allowedSpec(view, person, withNetworkIds(view, spec));
  checkOwnData(view, person, stack, plan.Data);
  const answer: UpdateAnswer = { ...plan, Changes: true };
  // Nodes know a job by its start time. A stuck rollback may have used up some of the checkpoint
  // already, so the plan asks the nodes with that job's time and not with the present time.
  const job = updateJobOf(view, stack);
  const at = job?.StartedAt ?? job?.ClosedAt ?? timeText(Date.now());
  const shares = checkpointShares(checkpoint, at)
    .map((share) => ({ ...share, node: view.get("node", share.nodeId) }));
  return { answer, shares };
}
