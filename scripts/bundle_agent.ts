/**
 * Bundles `fleet agent` into a folder; the entry is `agent_main.js`.
 *
 *     deno run -A scripts/bundle_agent.ts FOLDER
 *
 * An agent reads all files of its bundle at start-up (see `COMMAND_FLAGS` in `bundle.ts`). Deno
 * then keeps the text of each file in memory, plus about 1.3 KB per import. V8 keeps a second copy
 * of the text. To save memory, the agent has its own bundle, which is minified and lacks the other
 * commands.
 */
import { minify } from "terser";
import { splitBundle } from "./split_bundle.ts";

/**
 * Removes comments and spaces. To keep stack traces readable, it does not inline functions or
 * shorten names. Even variables keep their names, because the terser option that shortens them also
 * renames classes and private methods.
 */
export async function minified(script: string): Promise<string> {
  const { code } = await minify(script, {
    module: true,
    compress: false,
    mangle: false,
    // A single character beyond Latin-1 would make V8 store the text with two bytes per character.
    format: { ascii_only: true },
  });
  return code!;
}

if (import.meta.main) {
  const [folder] = Deno.args;
  if (folder === undefined) {
    console.error("usage: bundle_agent.ts FOLDER");
    Deno.exit(2);
  }
  await Deno.mkdir(folder, { recursive: true });
  for (const [name, script] of await splitBundle("src/wiring/agent_main.ts")) {
    await Deno.writeTextFile(`${folder}/${name}`, await minified(script));
  }
}
