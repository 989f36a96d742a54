/**
 * Bundles `fleet agent` into a folder: `agent.pack` has its code, and `agent_main.js` runs it.
 *
 *     deno run -A scripts/bundle_agent.ts FOLDER
 *
 * V8 keeps the text of every loaded chunk in memory. So the agent has its own bundle, which is
 * minified and lacks the other commands.
 */
import { packScripts } from "./pack_scripts.ts";
import { splitBundle } from "./split_bundle.ts";

const [folder] = Deno.args;
if (folder === undefined) {
  console.error("usage: bundle_agent.ts FOLDER");
  Deno.exit(2);
}
await Deno.mkdir(folder, { recursive: true });
const chunks = await splitBundle("src/wiring/agent_main.ts");
await Deno.writeTextFile(`${folder}/agent.pack`, await packScripts(chunks));
const loader = await splitBundle("scripts/agent_loader.ts");
await Deno.writeTextFile(`${folder}/agent_main.js`, loader.get("agent_loader.js")!);
