import { type Jobs, serveJobs } from "../adapters/reader/protocol.ts";
import { imageLines } from "../core/stack/write/image_lines.ts";
import { withoutSecretValues } from "../core/stack/load/pasted.ts";
import { readProject } from "../core/stack/load/pasted_project.ts";

async function featureJobs(): Promise<Jobs> {
  const { FEATURES } = await import("./features.ts");
  return Object.assign({}, ...FEATURES.map(({ readerJobs }) => readerJobs));
}

/** Implements the hidden command `fleet __read-files`. Returns the exit code. */
export async function readFiles(): Promise<number> {
  await serveJobs({ readProject, withoutSecretValues, imageLines }, featureJobs);
  return 0;
}
