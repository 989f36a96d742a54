/**
 * Reads the data of a secret or config from where the compose file says: its text, a variable or a
 * file.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { FileRequest } from "@/src/core/stack/convert/convert_files.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { FileEnvironment } from "./file_context.ts";

/**
 * The data of a secret or config in base64. Undefined if a driver supplies the data.
 * @throws FleetError invalid
 */
export async function readData(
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
