import type { Hono } from "hono";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { resultOf } from "../../../base/http/result_lines.ts";
import { checkNewPassword } from "../../../core/control/volume_backups.ts";
import { backupTrouble, goodBackup } from "../../../core/volumes/backup_state.ts";
import { hasOwnHistories, nodesForBackups } from "../../../core/volumes/backups.ts";
import { labels, obj, opt, str } from "../../../model/json.ts";
import { nodeName } from "../../../model/node.ts";
import { clusterOf } from "../../../model/view.ts";
import type { View } from "../../../model/view.ts";
import { accessOf, checkRepository, KeepRules, shownUrl } from "../../../model/volume_backup.ts";
import type { JobKind, RepositoryAccess, Snapshot } from "../../../model/volume_backup.ts";
import type { Backend } from "../../backend.ts";
import { answerOfNode } from "../../node_answer.ts";
import { lookUp } from "../lookup.ts";
import { bodyOf } from "../query.ts";
import { learnOf } from "./learn.ts";

/** Time limit for a node to open the repository or to list its snapshots. */
const OPEN_TIMEOUT_MS = 120_000;
const PASSWORD_BYTES = 24;

const RepositoryBody = obj({ URL: str, Password: opt(str), Env: opt(labels) });
const JobBody = obj({ Node: opt(str), Snapshot: opt(str) });
const PlanBody = obj({
  Schedule: opt(str),
  Zone: opt(str),
  Keep: opt(KeepRules),
  ExecLabel: opt(str),
});

/** Routes for the backup repository, and for backups of volumes. */
export function volumeBackupRoutes(app: Hono, backend: Backend): void {
  const ask = async <T>(nodeId: string, what: string, request: object, signal: AbortSignal) => {
    const query = new URLSearchParams({ request: JSON.stringify(request) });
    const asked = { taskId: "", nodeId, path: `${what}?${query}` };
    const limit = AbortSignal.any([signal, AbortSignal.timeout(OPEN_TIMEOUT_MS)]);
    return await resultOf<T>(await answerOfNode(backend, asked, limit));
  };
  const nodes = async () => {
    const { value } = await backend.read((view) =>
      nodesForBackups(view).map((node) => ({ id: node.ID, name: nodeName(node) }))
    );
    if (value.length > 0) return value;
    throw new FleetError("unavailable", "no node has restic: install the package restic");
  };

  app.get("/fleet/repository", async (c) => {
    const { value } = await backend.read((view) => repositoryJson(view, Date.now()));
    return c.json(value);
  });

  app.post("/fleet/repository", async (c) => {
    const { URL: url, Password, Env: env = {} } = await bodyOf(c, RepositoryBody, "repository");
    checkRepository(url, env);
    const { signal } = c.req.raw;
    const password = Password ??
      crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES)).toBase64({ alphabet: "base64url" });
    const access: RepositoryAccess = { url, password, env };
    const [first, ...others] = await nodes();
    const isNew = await ask(first!.id, "backup-open", { access }, signal).then(
      () => false,
      (error: unknown) => {
        if (kindOf(error) === "not-found") return true;
        if (Password !== undefined || kindOf(error) !== "unauthorized") throw error;
        throw new FleetError(
          "conflict",
          `there is a repository at ${
            shownUrl(url)
          } already: give its password with --password-file`,
        );
      },
    );
    if (isNew) {
      checkNewPassword(password);
      await ask(first!.id, "backup-open", { access, create: true }, signal);
    }
    await backend.call("repository.set", { url, password, env }, signal);
    const problems: string[] = [];
    await Promise.all(others.map(async ({ id, name }) => {
      await ask(id, "backup-open", { access }, signal)
        .catch((error: unknown) => problems.push(`${name}: ${messageOf(error)}`));
    }));
    return c.json({
      Created: isNew,
      ...(Password === undefined ? { Password: password } : {}),
      Problems: problems.sort(),
    });
  });

  app.delete("/fleet/repository", async (c) => {
    await backend.call("repository.remove", {}, c.req.raw.signal);
    return c.body(null, 204);
  });

  const snapshots = async (name: string | undefined, signal: AbortSignal) => {
    const { value: cluster } = await backend.read(clusterOf);
    const repository = cluster?.BackupRepository;
    if (!repository) {
      throw new FleetError(
        "not-found",
        "the cluster has no backup repository: fleet volume repository URL",
      );
    }
    const access = accessOf(repository, cluster.ID);
    const request = { access, ...(name === undefined ? {} : { name }) };
    const problems: string[] = [];
    for (const node of await nodes()) {
      try {
        return await ask<Snapshot[]>(node.id, "backup-list", request, signal);
      } catch (error) {
        signal.throwIfAborted();
        problems.push(`${node.name}: ${messageOf(error)}`);
      }
    }
    throw new FleetError("unavailable", problems.join("; "));
  };
  app.get(
    "/fleet/repository/snapshots",
    async (c) => c.json(await snapshots(c.req.query("volume") || undefined, c.req.raw.signal)),
  );

  const startJob = (kind: JobKind) =>
    app.post(`/fleet/volumes/:name/${kind}`, async (c) => {
      const name = c.req.param("name")!;
      const { signal } = c.req.raw;
      const { Node, Snapshot: wanted = "" } = await bodyOf(c, JobBody, kind);
      if (kind === "backup") await learnOf(backend, name, signal);
      const { value: { nodeId, from } } = await backend.read((
        view,
      ): { nodeId?: string; from?: string } => {
        if (Node === undefined) return {};
        const node = lookUp(view, "node", Node);
        const volume = view.get("volume", name);
        const isOwn = volume !== undefined && hasOwnHistories(view, volume);
        return { nodeId: node.ID, ...(isOwn ? { from: nodeName(node) } : {}) };
      });
      const found = kind === "backup"
        ? undefined
        : chosen(await snapshots(name, signal), wanted, from);
      if (kind !== "backup" && !found) {
        const which = wanted === "" ? "no backup" : `no snapshot ${wanted}`;
        throw new FleetError("not-found", `the repository has ${which} of volume ${name}`);
      }
      const { id } = await backend.call("volume.start-job", {
        name,
        kind,
        ...(nodeId === undefined ? {} : { nodeId }),
        ...(found ? { snapshot: found.ID } : {}),
      }, signal);
      return c.json({ ID: id, ...(found ? { Snapshot: found } : {}) }, 201);
    });
  startJob("backup");
  startJob("restore");
  startJob("check");

  app.post("/fleet/volumes/:name/cancel-job", async (c) => {
    await backend.call("volume.cancel-job", { name: c.req.param("name") }, c.req.raw.signal);
    return c.body(null, 204);
  });
  app.post("/fleet/volumes/:name/plan-backups", async (c) => {
    const plan = await bodyOf(c, PlanBody, "plan");
    const args = { name: c.req.param("name"), plan };
    await learnOf(backend, args.name, c.req.raw.signal);
    await backend.call("volume.plan-backups", args, c.req.raw.signal);
    return c.body(null, 204);
  });
}

/**
 * The repository without its secrets, plus the backup status of each volume that has a backup plan
 * or a backup.
 */
function repositoryJson(view: View, nowMs: number) {
  const repository = clusterOf(view)?.BackupRepository;
  const volumes = [...view.all("volume")]
    .filter((volume) => volume.BackupPlan ?? volume.LastBackup)
    .map((volume) => {
      const Problem = backupTrouble(volume, nowMs);
      const At = goodBackup(volume)?.At;
      return {
        Name: volume.ID,
        ...(volume.BackupPlan ? { Plan: volume.BackupPlan } : {}),
        ...(At === undefined ? {} : { At }),
        ...(Problem === undefined ? {} : { Problem }),
        ...(volume.LastBackup?.Note === undefined ? {} : { Note: volume.LastBackup.Note }),
      };
    }).sort((a, b) => a.Name < b.Name ? -1 : 1);
  if (!repository) return { Volumes: volumes };
  const { URL, Env, CreatedAt } = repository;
  return { URL: shownUrl(URL), Variables: Object.keys(Env).sort(), CreatedAt, Volumes: volumes };
}

/**
 * Chooses the snapshot to restore or check: the one whose id begins with `wanted`. If `wanted` is
 * empty, chooses the newest snapshot, preferring first those taken on the node `from`, and then
 * those made by this cluster. `from` is the node that runs the job. It is set only if several nodes
 * each have their own data for the volume.
 * @throws FleetError invalid if several ids begin with `wanted`
 */
function chosen(
  all: readonly Snapshot[],
  wanted: string,
  from?: string,
): Snapshot | undefined {
  if (wanted !== "") {
    // The snapshot lists that nodes return contain only the first 8 characters of each id, so
    // compare only those characters.
    const [found, ...others] = all.filter(({ ID }) => ID.startsWith(wanted.slice(0, 8)));
    if (others.length === 0) return found;
    throw new FleetError(
      "invalid",
      `several snapshots begin with ${wanted}: give more characters of the id`,
    );
  }
  const own = all.filter(({ Foreign }) => !Foreign);
  const ofNode = ({ Node }: Snapshot) => from !== undefined && Node === from;
  return own.find(ofNode) ?? all.find(ofNode) ?? own[0] ?? all[0];
}
