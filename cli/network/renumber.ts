import type { ApiNetwork, ApiService } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import type { Renumbering } from "@/src/model/networks/renumbering.ts";
import { confirm } from "../confirm.ts";
import { NotConvergedError } from "../exit_codes.ts";
import { interruptible } from "../interruptible.ts";
import { defineVerb } from "../verb.ts";
import { AGAIN, poll } from "../poll.ts";

const POLLING = { everyMs: 500, maxFailures: 60 };
/** The wait ends when no service has come back for this long. */
const STUCK_MS = 5 * 60_000;
const TELL_EVERY_MS = 3_000;
const MAX_NAMED = 3;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<network>", "Name or id")
      .value("--subnet <cidr>", "New subnet (default a free one, with room to grow)")
      .flag("-d, --detach", "Do not wait until the services run again")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nAll tasks on the network stop, and then start with new addresses. Volumes, names and published\n" +
          "ports stay. A node that is off follows when it is back.",
      ).examples(
        "fleet network renumber ingress",
        "fleet network renumber --subnet 10.9.0.0/20 shop_default",
      ),
  async run({ client, env, print, warn }, [name = ""], { subnet, detach, yes }) {
    const { Id, Name, Ingress } = await client.get<ApiNetwork>(`/networks/${segment(name)}`);
    const which = Ingress ? "with a published port or a domain" : `on ${Name}`;
    await confirm(env, `All services ${which} stop and start again. Continue?`, yes);
    const asked = await client.post<Renumbering>(`/fleet/networks/${Id}/renumber`, {
      body: { Subnet: subnet },
    });
    for (const warning of asked.Warnings) warn(`Warning: ${warning}`);
    const isDone = !detach && await interruptible(env, (signal) => {
      let [told, sinceMs] = ["", env.now()];
      return poll(env, { ...POLLING, signal }, async () => {
        const open = await awaited(client, Id, asked);
        if (open === undefined) return true;
        if (open !== told && env.now() - sinceMs >= TELL_EVERY_MS) {
          warn(`Waiting for ${open}`);
          [told, sinceMs] = [open, env.now()];
        } else if (env.now() - sinceMs > STUCK_MS) {
          throw new NotConvergedError(`${Name} still waits for ${open}: fleet doctor says why`);
        }
        return AGAIN;
      });
    });
    print(`${Name} ${isDone ? "has" : "is moving to"} the subnet ${asked.Subnet}`);
  },
});

/** What is left to happen; undefined once each service runs as many tasks as before. */
async function awaited(
  client: ApiClient,
  networkId: string,
  { Subnet, Running }: Renumbering,
): Promise<string | undefined> {
  const { IPAM } = await client.get<ApiNetwork>(`/networks/${networkId}`);
  if (IPAM?.Config?.[0]?.Subnet !== Subnet) return "its tasks to stop";
  const services = await client.get<ApiService[]>("/services", { query: { status: "true" } });
  const names = services.filter(({ ID, ServiceStatus = {} }) => {
    const { RunningTasks = 0, CompletedTasks = 0, DesiredTasks = 0 } = ServiceStatus;
    return RunningTasks + CompletedTasks < Math.min(Running[ID] ?? 0, DesiredTasks);
  }).map(({ Spec }) => Spec.Name).sort();
  if (names.length === 0) return undefined;
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  return `${names.slice(0, MAX_NAMED).join(", ")}${more} to start`;
}
