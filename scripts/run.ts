import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../", import.meta.url));

/** Returns the absolute path of `path` in the checkout. */
export function fromRoot(path: string): string {
  return ROOT + path;
}

/** Runs a program that inherits this process's stdout and stderr. Rejects if the program fails. */
export async function run(
  argv: readonly string[],
  options: { cwd?: string; env?: Record<string, string>; stdout?: "null" } = {},
): Promise<void> {
  const [command, ...args] = argv;
  const { code, signal } = await new Deno.Command(command!, {
    args,
    stdin: "null",
    stdout: "inherit",
    stderr: "inherit",
    ...options,
  }).output();
  if (code !== 0) throw new Error(`${command} ${args.join(" ")}: ${signal ?? `exit code ${code}`}`);
}
