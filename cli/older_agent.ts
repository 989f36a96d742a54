/** npm replaces the command line, but leaves the running agent as it is. */
import { isOlder } from "@/src/base/versions.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { parseHost } from "@/src/client/client.ts";
import { fleetInfo } from "@/src/client/fleet_info.ts";
import { agentOptions } from "./agent_flags.ts";
import type { VerbContext } from "./verb.ts";

/** The hint must not hold up a command whose agent is stuck. */
const TIMEOUT_MS = 1_000;

/** Says how to restart this machine's agent, if it is from an earlier npm package. Never rejects. */
export async function warnOfOlderAgent({ client, env, via, warn }: VerbContext): Promise<void> {
  if (via !== undefined || parseHost(client.host).socket === undefined) return;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const { BuildKind, Version } = await fleetInfo(client, { signal }).catch(() => undefined) ?? {};
  if (BuildKind !== "npm" || !Version || !isOlder(Version, env.build.version)) return;
  const lock = shellWord(`${agentOptions({}, (name) => env.variable(name)).dataDir}/lock`);
  warn(`warning: npm has installed fleet ${env.build.version}, but the agent still is ${Version}.`);
  warn(`As root, stop it (the apps keep running): kill $(cat ${lock})`);
  warn("Then start the new one: fleet init, or fleet agent with your own flags");
}
