import { FleetError } from "@/src/base/errors.ts";
import { configText } from "@/src/core/stack/write/config_text.ts";
import { runningFile } from "@/src/core/stack/write/running_file.ts";
import type { ApiConfig, ApiNetwork, ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { addJsonFlag } from "../json_flag.ts";
import { printFile } from "./print_file.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).argument("<stack>", "Name").examples(
      "fleet stack export shop > shop.yaml",
    ),
  async run(context, [stack = ""], { format }) {
    const { client, warn } = context;
    const query = { filters: filtersText([], stackFilter(stack)) };
    const [services, networks, configs] = await Promise.all([
      client.get<ApiService[]>("/services", { query }),
      client.get<ApiNetwork[]>("/networks"),
      client.get<ApiConfig[]>("/configs", { query }),
    ]);
    if (services.length === 0) {
      throw new FleetError("not-found", `nothing found in stack: ${stack}`);
    }
    const file = runningFile(stack, {
      services: services.map(({ Spec }) => Spec).filter((spec) => !isOneOff(spec)),
      networks: [...networks, ...await unlistedNetworks(client, services, networks)],
      configs: configs.map(({ Spec }) => Spec),
    });
    if (Object.keys(file.secrets).length > 0) {
      const list = Object.values(file.secrets).map(({ name }) => name).join(", ");
      warn(
        `The data of secrets cannot be exported: the file needs these secrets to exist (${list})`,
      );
    }
    printFile(context, configText(file), format);
  },
});

/** The cluster's `host`, `none` and `bridge` that services use. Lists have only the engine's. */
async function unlistedNetworks(
  client: ApiClient,
  services: readonly ApiService[],
  listed: readonly { readonly Id: string; readonly Name: string }[],
): Promise<{ Id: string; Name: string }[]> {
  const used = services.flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? [])
    .map(({ Target = "" }) => Target)
    .filter((target) => !listed.some(({ Id, Name }) => Id === target || Name === target));
  const found: ApiNetwork[] = [];
  for (const id of new Set(used)) {
    try {
      found.push(await client.get<ApiNetwork>(`/networks/${id}`, { query: { scope: "swarm" } }));
    } catch (error) {
      if (!(error instanceof FleetError && error.kind === "not-found")) throw error;
    }
  }
  return found.map(({ Id, Name }) => ({ Id, Name }));
}
