/** The job of a target's helper: one patch of the trees `next`, until they are on the disk. */
import { currentCopy } from "../../../copies/adapters/kept_copies.ts";
import { flushBelowFuse } from "../../../disks/adapters/flushes.ts";
import { discardTree } from "../../../disks/adapters/folders.ts";
import { WrittenDisks } from "../../../disks/adapters/written_disks.ts";
import { Trees } from "../files/trees.ts";
import type { Received, ReceiveJob } from "../jobs.ts";
import type { Line } from "../line.ts";
import { Hello, type Holdings, Order, type OrderOf } from "../messages.ts";
import { OrderApplier } from "./apply_orders.ts";
import { describeEntry } from "./describe_entry.ts";
import { Lag, writeLag } from "./lag.ts";
import { type NextTree, prepareNext, shapeForFile } from "./next_tree.ts";
import { Room } from "./room.ts";
import { makeSpareTrees } from "./spare_trees.ts";
import { DamagedTree, lockDirectory, TreeEdits } from "./tree_edits.ts";

export async function receivePatch(job: ReceiveJob, line: Line): Promise<Received> {
  const { parts, isMove } = job;
  using stack = new DisposableStack();
  for (const { directory } of parts) stack.use(lockDirectory(directory));
  const disks = stack.use(new WrittenDisks(parts.map(({ directory }) => directory)));
  const trees = stack.use(
    new Trees(parts.map(({ directory }, i) => ({ path: `${i}`, local: `${directory}/next` }))),
  );
  const room = new Room(parts);
  const edits = new TreeEdits(trees, room, () => line.breathe());
  // The previous copy stays as it is until the source has answered.
  const { fileNames } = await line.receive(Hello);
  const nexts: NextTree[] = [];
  for (const [part, received] of parts.entries()) {
    const next = await prepareNext(edits, part, received);
    if (fileNames[part]) {
      await shapeForFile(edits, { part, fileName: fileNames[part], lag: next.lag });
    }
    nexts.push(next);
  }
  const isFirst = !isMove && parts.every(({ directory }) => !currentCopy(directory));
  const holdings: Holdings = {
    tokens: nexts.map(({ token }) => token),
    doubts: nexts.flatMap(({ doubts }) => doubts),
    isFirst,
    isFromCopy: isMove && nexts.some(({ hasCaughtUp }) => hasCaughtUp),
  };
  line.send(holdings);

  const applying = applyOrders({ edits, room }, line, nexts);
  const { token, summary, busy } = await applying.catch(async (error) => {
    const isDamaged = error instanceof DamagedTree;
    const failed = nexts.map((next) => isDamaged ? { ...next, token: "" } : next);
    await saveLags(job, { trees, disks }, failed, false).catch(() => {});
    throw error;
  });
  if (isFirst) await makeSpareTrees(edits, parts, new Set(busy));
  const finished = nexts.map(({ lag }, part) => ({
    token,
    lag: isFirst ? Lag.ofEqualTrees(part, busy) : lag,
  }));
  await saveLags(job, { trees, disks }, finished, true);
  line.send({});
  await line.flush();
  return { ...summary, token, workMs: Math.max(summary.workMs, line.workMs) };
}

/** Returns the last order, with all files that are known to be busy. */
async function applyOrders(
  { edits, room }: { readonly edits: TreeEdits; readonly room: Room },
  line: Line,
  nexts: readonly NextTree[],
): Promise<OrderOf<"finish">> {
  using applier = new OrderApplier(edits, nexts.map(({ lag }) => lag));
  while (true) {
    const order = await line.receive(Order);
    if (order.kind === "finish") return { ...order, busy: [...order.busy, ...applier.busy] };
    if (order.kind === "describe") {
      for (const question of order.questions) await describeEntry(edits.trees, line, question);
    } else if (order.kind === "room" || order.kind === "sync") {
      if (order.kind === "room") room.checkAll(order.bytes);
      line.send({});
    } else {
      await applier.apply(order, order.bytes);
    }
    await line.breathe();
  }
}

/** Flushes the trees, and only then writes what they hold. */
async function saveLags(
  { parts }: ReceiveJob,
  { trees, disks }: { readonly trees: Trees; readonly disks: WrittenDisks },
  states: readonly Pick<NextTree, "token" | "lag">[],
  isFinished: boolean,
): Promise<void> {
  trees.forget();
  try {
    await disks.flush();
    // On FUSE, a flush can be limited to one folder.
    for (const { directory } of parts) await flushBelowFuse(directory);
  } catch (error) {
    // The cache still shows what the disk has lost, so no later patch could find it.
    for (const { directory } of parts) {
      for (const tree of ["next", "spare"]) await discardTree(`${directory}/${tree}`);
    }
    throw error;
  }
  for (const [part, { token, lag }] of states.entries()) {
    const { isOpenEnded, differences } = lag;
    writeLag(parts[part]!.directory, { token, isFinished, isOpenEnded, differences });
  }
}
