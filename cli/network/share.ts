import { segment } from "@/src/client/query.ts";
import type {
  ShareAnswer,
  ShareProgress,
} from "@/src/features/stacks/networks/local_network.model.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { confirm } from "../confirm.ts";
import { NotConvergedError } from "../exit_codes.ts";
import { leavable } from "../jobs/follow.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { AGAIN, poll } from "../poll.ts";

const POLLING = { everyMs: 500, maxFailures: 60 };
/** The wait ends when nothing has changed for this long. */
const STUCK_MS = 5 * 60_000;
const TELL_EVERY_MS = 3_000;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<network>", "Name of a network from docker network create")
      .flag("--dry-run", "Only say what would change")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nThe network keeps its name and subnet, and the apps on it can then run on any node. Their services get new\n" +
          "containers. Your own containers keep running, and are connected again. Local networks of that name on other\n" +
          "nodes become a part of it. The cluster finishes the change by itself, also after a power cut.",
      ).examples("fleet network share proxy"),
  async run(context, [name = ""], { dryRun, yes }) {
    const { client, env, print } = context;
    const path = `/fleet/networks/${segment(name)}/share`;
    const plan = await client.post<ShareAnswer>(path, { body: { DryRun: true } });
    const hasWork = plan.Nodes.length + plan.Services.length > 0;
    if (hasWork) showPlan(context, name, plan);
    if (hasWork && dryRun) return;
    if (hasWork) {
      await confirm(env, `Share ${name}?`, yes);
      await client.post(path, { body: {} });
    }
    const farewell = () => [
      `The change continues in the background. To wait for it: fleet network share ${
        shellWord(name)
      }`,
    ];
    if (!dryRun) await leavable(context, farewell, (signal) => untilShared(context, path, signal));
    print(`${name} is a network of the cluster, with the subnet ${plan.Subnet}`);
  },
});

function showPlan({ print, warn }: VerbContext, name: string, plan: ShareAnswer): void {
  const { Nodes, Subnet, Services, Containers, Warnings } = plan;
  if (Nodes.length > 0) {
    print(`network ${name} of ${Nodes.join(", ")}: becomes one of the cluster, with ${Subnet}`);
  }
  for (const service of Services) print(`service ${service}: gets a new container`);
  for (const container of Containers) print(`container ${container}: is connected again`);
  for (const warning of Warnings) warn(`warning: ${warning}`);
}

async function untilShared(
  { client, env, warn }: VerbContext,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  let told = "";
  let toldAtMs = env.now();
  await poll(env, { ...POLLING, signal }, async () => {
    const { Awaited } = await client.get<ShareProgress>(path);
    if (Awaited.length === 0) return;
    const awaited = Awaited.join(", ");
    const silentMs = env.now() - toldAtMs;
    if (awaited !== told && silentMs >= TELL_EVERY_MS) {
      warn(`Waiting for ${awaited}`);
      told = awaited;
      toldAtMs = env.now();
    } else if (silentMs > STUCK_MS) {
      throw new NotConvergedError(`the cluster still waits for ${awaited}: see fleet doctor`);
    }
    return AGAIN;
  });
}
