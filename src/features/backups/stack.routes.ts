/**
 * The routes that back up and restore whole stacks. `backend` acts with the person's rights,
 * and `own` with those of the node itself.
 */
import { checkStack } from "@/src/core/access/changes.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { bool, list, obj, opt, str } from "@/src/model/json.ts";
import { backupSchedules } from "./schedules/core/stack_schedules.ts";
import { stackStatus, stackStatuses } from "./schedules/core/stack_backup_status.ts";
import { ALL_STACKS, type RecordSeal } from "./records/model/stack_backup.ts";
import { PlanBody } from "./backup.routes.ts";
import {
  planStackRestore,
  previewRestore,
  startRestore,
} from "./restore/handlers/restore_request.ts";
import { backupsOf, stackBackups } from "./restore/handlers/list_backups.ts";
import { stackIn } from "@/src/api/routes/lookup.ts";
import { undoRestore } from "./restore/handlers/undo_request.ts";

declare module "@/src/api/routes/parts.ts" {
  interface FeatureParts {
    readonly recordSeal: RecordSeal;
  }
}

const StackPlanBody = obj({
  ...PlanBody.entries,
  Exclude: opt(list(str)),
  Include: opt(list(str)),
});
const RestoreBody = obj({ Backup: opt(str), DryRun: opt(bool), Overwrite: opt(bool) });
/** `Time` is that of the set-aside data, as in `NAME@TIME`. */
const UndoBody = obj({ Time: str, DryRun: opt(bool), Overwrite: opt(bool) });

/** Before a route that changes a stack runs, the API has checked the person's rights to it. */
export const stackDataRoutes: readonly Route[] = [
  route("GET /fleet/stacks/:stack/data", "Show a stack's data, its schedule and its last backup", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) =>
      read(c, backend, (view, nowMs) => stackStatus(view, stackIn(c), nowMs)),
  }),
  route("GET /fleet/stack-data", "List the data, schedules and last backups of all stacks", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) => read(c, backend, (view, nowMs) => stackStatuses(view, nowMs)),
  }),
  route("GET /fleet/backup-schedules", "List the schedules of backups", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) => read(c, backend, (view, nowMs) => backupSchedules(view, nowMs)),
  }),
  route("GET /fleet/repository/stacks", "List the backups of all stacks", {
    dashboard: "operator",
    serve: async (c, { backend }) => c.json(await stackBackups(backend, c.req.raw.signal)),
  }),
  route("GET /fleet/stacks/:stack/backups", "List a stack's backups", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, { own, person }) {
      if (person) checkStack(person, stackIn(c));
      return c.json(await backupsOf(own, stackIn(c), person, c.req.raw.signal));
    },
  }),
  route("POST /fleet/stacks/:stack/backup", "Back up all of a stack's data at one moment", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, { own }) {
      const { id } = await own.call("stack.backup", { name: stackIn(c) }, c.req.raw.signal);
      return c.json({ ID: id }, 201);
    },
  }),
  route("POST /fleet/stacks/:stack/restore", "Restore a stack's data and its version", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [RestoreBody, "restore"],
    async serve(c, { own, person, recordSeal, body: { Backup: wanted = "", DryRun, Overwrite } }) {
      const name = stackIn(c);
      const { signal } = c.req.raw;
      const backups = await backupsOf(own, name, person, signal);
      const request = { name, backups, wanted, person, recordSeal };
      const restore = await planStackRestore(own, request, signal);
      if (DryRun) return c.json(await previewRestore(own, restore, signal));
      return c.json(await startRestore(own, restore, Overwrite, signal));
    },
  }),
  route(
    "POST /fleet/stacks/:stack/undo-restore",
    "Bring back what a stack's restore has replaced",
    {
      body: [UndoBody, "undo"],
      serve: async (c, { backend, body }) =>
        c.json(await undoRestore(backend, { ...body, Stack: stackIn(c) }, c.req.raw.signal)),
    },
  ),
  route("POST /fleet/stacks/:stack/cancel-job", "Cancel a stack's backup or restore", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, { own }) {
      const kinds = ["backup", "restore"] as const;
      await own.call("job.cancel", { name: stackIn(c), of: "stack", kinds }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/stacks/:stack/plan-backups", "Schedule a stack's backups, or leave data out", {
    dashboard: "operator",
    body: [StackPlanBody, "plan"],
    async serve(c, { backend, body: { Exclude: exclude = [], Include: include = [], ...plan } }) {
      const args = {
        name: stackIn(c),
        exclude,
        include,
        ...(Object.keys(plan).length > 0 && { plan }),
      };
      await backend.call("stack.plan-backups", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/repository/plan-backups", "Schedule the backups of all stacks", {
    dashboard: "operator",
    body: [PlanBody, "plan"],
    async serve(c, { backend, body: plan }) {
      await backend.call("stack.plan-backups", { name: ALL_STACKS, plan }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
