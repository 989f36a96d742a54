/**
 * Returns the command that launches another instance of this program. The command either runs the
 * compiled executable, or runs Deno with the npm package or the source code.
 */
export function ownCommand(): { command: string; args: string[] } {
  const launcher = Deno.env.get("FLEET_EXECUTABLE");
  if (launcher) return { command: launcher, args: [] };
  if (Deno.build.standalone) return { command: Deno.execPath(), args: [] };
  const flags = npmFlags();
  const main = `${import.meta.dirname}/${flags ? "main.js" : "../../main.ts"}`;
  return { command: Deno.execPath(), args: [...(flags ?? ["run", "-A", "--quiet"]), main] };
}

/**
 * The flags with which npm's launcher starts Deno; undefined if fleet does not run from the npm
 * package.
 */
function npmFlags(): string[] | undefined {
  try {
    return JSON.parse(Deno.readTextFileSync(new URL("./flags.json", import.meta.url)));
  } catch {
    return undefined;
  }
}
