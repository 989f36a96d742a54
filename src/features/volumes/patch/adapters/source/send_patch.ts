/** The job of a source's helper: one patch, from its first message to the commit of the index. */
import { birthsIn } from "../../../content/data_facts.adapters.ts";
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { provesByTime } from "../../../disks/adapters/file_systems.ts";
import { parentsOf } from "../../../disks/adapters/parents.ts";
import { partOf } from "../files/trees.ts";
import type { SendJob } from "../jobs.ts";
import type { Line } from "../line.ts";
import { Done, Holdings, MIN_BUSY_BYTES, type Summary } from "../messages.ts";
import { audit, auditMsAfter, FIRST_CURSOR } from "./audit.ts";
import { CopyIndex, type IndexState } from "./copy_index.ts";
import { ChangeFinder } from "./find_changes.ts";
import { learnDoubts } from "./learn_target.ts";
import { newestRows } from "./rollbacks.ts";
import { sendMoment, sendWhileUnused, sendWhileUsed } from "./rounds.ts";
import {
  distrustEarlierMountings,
  fileNameOf,
  type Source,
  sourceTrees,
  suspect,
} from "./source.ts";
import { StampProofs } from "./stamp_proofs.ts";

/** A move that builds on a standby copy first audits it for at most this long. */
const MOVE_AUDIT_MS = 20_000;

export async function sendPatch(job: SendJob, line: Line): Promise<void> {
  const beganMs = performance.now();
  const beganAtMs = Date.now();
  const locals = job.parts.map(({ path }) => Deno.realPathSync(path));
  const fileNames = locals.map(fileNameOf);
  using trees = sourceTrees(locals, fileNames);
  using index = new CopyIndex(job.index);
  let wasIdle = true;
  const source: Source = {
    ...{ trees, index, line },
    provesByTime: locals.map(provesByTime),
    proofs: new StampProofs(),
    suspects: new Set(),
    send: (order, bytes) => {
      if (order.kind === "begin") wasIdle = false;
      line.send(order, bytes);
    },
    breathe: () => line.breathe(),
  };
  line.send({ fileNames });
  const holdings = await line.receive(Holdings);
  const audited = await learnTarget(source, job, holdings);
  const mountings = distrustEarlierMountings(source);

  const finder = new ChangeFinder(source);
  await finder.findRolledBack(newestRows(source));
  const busyFiles = async () => holdings.isFirst ? await largeOpenFiles(source, finder) : [];
  const checkRoom = async () => askForRoom(source, await busyFiles());
  const rounds = { source, finder, checkRoom };
  const { atMs, pauseMs } = job.quiet === "freeze"
    ? await sendMoment(rounds, job.spoolBytes)
    : await (job.quiet === "use" ? sendWhileUsed : sendWhileUnused)(rounds);

  const token = crypto.randomUUID();
  const busy = (await busyFiles()).map(({ path }) => path);
  const parts = await describeParts(source, job);
  const afterMs = Math.floor(atMs - beganMs);
  const summary = { parts, afterMs, pauseMs, workMs: line.workMs, wasIdle };
  source.send({ kind: "finish", token, busy, summary });
  await line.receive(Done);
  index.commit({ ...audited, token, wasIdle, mountings, beganAtMs });
}

/** Makes the index true where the target has doubts, and audits a slice of the rest. */
async function learnTarget(source: Source, job: SendJob, holdings: Holdings): Promise<IndexState> {
  // A part that has become a file, or a folder, has other paths than its rows.
  if (source.trees.roots.some(({ path }) => !source.index.get(path))) source.index.clear();
  const { state } = source.index;
  const unknown = source.trees.roots
    .filter((_, part) => state.token === "" || holdings.tokens[part] !== state.token)
    .map(({ path }) => ({ path, isDeep: true }));
  await learnDoubts(source, [...holdings.doubts, ...unknown]);
  // No watch names what both the index and the target lack.
  for (const { path } of unknown) suspect(source, path);
  if (unknown.length > 0) return { ...state, auditedAtMs: Date.now() };
  if (holdings.isFromCopy && job.quiet === "use") {
    await audit(source, { from: FIRST_CURSOR, ms: MOVE_AUDIT_MS, readsSource: false });
  }
  if (job.quiet !== "freeze") return state;
  const [cursor = FIRST_CURSOR, other = FIRST_CURSOR] = state.cursors;
  const ms = auditMsAfter(Date.now() - state.auditedAtMs);
  // The disk of idle data must be able to sleep.
  const next = await audit(source, { from: cursor, ms, readsSource: !state.wasIdle });
  return { ...state, cursors: [other, next], auditedAtMs: Date.now() };
}

interface BusyFile {
  readonly path: BytePath;
  readonly bytes: number;
}

/** These will change in place, so the target needs them twice. */
async function largeOpenFiles({ trees }: Source, finder: ChangeFinder): Promise<BusyFile[]> {
  return (await finder.openPaths()).flatMap((path) => {
    const { size = 0, diskBytes = 0, links } = trees.status(path) ?? {};
    const bytes = Math.min(size, diskBytes);
    return bytes >= MIN_BUSY_BYTES && links === 1 ? [{ path, bytes }] : [];
  });
}

/** Fails before anything is sent that the target would have to delete again. */
async function askForRoom(source: Source, busy: readonly BusyFile[]): Promise<void> {
  const bytes = source.trees.roots.map((_, part) => source.index.dueGrowthOf(part));
  for (const file of busy) bytes[partOf(file.path)]! += file.bytes;
  source.send({ kind: "room", bytes });
  await source.line.receive(Done);
}

async function describeParts({ trees, index }: Source, job: SendJob): Promise<Summary["parts"]> {
  const parts = [];
  for (const [part, { local }] of trees.roots.entries()) {
    const { diskBytes, ...counts } = index.totalsOf(part);
    const { labels, path } = job.parts[part]!;
    const facts = { labels, parents: parentsOf(path), ...counts, ...await birthsIn(local) };
    parts.push({ facts, diskBytes });
  }
  return parts;
}
