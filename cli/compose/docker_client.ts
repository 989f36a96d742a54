import { FleetError } from "@/src/base/errors.ts";
import { dockerAccess } from "@/src/features/stacks/build/client/choose_builder.ts";
import type { VerbContext } from "../verb.ts";

/**
 * Runs Docker's client with this process's streams, against the same agent and as the same person.
 * @returns its exit code
 * @throws FleetError unavailable if it is not installed
 */
export async function runDocker(
  { client, env }: VerbContext,
  args: readonly string[],
  { inheritsInput = false } = {},
): Promise<number> {
  using docker = await dockerAccess(client);
  const code = await env.runProgram("docker", args, { variables: docker.variables, inheritsInput });
  if (code !== undefined) return code;
  throw new FleetError(
    "unavailable",
    `the program docker, which fleet needs for ${args[0]}, is not installed: install it`,
  );
}
