/** Reads the data of a stack's secrets and configs, for the request that deploys it. */
import { FleetError } from "@/src/base/errors.ts";
import type { DesiredStack } from "@/src/core/stack/convert/desired.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { usedFiles } from "@/src/core/stack/plan/references.ts";
import { neededServices } from "@/src/core/stack/load/unread_files.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { FileContext } from "./file_context.ts";
import type { ComposeFlags } from "./find_compose.ts";
import { readData } from "./read_data.ts";
import type { FileRequest } from "@/src/core/stack/convert/convert_files.ts";

/**
 * A request has at most this much data of secrets and configs, in base64. The sum needs a limit,
 * because many secrets can name the same file.
 */
const MAX_CONTENT_CHARS = 32 * 1024 * 1024;

/** The data in base64, by `secret NAME` or `config NAME`. */
export async function readContents(
  context: FileContext,
  files: readonly FileRequest[],
  stack: string,
  lookup: Lookup,
): Promise<Record<string, string>> {
  const contents: Record<string, string> = {};
  let chars = 0;
  for (const file of files) {
    const data = await readData(context, file, lookup);
    if (data === undefined) continue;
    contents[`${file.kind} ${file.name}`] = data;
    chars += data.length;
    if (chars > MAX_CONTENT_CHARS) {
      throw new FleetError(
        "invalid",
        `the secrets and configs of ${stack} are too large: use fewer`,
      );
    }
  }
  return contents;
}

/** The secrets and configs of the services that the command starts. */
export function filesToRead(
  desired: DesiredStack,
  file: StackFile,
  { needs }: ComposeFlags,
): readonly FileRequest[] {
  if (!needs) return desired.files;
  const names = neededServices(file, needs).map((key) => stackService(desired.name, key));
  return usedFiles(desired.files, desired.services.filter(({ Name }) => names.includes(Name!)));
}
