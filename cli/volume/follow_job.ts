import { FleetError } from "../../src/base/errors.ts";
import type { Volume } from "../../src/model/volume.ts";
import type { JobKind, JobResult } from "../../src/model/volume_backup.ts";
import { segment } from "../../src/client/query.ts";
import { bytesText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";

const LOOK_MS = 500;
const LAST = { backup: "LastBackup", restore: "LastRestore", check: "LastCheck" } as const;
const DOES = { backup: "backing up", restore: "restoring", check: "reading" } as const;

/**
 * Waits until a volume's backup, restore or check has ended.
 * @throws FleetError unavailable if it failed or is stuck, or if its result is unknown
 */
export async function followJob(
  { client, env, warn }: VerbContext,
  name: string,
  id: string,
  kind: JobKind,
): Promise<JobResult> {
  let shown = "";
  for (;;) {
    const volume = await client.get<Volume>(`/fleet/volumes/${segment(name)}`);
    const { Job } = volume;
    if (Job?.ID !== id) {
      const result = volume[LAST[kind]];
      if (result?.ID !== id) {
        throw new FleetError("unavailable", `the end of this ${kind} of ${name} is not known`);
      }
      if (result.Problem === undefined) return result;
      throw new FleetError("unavailable", `the ${kind} of ${name} failed: ${result.Problem}`);
    }
    if (Job.Problem !== undefined) {
      throw new FleetError(
        "unavailable",
        `the restore of ${name} is stuck, so its tasks stay stopped while fleet keeps trying: ${Job.Problem}`,
      );
    }
    const read = kind === "check" && Job.Bytes ? ` (${bytesText(Job.Bytes)})` : "";
    const line = {
      wait: `${name}: waits for other backups`,
      run: `${name}: ${DOES[kind]}${env.stdout.isTTY ? read : ""}`,
      stop: `${name}: ${DOES[kind]}, its tasks are stopped`,
    }[Job.Phase];
    if (line !== shown) warn(line);
    shown = line;
    await env.sleep(LOOK_MS);
  }
}
