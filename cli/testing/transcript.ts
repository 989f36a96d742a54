import { runCli } from "../main.ts";
import { type Answer, FakeAgent } from "./fake_agent.ts";
import { FakeEnvironment } from "./fake_environment.ts";

/** Runs command lines in sequence, as if typed by one user, and returns them with their output. */
export async function transcript(
  cases: readonly (readonly string[])[],
  answer: Answer,
  files: Readonly<Record<string, string>> = {},
): Promise<string> {
  await using agent = new FakeAgent(answer);
  const env = new FakeEnvironment({
    files,
    variables: { HOME: "/home/ann", FLEET_HOST: agent.host },
  });
  let text = "";
  for (const args of cases) {
    const [out, err, calls] = [env.out.text.length, env.err.text.length, env.labCalls.length];
    const code = await runCli(args, env);
    const said = env.err.text.slice(err);
    text += `$ fleet ${args.join(" ")}\n${env.out.text.slice(out)}`;
    if (said !== "") text += `[stderr] ${said}`;
    for (const call of env.labCalls.slice(calls)) text += `[lab] ${JSON.stringify(call)}\n`;
    text += code === 0 ? "\n" : `[exit ${code}]\n\n`;
  }
  return text.replaceAll(agent.host, "unix:///run/fleet/fleet.sock");
}
