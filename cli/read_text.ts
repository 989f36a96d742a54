import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { CliEnvironment } from "./environment.ts";

type Files = Pick<CliEnvironment, "readFile">;

/** @throws FleetError invalid if the file cannot be read; the message begins with `flag`, if given */
export async function readText(env: Files, path: string, flag?: string): Promise<string> {
  try {
    return new TextDecoder().decode(await env.readFile(path, "other"));
  } catch (error) {
    const start = flag === undefined ? "" : `${flag}: `;
    throw new FleetError("invalid", `${start}cannot read ${path}: ${messageOf(error)}`);
  }
}

/**
 * Reads the first line of the file that `flag` names, such as a file with a password.
 * @throws FleetError invalid if the file cannot be read
 */
export async function firstLine(env: Files, flag: string, path: string): Promise<string> {
  return (await readText(env, path, flag)).split(/\r?\n/, 1)[0] ?? "";
}
