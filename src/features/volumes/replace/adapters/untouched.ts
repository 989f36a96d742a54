/**
 * Lets a node prove that a job has changed none of its data, so that the leader may still fail or
 * cancel the job. The proof is a note from just before the replacement, without a journal or an
 * outcome.
 */
import { dirname } from "node:path";
import { syncDirectory } from "@/src/adapters/host/replace_file.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { keyOf, readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { outcomeOf } from "./outcomes.ts";
import type { JobIdentity } from "./replacement_job.ts";

const notePath = (ownFolder: string, name: string): string =>
  `${ownFolder}/untouched/${keyOf(ownFolder, name)}`;

export function noteUntouched(ownFolder: string, job: JobIdentity): void {
  try {
    for (const name of job.names) writeNote(notePath(ownFolder, name), job.at);
  } catch {
    // A full disk is no error. Without its note, data counts as touched, so the job must go on.
  }
}

/**
 * Deletes the notes. Call it before a change that may leave neither a journal nor an outcome. It
 * works on a full disk too.
 */
export function forgetUntouched(ownFolder: string, job: JobIdentity): void {
  const notes = job.names.map((name) => notePath(ownFolder, name)).filter(exists);
  for (const note of notes) {
    Deno.removeSync(note);
    syncDirectory(dirname(note));
  }
}

/** The caller must also check that no journal changes the data. */
export function isStillUntouched(ownFolder: string, job: JobIdentity): boolean {
  return job.names.every((name) =>
    readNote(notePath(ownFolder, name)) === job.at && !outcomeOf(ownFolder, name, job.at)
  );
}
