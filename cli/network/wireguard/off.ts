import { FleetError } from "@/src/base/errors.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { confirm } from "../../confirm.ts";
import { hostname } from "@/src/client/nodes.ts";
import { defineVerb } from "../../verb.ts";
import { tunnelSettings } from "./ends.ts";

export const verb = defineVerb({
  define: (command) =>
    command.flag("-y, --yes", "Do not ask for confirmation").examples(
      "fleet network wireguard off",
    ),
  async run({ client, env, print }, _args, { yes }) {
    if (!await tunnelSettings(client)) return print("WireGuard is off already.");
    await checkManagersMeet(client);
    await confirm(
      env,
      "Turn WireGuard off? Containers lose the other nodes across NAT or a public network, and on the networks of your own HTTPS proxy.",
      yes,
    );
    await client.request("DELETE", "/fleet/wireguard");
    print("WireGuard is off. fleet doctor tests the paths between the nodes.");
  },
});

/** A node that loses its managers could not even learn that WireGuard is on again. */
async function checkManagersMeet(client: ApiClient): Promise<void> {
  const ready = (await client.get<ApiNode[]>("/nodes"))
    .filter(({ Status }) => Status.State === "ready");
  for (const to of ready.filter(({ ManagerStatus }) => ManagerStatus?.Addr)) {
    const { Addr: address = "", Leader } = to.ManagerStatus!;
    for (const from of ready.filter((one) => one !== to && (one.ManagerStatus || Leader))) {
      const { ok, tunnelled } = await callMachine(client, from.ID, MACHINE_CALLS.reach, {
        address,
      });
      if (ok && !tunnelled) continue;
      const [name, manager] = [hostname(from), hostname(to)];
      const wayOut = from.ManagerStatus
        ? `run fleet node demote ${manager}`
        : `forward its port, and run fleet address --manager PUBLIC-ADDRESS on ${name}`;
      throw new FleetError(
        "conflict",
        `${name} reaches manager ${manager} only through WireGuard: first ${wayOut}`,
      );
    }
  }
}
