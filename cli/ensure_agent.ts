import { FleetError } from "@/src/base/errors.ts";
import { agentOptions } from "./agent_flags.ts";
import { parseHost } from "@/src/client/client.ts";
import type { VerbContext } from "./verb.ts";
import { AGAIN, poll } from "./poll.ts";

/** An agent that does not answer within this time has failed to start. */
const START_TIMEOUT_MS = 15_000;
const POLL_MS = 50;

/**
 * Starts an agent in the background if none answers on the local unix socket, and tells the user.
 * @returns whether it has started one
 * @throws FleetError unavailable if a remote or TCP agent does not answer, timeout if the newly
 * started agent does not answer
 */
export async function ensureAgent(context: VerbContext): Promise<boolean> {
  const { env, client, via } = context;
  const { socket } = parseHost(client.host);
  if (await client.ping()) return false;
  // The socket of an SSH tunnel is local, but its agent runs on the other machine. So do not start
  // an agent here.
  if (via !== undefined) {
    throw new FleetError(
      "unavailable",
      `no fleet agent answers on ${via}; start it there, for example with systemctl start fleet`,
    );
  }
  if (socket === undefined) {
    throw new FleetError("unavailable", `no fleet agent answers at ${client.host}`);
  }
  const options = { ...agentOptions({}, (name) => env.variable(name)), socket };
  const agent = await env.startAgentInBackground(options);
  context.warn(
    `No agent was running: started one in the background (pid ${agent.pid}, log ${agent.logFile}).`,
  );
  const deadline = env.now() + START_TIMEOUT_MS;
  return await poll(env, { everyMs: POLL_MS }, async () => {
    if (await client.ping()) return true;
    if (env.now() < deadline) return AGAIN;
    throw new FleetError(
      "timeout",
      `the agent did not answer within ${START_TIMEOUT_MS / 1000} s; its log is ${agent.logFile}`,
    );
  });
}
