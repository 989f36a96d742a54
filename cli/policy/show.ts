import type { Policy } from "@/src/model/cluster/cluster.ts";
import { Blocks } from "../render/blocks.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) => addJsonFlag(command).examples("fleet policy show"),
  run: (context, _args, { format }) => showPolicy(context, format),
});

/**
 * Prints the cluster's policy. The policy is specific to fleet and is not part of Docker's
 * settings.
 */
export async function showPolicy(
  { client, env, print }: VerbContext,
  format?: string,
): Promise<void> {
  const policy = await client.get<Required<Policy>>("/fleet/policy");
  if (format === "json") return printJson({ print }, policy);
  const allowed = (on: boolean) => on ? "allowed" : "refused";
  env.stdout.write(
    new Blocks().line("Rebalance", policy.Rebalance)
      .line("Moves per minute", String(policy.MovesPerMinute))
      .line("Privileged containers", allowed(policy.Privileged))
      .line("Devices of hosts", allowed(policy.Devices))
      .line("Host access", `for ${policy.HostAccess}`)
      .line(
        "Volumes",
        policy.Volumes === "stay"
          ? "tasks wait for the node with their data"
          : "tasks start elsewhere without their data",
      )
      .line("Image cleanup", policy.ImageCleanup ? `at ${policy.ImageCleanup}% of the disk` : "off")
      .toString(),
  );
}
