/** The parts of `fleet volume restore` that only kept trees have: `--to`, and two ways back. */
import { factsOf, FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { segment } from "@/src/client/query.ts";
import {
  filesText,
  type PutAnswer,
  resultLines,
} from "@/src/features/backups/files/backup_files.model.ts";
import {
  chooseHolder,
  KEPT_ID,
  type KeptTree,
  type MoveBack,
  moveBackText,
  type PutBack,
} from "@/src/features/volumes/kept/kept_tree.model.ts";
import { confirm } from "../confirm.ts";
import { checkNameIsFree, downloading, targetFolder } from "../download.ts";
import { tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";
import type { VerbContext } from "../verb.ts";
import { listData } from "./ls.ts";
import { moveTo } from "./move.ts";

interface SaveFlags {
  readonly to: string;
  readonly node?: string | undefined;
  readonly dryRun?: boolean | undefined;
}

/** Saves kept trees in a folder of this machine. It checks all ids first, and overwrites nothing. */
export async function saveTrees(
  context: VerbContext,
  ids: readonly string[],
  { to, node, dryRun }: SaveFlags,
): Promise<void> {
  if (!ids.every((id) => KEPT_ID.test(id))) throw needsKeptId();
  const { Kept } = await listData(context);
  const onNode = Kept.filter(({ Node, NodeID }) => [undefined, Node, NodeID].includes(node));
  const trees = ids.map((id) => chooseHolder(id, onNode.filter(({ ID }) => ID === id)));
  const folder = targetFolder(context, to);
  await checkFree(context, folder, trees.map(savedName));
  for (const tree of trees) {
    const what = `${tree.ID} of ${tree.Node} as ${folder}/${savedName(tree)}`;
    const line = dryRun
      ? `Would save ${what}`
      : `Saved ${what}: ${filesText(await download(context, tree, folder))}`;
    context.print(printableLine(line));
  }
}

export const needsKeptId = (): FleetError =>
  new FleetError(
    "invalid",
    "--to takes only NAME@TIME of fleet volume ls: for a backup, use fleet stack restore --path",
  );

const savedName = ({ Name }: KeptTree): string => Name.slice(Name.lastIndexOf("/") + 1);

async function checkFree(
  context: VerbContext,
  folder: string,
  names: readonly string[],
): Promise<void> {
  const twice = names.find((name, index) => names.indexOf(name) < index);
  if (twice !== undefined) {
    const text = `${folder}/${twice} can take only one of these: give each its own folder for --to`;
    throw new FleetError("invalid", printableLine(text));
  }
  for (const name of names) await checkNameIsFree(context, folder, { name, mayBeFile: true });
}

/** Returns the number of files. */
function download(context: VerbContext, tree: KeptTree, folder: string): Promise<number> {
  const path = `/fleet/volumes/${segment(tree.ID)}/download`;
  const query = { node: tree.NodeID };
  return downloading(context, async (signal) => {
    const { body } = await context.client.request("GET", path, { query, signal });
    return await context.env.saveArchive(body!, folder, savedName(tree)).catch((cause) => {
      const reason = factsOf(cause)?.isCutOff
        ? `the connection to ${tree.Node} has ended early: see fleet node ls`
        : cause;
      const text = withCause(`nothing of ${tree.ID} is saved`, reason);
      throw new FleetError(kindOf(cause), printableLine(text), { cause });
    });
  });
}

/** Lets tasks use the data again that they have left behind. Returns the exit code. */
export async function moveBack(
  context: VerbContext,
  back: MoveBack,
  { dryRun, yes }: Partial<Record<"dryRun" | "yes", boolean | undefined>>,
): Promise<number> {
  const { Names, From: from, To: to } = back;
  context.warn(printableLine(moveBackText(back)));
  if (dryRun) return 0;
  await confirm(context.env, `Replace the data of ${Names.join(", ")}?`, yes);
  const before = await tasksBefore(context);
  await moveTo(context, { name: Names[0]!, from, to });
  return await untilRunningAgain(context, before, Names, "the data is restored") ? 0 : 1;
}

/** Brings back the single files that a restore of a path has replaced. Returns the exit code. */
export async function putBack(
  { client, env, print }: VerbContext,
  { ID, NodeID }: PutBack,
  { dryRun = false, yes }: Partial<Record<"dryRun" | "yes", boolean | undefined>>,
): Promise<number> {
  const question = `Put the files of ${ID} back, and set aside the files that they replace?`;
  if (!dryRun) await confirm(env, printableLine(question), yes);
  const body = { Node: NodeID, DryRun: dryRun };
  const answer = await client.post<PutAnswer>(`/fleet/volumes/${segment(ID)}/put-back`, { body });
  for (const line of resultLines(answer, dryRun)) print(printableLine(line));
  return 0;
}
