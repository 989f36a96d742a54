import { FleetError, withCause } from "@/src/base/errors.ts";

const MAX_OUTPUT_CHARS = 300;

/**
 * Runs the user's program that sets or removes a TXT record.
 * @throws FleetError unavailable if the program fails or cannot be started. The message includes
 * the end of the program's output.
 */
export async function runHook(
  program: string,
  args: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const command = new Deno.Command(program, {
    args: [...args],
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    signal,
  });
  const { code, stdout, stderr } = await command.output().catch((error: unknown) => {
    throw new FleetError("unavailable", withCause(`${program} cannot be started`, error));
  });
  if (code === 0) return;
  const words = new TextDecoder().decode(stderr.length > 0 ? stderr : stdout).trim();
  throw new FleetError(
    "unavailable",
    `${program} ended with code ${code}${words && `: ${words.slice(-MAX_OUTPUT_CHARS)}`}`,
  );
}
