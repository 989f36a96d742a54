import { FleetError, messageOf } from "../src/base/errors.ts";
import type { CliEnvironment } from "./environment.ts";

/**
 * Reads the first line of the file that `flag` names, such as a file with a password.
 * @throws FleetError invalid if the file cannot be read
 */
export async function firstLine(
  env: Pick<CliEnvironment, "readFile">,
  flag: string,
  path: string,
): Promise<string> {
  try {
    return new TextDecoder().decode(await env.readFile(path)).split(/\r?\n/, 1)[0] ?? "";
  } catch (error) {
    throw new FleetError("invalid", `${flag}: cannot read ${path}: ${messageOf(error)}`);
  }
}
