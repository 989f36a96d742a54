import { FleetError } from "@/src/base/errors.ts";
import type { ApiSwarm } from "@/src/client/api_types.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { confirm } from "../confirm.ts";
import { fleetInfo } from "@/src/client/nodes.ts";
import { ensureAgent } from "../ensure_agent.ts";
import { choice, parseUint } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { joinInstructions, managerAddress, unlockInstructions } from "./join_command.ts";
import { addExternalCaFlag, addSettingsFlags, changedSettings, withCaFiles } from "./settings.ts";
import { turnWireguardOn } from "../network/wireguard/turn_on.ts";
import { routeInTheWay } from "@/src/model/networks/hidden_routes.ts";

export const verb = defineVerb({
  define: (command) => {
    const own = command
      .value("--advertise-addr <address>", "Address for other nodes (ip or interface[:port])")
      .value("--listen-addr <address>", "Address to listen on (default the agent's)")
      .value("--data-path-addr <address>", "Address for traffic between containers")
      .value("--data-path-port <uint>", "UDP port for that traffic (default 4789)", parseUint)
      .flag("--wireguard", "Connect the nodes by WireGuard, also those behind NAT")
      .flag(
        "--force-new-cluster",
        "Start a new cluster from this node's state alone",
      )
      .flag("-y, --yes", "With --force-new-cluster: do not ask for confirmation")
      .value(
        "--availability <word>",
        "active, pause or drain (default active)",
        choice("active", "pause", "drain"),
      )
      .list("--default-addr-pool <cidr>", "Address range for new networks")
      .value(
        "--default-addr-pool-mask-length <uint>",
        "Prefix length of each new network (default 24)",
        parseUint,
      );
    return addExternalCaFlag(addSettingsFlags(own, true))
      .addHelpText("after", "\nNext, run fleet up in a folder with a compose file.")
      .examples("fleet init", "fleet init --advertise-addr 192.168.10.5");
  },
  async run(context, _args, given) {
    const { client, env } = context;
    const flags = { ...given, ...await withCaFiles(given, (path) => env.readFile(path, "other")) };
    if (flags.defaultAddrPoolMaskLength !== undefined && !flags.defaultAddrPool) {
      throw new FleetError(
        "invalid",
        "--default-addr-pool-mask-length goes only with --default-addr-pool",
      );
    }
    if (flags.forceNewCluster) {
      const question =
        "Continue alone? The other managers are removed from the cluster, and changes that only they have are lost.";
      await confirm(env, question, flags.yes);
    }
    const isNewAgent = await ensureAgent(context);
    const { autolock, ...settings } = flags;
    const id = await client.post<string>("/swarm/init", {
      body: {
        ListenAddr: flags.listenAddr ?? "",
        AdvertiseAddr: flags.advertiseAddr ?? "",
        DataPathAddr: flags.dataPathAddr ?? "",
        DataPathPort: flags.dataPathPort ?? 0,
        ForceNewCluster: flags.forceNewCluster ?? false,
        AutoLockManagers: autolock ?? false,
        Availability: flags.availability ?? "",
        DefaultAddrPool: flags.defaultAddrPool ?? [],
        SubnetSize: flags.defaultAddrPoolMaskLength ?? (flags.defaultAddrPool ? 24 : 0),
        Spec: changedSettings({}, settings),
      },
    }).catch(async (error: unknown) => {
      // Without a system service, this command also brings the agent back after a reboot or upgrade.
      if (!isNewAgent || flags.forceNewCluster || !(await fleetInfo(client))?.NodeID) throw error;
      return undefined;
    });
    if (id === undefined) return context.print("This node is back in its cluster, as it was.");
    context.print(`Swarm initialized: current node (${id}) is now a manager.`);
    const [swarm, { address }] = await Promise.all([
      client.get<ApiSwarm>("/swarm"),
      managerAddress(client),
    ]);
    env.stdout.write(`\n${joinInstructions("worker", swarm.JoinTokens.Worker, address)}\n`);
    context.print(
      "To add a manager to this swarm, run 'fleet join-token manager' and follow the instructions.",
    );
    context.print("");
    if (flags.advertiseAddr) await noteNat(context, address);
    if (flags.defaultAddrPool) await notePools(context, flags.defaultAddrPool);
    // Standard output stays as Docker's, for scripts.
    context.warn(
      "Deploy an app with 'fleet up', and see all apps with 'fleet status'.",
    );
    context.warn("To manage this cluster in a browser, run 'fleet ui enable'.");
    if (autolock) {
      const { UnlockKey } = await client.get<{ UnlockKey: string }>("/swarm/unlockkey");
      env.stdout.write(unlockInstructions(UnlockKey));
    }
    if (flags.wireguard) await turnWireguardOn(context);
  },
});

/** The agent cannot tell the outer address of NAT from a mistyped address. */
async function noteNat({ client, warn }: VerbContext, address: string): Promise<void> {
  const about = await callMachine(client, undefined, MACHINE_CALLS.about, {}).catch(() =>
    undefined
  );
  if (!about?.InnerAddr) return;
  warn(
    `${address} is not on this machine, so NAT must forward it here; if it is wrong, run 'fleet address ADDRESS'.`,
  );
}

/** The pools cannot be changed later, so this is the moment to choose others. */
async function notePools({ client, warn }: VerbContext, pools: readonly string[]): Promise<void> {
  const own = await callMachine(client, undefined, MACHINE_CALLS.health, {}).catch(() => ({}));
  for (const pool of pools) {
    const what = routeInTheWay(pool, own);
    if (!what) continue;
    warn(
      `Warning: the pool ${pool} would cut this node off from ${what}, so networks cannot use that part; for another pool, run 'fleet leave --force' and 'fleet init' again.`,
    );
  }
}
