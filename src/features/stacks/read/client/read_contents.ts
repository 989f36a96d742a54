/** Reads the data of a stack's secrets and configs, for the request that deploys it. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { DesiredStack } from "@/src/core/stack/convert/desired.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { usedFiles } from "@/src/core/stack/plan/references.ts";
import { neededServices } from "@/src/core/stack/load/unread_files.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { FileContext, FileEnvironment } from "./file_context.ts";
import type { ComposeFlags } from "./find_compose.ts";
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

/**
 * The data of a secret or config in base64. Undefined if a driver supplies the data.
 * @throws FleetError invalid
 */
async function readData(
  { env }: { readonly env: Pick<FileEnvironment, "readFile"> },
  { kind, name, entry }: FileRequest,
  lookup: Lookup,
): Promise<string | undefined> {
  if (entry.driver !== undefined) return undefined;
  if (entry.content !== undefined) return new TextEncoder().encode(entry.content).toBase64();
  if (entry.environment !== undefined) {
    const value = lookup(entry.environment);
    if (value === undefined) {
      throw new FleetError(
        "invalid",
        `${kind} ${name}: the variable ${entry.environment} with its data is not set`,
      );
    }
    return new TextEncoder().encode(value).toBase64();
  }
  try {
    return (await env.readFile(entry.file ?? "", "secret")).toBase64();
  } catch (error) {
    throw new FleetError("invalid", `${kind} ${name}: ${entry.file}: ${messageOf(error)}`);
  }
}
