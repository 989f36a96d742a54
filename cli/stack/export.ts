import { FleetError } from "../../src/base/errors.ts";
import { configText } from "../../src/core/stack/config_text.ts";
import { runningFile } from "../../src/core/stack/running.ts";
import type { ApiConfig, ApiService } from "../../src/client/api_types.ts";
import type { FullNetwork } from "../import/plan.ts";
import { filtersText } from "../../src/client/query.ts";
import type { Verb } from "../verb.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { unlistedNetworks } from "./observe.ts";
import { addJsonFlag } from "../json_flag.ts";
import type { JsonFlag } from "../json_flag.ts";
import { printFile } from "./print_file.ts";

export const verb: Verb<JsonFlag> = {
  define(command) {
    addJsonFlag(command).argument("<stack>", "Name").examples(
      "fleet stack export shop > shop.yaml",
    );
  },
  async run(context, [stack = ""], { format }) {
    const { client, warn } = context;
    const query = { filters: filtersText([], stackFilter(stack)) };
    const [services, networks, configs] = await Promise.all([
      client.get<ApiService[]>("/services", { query }),
      client.get<FullNetwork[]>("/networks"),
      client.get<ApiConfig[]>("/configs", { query }),
    ]);
    if (services.length === 0) {
      throw new FleetError("not-found", `nothing found in stack: ${stack}`);
    }
    const file = runningFile(stack, {
      services: services.map(({ Spec }) => Spec),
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
};
