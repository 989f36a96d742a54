import { FleetError } from "../../../src/base/errors.ts";
import type { ApiNode } from "../../api_types.ts";
import type { ApiClient } from "../../client.ts";
import { confirm } from "../../confirm.ts";
import { hostname } from "../../upgrade/nodes.ts";
import type { Verb } from "../../verb.ts";
import { tunnelSettings } from "./ends.ts";

export const verb: Verb<{ readonly yes?: boolean }> = {
  define(command) {
    command.flag("-y, --yes", "Do not ask for confirmation").examples(
      "fleet network wireguard off",
    );
  },
  async run({ client, env, print }, _args, { yes }) {
    if (!await tunnelSettings(client)) return print("WireGuard is off already.");
    await checkManagersMeet(client);
    await confirm(
      env,
      "Turn WireGuard off? Containers on nodes behind NAT lose the other nodes.",
      yes,
    );
    await client.request("DELETE", "/fleet/wireguard");
    print("WireGuard is off. fleet doctor tests the paths between the nodes.");
  },
};

/** Managers that lose each other could not even turn WireGuard on again. */
async function checkManagersMeet(client: ApiClient): Promise<void> {
  const managers = (await client.get<ApiNode[]>("/nodes"))
    .filter(({ ManagerStatus, Status }) => ManagerStatus?.Addr && Status.State === "ready");
  for (const to of managers) {
    for (const from of managers.filter((one) => one !== to)) {
      const query = { address: to.ManagerStatus!.Addr! };
      if ((await client.get<{ ok: boolean }>(`/fleet/nodes/${from.ID}/reach`, { query })).ok) {
        continue;
      }
      throw new FleetError(
        "conflict",
        `${hostname(from)} reaches manager ${
          hostname(to)
        } only through WireGuard: first run fleet node demote ${hostname(to)}`,
      );
    }
  }
}
