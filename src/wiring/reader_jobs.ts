import { serveJobs } from "../adapters/reader/protocol.ts";
import { readPasted, withoutSecretValues } from "../core/stack/pasted.ts";
import type { RepoStackPlace } from "../features/repos/wiring/repo_stack.ts";

export const READER_JOBS = {
  readPasted,
  withoutSecretValues,
  readRepoStack: async (place: RepoStackPlace) =>
    await (await import("../features/repos/wiring/repo_stack.ts")).readRepoStack(place),
};

/** Implements the hidden command `fleet __read-files`. Returns the exit code. */
export async function readFiles(): Promise<number> {
  await serveJobs(READER_JOBS);
  return 0;
}
