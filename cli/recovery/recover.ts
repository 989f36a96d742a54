import type { ApiInfo, ApiNode, FleetInfo } from "@/src/client/api_types.ts";
import type { ManagerCounts } from "@/src/model/cluster/tolerance.ts";
import { confirm } from "../confirm.ts";
import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";
import { withCause } from "@/src/base/errors.ts";

export const verb = defineVerb({
  define: (command) =>
    command
      .flag("--dry-run", "Only show the problem and the recovery steps")
      .value("--advertise-addr <address>", "New address of this manager for other nodes")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nRun it on a remaining manager. If a majority answers, it changes nothing. Otherwise it asks, and then\n" +
          "this manager continues alone with its own state; the other managers become workers.",
      )
      .examples("fleet recover --dry-run", "fleet recover"),
  async run({ client, env, print }, _args, flags) {
    const [{ Swarm }, fleet] = await Promise.all([
      client.get<ApiInfo>("/info"),
      client.get<ManagerCounts>("/fleet/info"),
    ]);
    const state = Swarm?.LocalNodeState ?? "inactive";
    if (state !== "active" || !Swarm?.ControlAvailable) {
      for (const line of elsewhere(state, Swarm?.Error, addresses(Swarm?.RemoteManagers))) {
        print(line);
      }
      return EXIT.failed;
    }
    const nodes = await client.get<ApiNode[]>("/nodes");
    const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus);
    print("1. The managers, as this node sees them:");
    for (const { ID, Spec, Description, ManagerStatus, Status } of managers) {
      const own = ID === Swarm.NodeID ? " (this node)" : "";
      const seen = ID === Swarm.NodeID ? "reachable" : ManagerStatus!.Reachability ?? "unknown";
      print(
        `   ${Spec?.Name || (Description?.Hostname ?? ID)}${own}: ${seen}, ${
          ManagerStatus!.Addr
        }, ${Status.State}`,
      );
    }
    print(`   ${fleet.Tolerance}`);
    const total = fleet.Voters ?? managers.length;
    const needed = Math.floor(total / 2) + 1;
    if ((fleet.ManagersReachable ?? 0) >= needed) {
      print("\nA majority answers: there is nothing to recover.");
      return EXIT.ok;
    }
    print("\n2. Bring managers back first, if you can:");
    print(`   ${needed} of ${total} make a majority, and then nothing is lost.`);
    print("   Start the machines, then the agents (systemctl start fleet), then check the network");
    print("   between them (TCP 2377). fleet status shows which apps run meanwhile.");
    print("\n3. If they are lost, this manager can continue alone:");
    print("   - it keeps all services, networks, secrets, configs and tokens that it has;");
    print("   - changes that only the lost managers had are lost;");
    print("   - the other managers become workers, and join as such when they are back;");
    print("   - if the others still have a majority somewhere, there will be two clusters.");
    if (flags.dryRun) {
      print("\nNothing was changed. To recover: fleet recover");
      return EXIT.ok;
    }
    await confirm(env, "\nContinue with this manager alone?", flags.yes);
    await client.post("/swarm/init", {
      body: { ForceNewCluster: true, AdvertiseAddr: flags.advertiseAddr ?? "" },
    });
    const after = await client.get<FleetInfo>("/fleet/info");
    print(`\nDone. ${after.Tolerance}.`);
    print('Next: "fleet node ls"; remove lost nodes with "fleet node rm --force NODE"; add two');
    print('managers with "fleet join-token manager"; then make a backup with "fleet backup FILE".');
    return EXIT.ok;
  },
});

function addresses(managers: readonly { readonly Addr: string }[] | null | undefined): string[] {
  return (managers ?? []).map(({ Addr }) => Addr);
}

/** Advice for a node that cannot recover the cluster. */
function elsewhere(state: string, error: string | undefined, managers: readonly string[]) {
  if (state === "active") {
    return [
      "This node is a worker; run this on one of the managers.",
      `Its managers are: ${managers.join(", ") || "none"}.`,
      'If all managers are lost: "fleet leave --force" here, then "fleet restore FILE" from a backup.',
    ];
  }
  if (state === "locked") return ['This manager is locked: "fleet unlock" first.'];
  if (state === "error") {
    return [
      withCause("This node's manager or worker is not running", error ?? "unknown"),
      "Take the first way that is open to you. None of them deletes volumes or folders of apps.",
      "1. Fix the cause (disk space, a file's mode, what the error says), and restart the agent.",
      "Before any other way, copy the agent's data directory: leaving erases the cluster's state here.",
      '2. While another manager runs: "fleet leave --force" here, and join again.',
      '3. If it was the only one, with a backup: "fleet leave --force", then "fleet restore FILE".',
      "   The changes after the backup are lost.",
      '4. Without a backup: "fleet leave --force", "fleet init", then "fleet up" for each project.',
      "   Accounts, histories and all else that is in no project's files are lost.",
    ];
  }
  return [
    "This node is not in a cluster.",
    'From a backup: "fleet restore FILE". Otherwise run this on a remaining manager.',
  ];
}
