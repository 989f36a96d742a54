import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo, ApiNode, FleetInfo } from "@/src/client/api_types.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { confirm } from "../confirm.ts";
import { defineVerb } from "../verb.ts";
import { managerAddress } from "./join_command.ts";
import { shellWord } from "@/src/base/shell_words.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<address>", "This machine's new address, or an interface")
      .value("--listen-addr <address>", "New address to listen on (default unchanged)")
      .value("--data-path-addr <address>", "New address for traffic between containers")
      .flag("--manager", "The address is that of a manager which this node has lost")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nA node follows a new address on the same interface by itself. Use this command for another interface,\n" +
          "or a manager's new public address. Services, secrets and tokens stay, and containers keep running.",
      )
      .examples("fleet address 192.168.1.20", "fleet address --manager 192.168.1.20"),
  async run({ client, env, print }, [address = ""], flags) {
    const { Swarm } = await client.get<ApiInfo>("/info");
    if (!Swarm || Swarm.LocalNodeState === "inactive") {
      throw new FleetError(
        "unavailable",
        "this node is not in a cluster: run fleet init or fleet join",
      );
    }
    const { listenAddr = "", dataPathAddr = "", manager = false } = flags;
    if (manager && (listenAddr || dataPathAddr)) {
      throw new FleetError(
        "invalid",
        "--manager changes no address of this node: omit --listen-addr and --data-path-addr",
      );
    }
    if (!manager) await confirm(env, "Change this node's address?", flags.yes);
    const isOnlyManager = !manager && Swarm.ControlAvailable &&
      ((await client.get<FleetInfo & { Managers?: number }>("/fleet/info")).Managers ?? 1) === 1;
    if (!isOnlyManager) {
      const { Address } = await callMachine(client, undefined, MACHINE_CALLS.address, {
        address,
        listenAddr,
        dataPathAddr,
        manager,
      });
      return print(`This node now ${manager ? "reaches a manager at" : "advertises"} ${Address}.`);
    }
    const others = (await client.get<ApiNode[]>("/nodes")).filter(({ ID }) => ID !== Swarm.NodeID);
    await client.post("/swarm/init", {
      body: {
        ForceNewCluster: true,
        AdvertiseAddr: address,
        ListenAddr: listenAddr,
        ...(dataPathAddr ? { DataPathAddr: dataPathAddr } : {}),
      },
    });
    const { address: reached } = await managerAddress(client);
    print(`Other nodes now reach this manager at ${reached}.`);
    if (others.length === 0) return;
    const names = others.map(({ Spec, Description, ID }) =>
      Spec.Name || Description?.Hostname || ID
    );
    print(`If ${names.join(" or ")} is not ready within a minute, run there:\n`);
    print(`    fleet address --manager ${shellWord(reached)}`);
  },
});
