import { FleetError } from "@/src/base/errors.ts";
import { isReplica, type JobResult } from "@/src/model/data/volume_backup.ts";
import type { PlannedRestore, Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { confirm } from "../confirm.ts";
import { nodeReference } from "@/src/client/nodes.ts";
import { bytesText, timeText } from "../render/text.ts";
import { errorLine } from "../several.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { followRestores, type Restores } from "../jobs/follow.ts";
import { volumeJob, volumePath } from "../jobs/data_jobs.ts";
import { tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";
import { OVERWRITE, overwriteConsent } from "./overwrite.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import type { RestoreToUndo } from "@/src/features/backups/records/model/former_state.ts";
import { unrestoredText } from "@/src/features/backups/records/model/unrestored.ts";
import type { MoveBack, PutBack } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { moveBack, needsKeptId, putBack, saveTrees } from "./kept.ts";
import { undoRestore } from "../stack/undo_restore.ts";

const MAX_NAMED_SLOTS = 4;

interface Started {
  readonly ID: string;
  readonly Snapshot?: Snapshot;
}

interface Wish {
  readonly Snapshot?: string;
  readonly Node?: string;
}

interface Plan {
  readonly Restores: readonly PlannedRestore[];
  readonly Problems: readonly string[];
  readonly Finished?: readonly string[];
  readonly Undo?: RestoreToUndo;
  readonly MoveBack?: MoveBack;
  readonly PutBack?: PutBack;
}

export const verb = defineVerb({
  define: (command) =>
    command.argument(
      "[volume...]",
      "Names of volumes, paths of folders, or NAME@TIME of old data",
    )
      .flag("--all", "Restore the last good backup of every volume and replica in the repository")
      .value("--snapshot <id>", "One of fleet volume snapshots (default the newest)")
      .value(
        "--node <node>",
        "Where the data goes (default where it is, or a free node if it is lost)",
      )
      .value("--to <folder>", "Save NAME@TIME in this folder, and leave the volume alone")
      .flag("--dry-run", "Only say what the restore would do")
      .flag(...OVERWRITE)
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nAll volumes and folders of a snapshot come back together. If replicas wait for lost data, only theirs does.\n" +
          "The data arrives while tasks run. Then they stop, and start again with the restored data. Data that was there\n" +
          "before is set aside: fleet volume ls shows it, fleet volume prune removes it. Ctrl-C cancels the restore.\n" +
          "The command returns when the services run again.",
      )
      .examples(
        "fleet volume restore db_data",
        "fleet volume restore --snapshot 4f2a91c0 --node h2 db_data",
        "fleet volume restore db_data@2026-11-20T09:30:00.000Z",
        "fleet volume restore --to ./rescued db_data@2026-11-20T09:30:00.000Z",
        "fleet volume restore --all",
      ),
  async run(context, args, { all, snapshot, node, to, ...flags }) {
    const { client, env, warn } = context;
    if (all ? args.length > 0 || snapshot !== undefined : args.length === 0) {
      throw new FleetError("invalid", "name volumes, or add --all without names");
    }
    if (to !== undefined) {
      if (all || snapshot !== undefined) throw needsKeptId();
      return await saveTrees(context, [...new Set(args)], { to, node, dryRun: flags.dryRun });
    }
    if (snapshot !== undefined && args.length > 1) {
      throw new FleetError("invalid", "a snapshot is of one volume: name only that");
    }
    const wish = {
      ...(snapshot === undefined ? {} : { Snapshot: snapshot }),
      ...(node === undefined ? {} : { Node: await nodeReference(client, node) }),
    };
    const plan = await planOf(context, [...new Set(args)], wish);
    const { Restores, Problems, Finished = [], Undo } = plan;
    if (Undo) return await undoRestore(context, Undo, flags);
    if (plan.MoveBack) return await moveBack(context, plan.MoveBack, flags);
    if (plan.PutBack) return await putBack(context, plan.PutBack, flags);
    if (Restores.length + Problems.length + Finished.length === 0) {
      throw new FleetError("not-found", "the repository has no backups of volumes");
    }
    for (const line of Finished) warn(line);
    for (const restore of Restores) {
      warn(`${titleOf(restore)}: ${sourceOf(restore)}`);
      for (const warning of restore.Warnings) warn(`warning: ${warning}`);
    }
    for (const problem of Problems) warn(`error: ${problem}`);
    if (Restores.length === 0) return Problems.length > 0 ? 1 : 0;
    const allowed = await withConsent(context, Restores, flags);
    if (flags.dryRun) return Problems.length > 0 ? 1 : 0;
    const names = [...new Set(Restores.flatMap(namesOf))];
    await confirm(env, `Replace the data of ${names.join(", ")}?`, flags.yes);
    const before = await tasksBefore(context);
    const unrestored: string[] = [];
    const failures = await followRestores(
      context,
      (jobs) =>
        restoreAll(context, jobs, allowed, (result) => unrestored.push(...result.Unrestored ?? [])),
    );
    if (failures === 0) await untilRunningAgain(context, before, names, "the data is restored");
    if (unrestored.length > 0) warn(`error: ${unrestoredText(unrestored)}`);
    return failures + Problems.length + unrestored.length > 0 ? 1 : 0;
  },
});

type Allowed = PlannedRestore & { readonly Overwrite?: true };

export async function withConsent(
  context: VerbContext,
  restores: readonly PlannedRestore[],
  flags: Parameters<typeof overwriteConsent>[2],
): Promise<Allowed[]> {
  const allowed = [];
  for (const one of restores) {
    allowed.push({ ...one, ...await overwriteConsent(context, one, flags) });
  }
  return allowed;
}

const namesOf = ({ Parts }: PlannedRestore) => Parts.map(({ Name }) => Name);

/** `db_data, db_wal of db.1 on h2`. */
function titleOf(restore: PlannedRestore): string {
  const slots = [...new Set(restore.Parts.flatMap(({ Slots }) => Slots))].filter(isReplica);
  const users = slots.length > MAX_NAMED_SLOTS ? `${slots.length} tasks` : slots.join(", ");
  const node = restore.Node && ` on ${restore.Node}`;
  return `${namesOf(restore).join(", ")}${users && ` of ${users}`}${node}`;
}

function sourceOf({ Parts }: PlannedRestore): string {
  const sources = new Set(
    Parts.map(({ Snapshot, Time }) =>
      `${Snapshot === undefined ? "the set-aside data" : `snapshot ${Snapshot}`} of ${
        timeText(Time)
      }`
    ),
  );
  return `${Parts.length > 1 ? "together " : ""}from ${[...sources].join(" and ")}`;
}

/** Asks what a restore of these names would do; without names, of all. */
async function planOf(
  { client }: VerbContext,
  Names: readonly string[],
  wish: Wish,
): Promise<Plan> {
  const query = { volumes: JSON.stringify(Names), snapshot: wish.Snapshot, node: wish.Node };
  return await client.get<Plan>("/fleet/repository/restore-plan", { query });
}

/**
 * Runs the restores, and returns how many failed. They run at once, except that a volume has only
 * one job at a time. A folder also waits for the folder around it.
 * @param onResult gets the result of each restore that has not failed
 */
export async function restoreAll(
  context: VerbContext,
  jobs: Restores,
  restores: readonly Allowed[],
  onResult: (result: JobResult) => void,
): Promise<number> {
  const { client, print } = context;
  let failures = 0;
  const failed = (error: unknown) => {
    jobs.signal.throwIfAborted();
    context.warn(errorLine(error));
    failures++;
  };
  for (let open = restores; open.length > 0;) {
    const now = open.filter((restore, i) =>
      !open.slice(0, i).flatMap(namesOf).some((name) =>
        namesOf(restore).some((other) => overlaps(name, other))
      )
    );
    open = open.filter((restore) => !now.includes(restore));
    const started = [];
    for (const restore of now) {
      if (jobs.isGivenUp()) {
        failures++;
        continue;
      }
      const { NodeID, Parts, Overwrite } = restore;
      const name = Parts[0]!.Name;
      const body = { Node: NodeID, Parts, Overwrite };
      const answer = await client.post<Started>(`${volumePath(name)}/restore`, {
        body,
        signal: jobs.signal,
      }).catch(failed);
      if (answer) {
        started.push({ ...answer, restore, ended: addRestore(context, jobs, name, answer.ID) });
      }
    }
    for (const { restore, Snapshot, ended } of started) {
      const moments = Map.groupBy(
        restore.Parts,
        ({ Time }) => timeText(Time || Snapshot?.Time || ""),
      );
      const times = [...moments].map(([time, parts]) =>
        moments.size > 1 ? `${time} (${parts.map(({ Name }) => Name).join(", ")})` : time
      ).join(" and ");
      await ended().then(
        (result) => {
          onResult(result);
          const { Bytes = 0, Note } = result;
          print(
            `Restored ${titleOf(restore)}: ${bytesText(Bytes)}, as of ${times}${
              Note ? `; ${Note}` : ""
            }`,
          );
        },
        failed,
      );
    }
  }
  return failures;
}

export const addRestore = (context: VerbContext, jobs: Restores, name: string, id: string) =>
  jobs.add(volumeJob(context, name, id, "restore"), `${volumePath(name)}/cancel-job`);
