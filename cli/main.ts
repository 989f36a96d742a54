import type { CliEnvironment } from "./environment.ts";
import { versionText } from "./version_text.ts";

export type { BackgroundAgent, CliEnvironment, LabCommands } from "./environment.ts";

/**
 * The `fleet` command. `argv` excludes the executable's name. Resolves to the exit code and never
 * rejects. Modules are imported only when they are needed, to keep start-up fast.
 */
export async function runCli(argv: readonly string[], env: CliEnvironment): Promise<number> {
  if (argv.length === 1 && (argv[0] === "--version" || argv[0] === "-v")) {
    env.stdout.write(`${versionText(env.build)}\n`);
    return 0;
  }
  if (argv[0] === "__complete") {
    const { complete } = await import("./completion/complete.ts");
    env.stdout.write(await complete(argv.slice(1), env).catch(() => ""));
    return 0;
  }
  const { runProgram } = await import("./program.ts");
  return await runProgram(argv, env);
}
