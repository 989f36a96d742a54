/** The steps of an operation, as a node's disks show them, and a crash in each. */
import { join } from "node:path";
import { exists, namesIn } from "@/src/features/volumes/disks/adapters/folders.ts";
import { readNote } from "@/src/features/volumes/disks/adapters/own_folder.ts";
import { until } from "../../../support/until.ts";
import { type End, freezeEngine } from "../../support/home_server/events.ts";
import type { HomeHost } from "../../support/home_server/home_host.ts";

export type Step = keyof typeof SIGNS;

/** The source of a move waits through all interruptions of its target. */
const STEP_MS = 600_000;

interface Places {
  readonly dataDir: string;
  readonly own: string;
  readonly repository: string;
}

/** Called when the operation begins. Its result is called when the step before has been killed. */
type Sign = (places: Places) => () => () => boolean;

/** The step has begun when a new entry of this folder in `fleet-volumes` has this file. */
const newFile = (folder: string, file: string): Sign => ({ own }) => {
  const marks = () =>
    namesIn(`${own}/${folder}`).map((entry) => join(own, folder, entry, file)).filter(exists)
      .map((path) => `${path} ${Deno.statSync(path).mtime?.getTime()}`);
  const earlier = marks();
  return () => () => marks().some((mark) => !earlier.includes(mark));
};

/** A killed backup begins anew. It saves a live snapshot, the final one, and its record. */
const newSnapshots = (count: number): Sign => ({ repository }) => () => {
  const ids = () => namesIn(`${repository}/snapshots`).filter((id) => /^[0-9a-f]{64}$/.test(id));
  const earlier = ids();
  return () => ids().filter((id) => !earlier.includes(id)).length >= count;
};

const now = (isSo: (places: Places) => boolean): Sign => (places) => () => () => isSo(places);

const SIGNS = {
  "reading": now(({ dataDir }) =>
    namesIn(`${dataDir}/backups`).some((name) => name.startsWith("pass-"))
  ),
  "freezing": now(({ dataDir }) => !!readNote<string[]>(`${dataDir}/frozen.json`)?.length),
  "writing the record": newSnapshots(2),
  "ending the backup": newSnapshots(3),
  "copying a checkpoint": newFile("aside", "ballast"),
  "receiving": newFile("incoming", "landing"),
  "staging": newFile("replacing", "work"),
  "deleting old files": newFile("replaced", ""),
  "moving old files out": newFile("replacing", "journal"),
  "moving new files in": newFile("replacing", "cleared"),
  "tidying up": newFile("replaced", ""),
} as const;

/** Moving the first file needs many more answers of the engine than fit into this time. */
const SLICE_MS = 3;

/**
 * From when the node has all data, lets the engine run only in slices, until the job has passed its
 * point of no return. The engine then stays frozen.
 */
export async function holdBeforeFirstFile(
  host: HomeHost,
  hasPassed: () => Promise<boolean>,
): Promise<End> {
  const own = host.path(`${host.labHost.layout.folder}/docker/fleet-volumes`);
  const hasAll = newFile("untouched", "")({ own, dataDir: "", repository: "" })();
  await until("the node has all data", hasAll, STEP_MS, 2);
  const thaw = await freezeEngine(host);
  await until("the job has passed its point of no return", () => {
    host.labHost.signal("dockerd", "SIGCONT");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SLICE_MS);
    host.labHost.signal("dockerd", "SIGSTOP");
    return hasPassed();
  });
  return thaw;
}

/** Kills the agent in each step, and starts it again. It can reach the next step while it starts. */
export async function interrupt(
  host: HomeHost,
  steps: readonly Step[],
  repository = "",
): Promise<void> {
  const { folder, dataDir } = host.labHost.layout;
  const own = host.path(`${folder}/docker/fleet-volumes`);
  const signs = steps.map((step) => SIGNS[step]({ own, dataDir: host.path(dataDir), repository }));
  let starting: Promise<void> | undefined;
  for (const [i, step] of steps.entries()) {
    const hasBegun = signs[i]!();
    await until(step, () => hasBegun() && host.labHost.pid("agent") !== undefined, STEP_MS, 2);
    await Promise.allSettled([host.labHost.stop("agent", "SIGKILL"), starting]);
    starting = host.labHost.startAgent();
  }
  await starting;
}
