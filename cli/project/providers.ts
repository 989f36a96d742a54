/** Runs the programs of services with `provider`, by Docker Compose's protocol. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import type { Provide, Provider } from "@/src/features/stacks/read/client/providers.ts";
import { isClone } from "@/src/features/stacks/records/is_clone.client.ts";
import type { VerbContext } from "../verb.ts";

type Step = "up" | "stop" | "down";
type Metadata = Partial<Record<Step, { parameters?: readonly { name: string }[] | null }>>;

const MAX_OUTPUT_CHARS = 1024 * 1024;

/** @throws FleetError if the program is missing, or reports a failure */
export const providing = (context: VerbContext, step: Step): Provide => async (provider) => {
  const { project, key, program, options } = provider;
  // No seal holds a program of this machine, and its options name what the original uses.
  if (await isClone(context.client, project)) {
    context.warn(`Leaving out ${key}: a clone runs no provider`);
    return {};
  }
  const described = await run(context, provider, ["metadata"]);
  const metadata = (described.code === 0 && maybeJson(described.text) || {}) as Metadata;
  if (step === "stop" && !metadata.stop) return {};
  // Without metadata, every step gets all options.
  const flags = options.filter(([option]) =>
    !metadata.up || metadata[step]?.parameters?.some(({ name }) => name === option)
  ).map(([option, value]) => `--${option}=${value}`);
  context.warn(`Running ${program} ${step} for ${key}`);
  const args = [`--project-name=${project}`, step, ...flags, key];
  const { code, text } = await run(context, provider, args);
  const failure = (why: string) =>
    new FleetError("unavailable", withCause(`the provider ${program} has failed for ${key}`, why));
  const variables: Record<string, string> = {};
  for (const line of text.split("\n").filter((one) => one.trim() !== "")) {
    const { type = "info", message = line } = Object(maybeJson(line)) as Record<string, string>;
    const [name = "", ...value] = String(message).split("=");
    if (type === "error") throw failure(message);
    if (type === "info") context.warn(`${key}: ${message}`);
    if (type === "setenv") variables[`${key.toUpperCase()}_${name}`] = value.join("=");
    if (type === "rawsetenv") variables[name] = value.join("=");
  }
  if (code !== 0) throw failure(`it has ended with ${code}`);
  return variables;
};

async function run({ env }: VerbContext, provider: Provider, args: readonly string[]) {
  const { key, program, variables } = provider;
  let text = "";
  const output = (more: string) => void (text += text.length > MAX_OUTPUT_CHARS ? "" : more);
  const code = await env.runProgram(program, ["compose", ...args], { variables, output });
  if (code === undefined) {
    throw new FleetError(
      "unavailable",
      `the provider ${program} of ${key} is no program on this machine: put it on the PATH`,
    );
  }
  if (text.length <= MAX_OUTPUT_CHARS) return { code, text };
  throw new FleetError("invalid", `the provider ${program} has printed more than 1 MiB`);
}
