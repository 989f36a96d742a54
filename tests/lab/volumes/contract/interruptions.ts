/** The steps of an operation, as a node's disks show them, and a crash in each. */
import { exists, namesIn } from "../../../../src/features/volumes/adapters/folders.ts";
import { until } from "../../../support/until.ts";
import type { HomeHost } from "../../support/home_server/home_host.ts";
import { join } from "node:path";

export type Step = keyof typeof MARKS;

/** A step has begun when a new entry of this folder in `fleet-volumes` has this file. */
const MARKS = {
  "copying a checkpoint": ["aside", "ballast"],
  "receiving": ["incoming", "landing"],
  "staging": ["replacing", "work"],
  "moving old files out": ["replacing", "journal"],
  "moving new files in": ["replacing", "cleared"],
  "tidying up": ["replaced", ""],
} as const;

/** Kills the agent in each step, and starts it again. It can reach the next step while it starts. */
export async function interrupt(host: HomeHost, steps: readonly Step[]): Promise<void> {
  const own = host.path(`${host.labHost.layout.folder}/docker/fleet-volumes`);
  const marks = (step: Step) => {
    const [folder, file] = MARKS[step];
    return namesIn(`${own}/${folder}`).map((entry) => join(own, folder, entry, file)).filter(exists)
      .map((path) => `${path} ${Deno.statSync(path).mtime?.getTime()}`);
  };
  const earlier = steps.flatMap(marks);
  let starting: Promise<void> | undefined;
  for (const step of steps) {
    const hasBegun = () => marks(step).some((mark) => !earlier.includes(mark));
    await until(step, () => hasBegun() && host.labHost.pid("agent") !== undefined, 120_000, 2);
    await Promise.allSettled([host.labHost.stop("agent", "SIGKILL"), starting]);
    starting = host.labHost.startAgent();
  }
  await starting;
}
