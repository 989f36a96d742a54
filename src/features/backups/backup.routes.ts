/**
 * The routes that set and show the backup repository, and that start, check, cancel and schedule
 * the backups of single volumes.
 */
import { backupTrouble, goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { hasOwnHistories } from "./records/core/backup_nodes.ts";
import { bool, labels, obj, opt, str } from "@/src/model/json.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { RepositoryAccess } from "./repository/model/backup_repository.ts";
import { KeepRules } from "@/src/model/data/volume_backup.ts";
import { ALL_STACKS } from "./records/model/stack_backup.ts";
import { plainText } from "@/src/api/routes/query.ts";
import { dataNameOf } from "@/src/features/volumes/inventory/handlers/data_name.ts";
import { ensureReported } from "@/src/features/volumes/inventory/handlers/refresh_records.ts";
import { chosenSnapshot } from "./repository/handlers/read_repository.ts";
import { changePassword, lockedOutText } from "./repository/handlers/repository_password.ts";
import { setRepository } from "./repository/handlers/set_repository.ts";
import { nodeIdOf } from "./restore/restore.routes.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import {
  checkRepository,
  shownUrl,
} from "@/src/features/volumes/replace/model/repository_access.ts";
import { presentSnapshots } from "./restore/handlers/plan_query.ts";

const PASSWORD_BYTES = 24;
const newPassword = (): string =>
  crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES)).toBase64({ alphabet: "base64url" });

const RepositoryBody = obj({ URL: str, Password: opt(str), Env: opt(labels) });
/** `LockOutOthers` is the consent that other clusters lose the repository with its old password. */
const PasswordBody = obj({ Password: opt(str), LockOutOthers: opt(bool) });
const JobBody = obj({ Node: opt(str), Snapshot: opt(str) });
export const PlanBody = obj({
  Schedule: opt(str),
  Zone: opt(str),
  Keep: opt(KeepRules),
  ExecLabel: opt(str),
});

/** Routes for the backup repository, and for backups of volumes. */
export const volumeBackupRoutes: readonly Route[] = [
  route("GET /fleet/repository", "Show the backup repository", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const { value } = await backend.read((view) => repositoryJson(view, Date.now()));
      return c.json(value);
    },
  }),
  route("POST /fleet/repository", "Set the backup repository", {
    dashboard: "operator",
    body: [RepositoryBody, "repository"],
    async serve(c, { backend, body: { URL: url, Password, Env: env = {} } }) {
      checkRepository(url, env);
      const { signal } = c.req.raw;
      const password = Password ?? newPassword();
      const access: RepositoryAccess = { url, password, env };
      const isGenerated = Password === undefined;
      const { isNew, problems } = await setRepository(backend, access, isGenerated, signal);
      return c.json({
        Created: isNew,
        // Only a new repository has got the generated password, which the person must now store.
        ...(isGenerated && isNew ? { Password: password } : {}),
        Problems: problems.sort(),
      });
    },
  }),
  route("GET /fleet/repository/locked-out", "Say which clusters a new password would lock out", {
    serve: async (c, { backend }) =>
      c.json({ Text: await lockedOutText(backend, c.req.raw.signal) }),
  }),
  route("POST /fleet/repository/password", "Give the backup repository a new password", {
    body: [PasswordBody, "password"],
    async serve(c, { backend, body: { Password, LockOutOthers: locksOutOthers = false } }) {
      const password = Password ?? newPassword();
      const Problems = await changePassword(
        backend,
        { password, locksOutOthers },
        c.req.raw.signal,
      );
      return c.json({ ...(Password === undefined ? { Password: password } : {}), Problems });
    },
  }),
  route("DELETE /fleet/repository", "Forget the backup repository", {
    async serve(c, { backend }) {
      await backend.call("repository.remove", {}, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("GET /fleet/repository/snapshots", "List snapshots", {
    dashboard: "operator",
    query: { volume: plainText },
    async serve(c, { backend, query }) {
      const name = query.volume
        ? await dataNameOf(backend, query.volume, c.req.raw.signal)
        : undefined;
      const found = await presentSnapshots(backend, name, c.req.raw.signal);
      return c.json(found.filter(({ Volume }) => name === undefined || Volume === name));
    },
  }),
  route("POST /fleet/volumes/:name/backup", "Back up a volume", {
    dashboard: "operator",
    body: [JobBody, "backup"],
    async serve(c, { backend, body: { Node } }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      const { signal } = c.req.raw;
      await ensureReported(backend, name, signal);
      const args = { name, kind: "backup", ...await nodeIdOf(backend, Node) } as const;
      const { id } = await backend.call("volume.start-job", args, signal);
      const { value: Names } = await backend.read((view) => volumesOfBackup(view, id));
      return c.json({ ID: id, Names }, 201);
    },
  }),
  route("POST /fleet/volumes/:name/check", "Check a snapshot", {
    body: [JobBody, "check"],
    async serve(c, { backend, body: { Node, Snapshot: idPrefix = "" } }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      const { signal } = c.req.raw;
      const where = await nodeIdOf(backend, Node);
      const { value: from } = await backend.read((view) => preferredNode(view, name, where.nodeId));
      const snapshots = await presentSnapshots(backend, name, signal);
      const found = chosenSnapshot(snapshots, name, idPrefix, from);
      const args = { name, kind: "check", snapshot: found.ID, ...where } as const;
      const { id } = await backend.call("volume.start-job", args, signal);
      return c.json({ ID: id, Snapshot: found }, 201);
    },
  }),
  route("POST /fleet/volumes/:name/cancel-job", "Cancel a backup, check or restore", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      const kinds = ["backup", "restore", "check"] as const;
      await backend.call("job.cancel", { name, of: "volume", kinds }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/volumes/:name/plan-backups", "Schedule a volume's backups", {
    dashboard: "operator",
    body: [PlanBody, "plan"],
    async serve(c, { backend, body: plan }) {
      const { signal } = c.req.raw;
      // A name that has a schedule is taken as it is, so that its schedule can always be changed.
      const name = await dataNameOf(
        backend,
        c.req.param("name"),
        signal,
        (volume) => volume.BackupPlan?.Schedule,
      );
      await ensureReported(backend, name, signal);
      await backend.call("volume.plan-backups", { name, plan }, signal);
      return c.body(null, 204);
    },
  }),
];

/**
 * The volumes and folders that the job saves: a volume's backup also has the other data of its
 * tasks. The job may have ended already.
 */
function volumesOfBackup(view: View, jobId: string): string[] {
  return [...view.all("volume")]
    .filter((volume) => volume.Reserved?.ID === jobId || volume.LastBackup?.ID === jobId)
    .map((volume) => volume.ID)
    .sort();
}

/**
 * The name of the node whose snapshots a check prefers. This is the node that the person has
 * named, if each node has its own data of the volume. Otherwise it is undefined.
 */
function preferredNode(view: View, name: string, nodeId: string | undefined): string | undefined {
  const volume = view.get("volume", name);
  const node = view.get("node", nodeId ?? "");
  return volume && node && hasOwnHistories(view, volume) ? nodeName(node) : undefined;
}

function backupStatusJson(view: View, volume: Volume, nowMs: number) {
  const Problem = backupTrouble(view, volume, nowMs);
  const At = goodBackup(volume)?.At;
  const Note = volume.LastBackup?.Note;
  return {
    Name: volume.ID,
    ...(volume.BackupPlan ? { Plan: volume.BackupPlan } : {}),
    ...(At === undefined ? {} : { At }),
    ...(Problem === undefined ? {} : { Problem }),
    ...(Note === undefined ? {} : { Note }),
  };
}

/**
 * The repository without its secrets, plus the backup status of each volume that has a backup plan
 * or a backup.
 */
function repositoryJson(view: View, nowMs: number) {
  const repository = clusterOf(view)?.BackupRepository;
  const volumes = [...view.all("volume")]
    .filter((volume) => volume.BackupPlan ?? volume.LastBackup)
    .map((volume) => backupStatusJson(view, volume, nowMs))
    .sort((a, b) => a.Name < b.Name ? -1 : 1);
  if (!repository) return { Volumes: volumes };
  const { URL, Env, CreatedAt } = repository;
  const CommonPlan = view.get("backup", ALL_STACKS)?.Plan;
  return {
    URL: shownUrl(URL),
    Variables: Object.keys(Env).sort(),
    CreatedAt,
    ...(CommonPlan && { CommonPlan }),
    Volumes: volumes,
  };
}
