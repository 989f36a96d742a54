/** The program that the launchers start for `fleet agent`. It runs `src/wiring/agent_main.ts`. */
import { ScriptPack } from "./script_pack.ts";

const pack = new ScriptPack(new URL("./agent.pack", import.meta.url));
const main = pack.load("./agent_main.js").default as () => Promise<number>;
Deno.exit(await main());
