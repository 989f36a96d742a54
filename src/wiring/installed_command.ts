export interface Command {
  readonly command: string;
  readonly args: string[];
}

/**
 * Returns the command that launches the installed program, which an upgrade may have replaced. The
 * command either runs the compiled executable, or runs Deno with the npm package or the source code.
 */
export function installedCommand(): Command {
  const launcher = Deno.env.get("FLEET_EXECUTABLE");
  if (launcher) return { command: launcher, args: [] };
  if (Deno.build.standalone) return { command: Deno.execPath(), args: [] };
  const flags = bundleFlags();
  const main = `${import.meta.dirname}/${flags ? "main.js" : "../../main.ts"}`;
  return { command: Deno.execPath(), args: [...(flags ?? ["run", "-A", "--quiet"]), main] };
}

/** The flags with which Deno runs the bundle; undefined if fleet runs from source. */
export function bundleFlags(): string[] | undefined {
  try {
    return JSON.parse(Deno.readTextFileSync(new URL("./flags.json", import.meta.url)));
  } catch {
    return undefined;
  }
}
