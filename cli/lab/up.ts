import { FleetError } from "@/src/base/errors.ts";
import { parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addLinkFlags, addNameFlag, labName, linkOf } from "./shared.ts";

const DEFAULT_HOSTS = 3;
const MAX_HOSTS = 9;

export const verb = defineVerb({
  define: (command) =>
    addLinkFlags(
      addNameFlag(
        command.value("--hosts <n>", `Number of hosts, 1 to ${MAX_HOSTS} (default 3)`, parseUint),
      )
        .value("--managers <n>", "Form a cluster with this many managers", parseUint)
        .flag("--ui", "Serve the dashboard on every agent (default; --ui=false turns it off)")
        .list(
          "--nat <hosts>",
          "Put these hosts (h2,h3) behind a home router; repeat for more routers",
        )
        .list("--strict-nat <hosts>", "Like --nat, with random ports that prevent direct paths")
        .list("--one-to-one <host>", "Put this host behind 1:1 NAT, as in a cloud")
        .flag("--ipv6", "Give the hosts only IPv6 addresses")
        .list(
          "--engine <dir>",
          "Folder with a Docker Engine in bin; several are assigned to hosts in turn",
        ),
    ).examples(
      "fleet lab up",
      "fleet lab up --managers 3",
      "fleet lab up --hosts 5 --managers 3 --loss 2 --name big",
      "fleet lab up --nat h2 --nat h3",
      "fleet lab up --engine /srv/docker-28",
    ),
  async run({ env }, _args, flags) {
    const hosts = flags.hosts ?? DEFAULT_HOSTS;
    if (hosts < 1 || hosts > MAX_HOSTS) {
      throw new FleetError("invalid", `--hosts must be between 1 and ${MAX_HOSTS}, not ${hosts}`);
    }
    const { managers } = flags;
    if (managers !== undefined && (managers < 1 || managers > hosts)) {
      throw new FleetError("invalid", `--managers must be between 1 and ${hosts}, not ${managers}`);
    }
    const kinds = [["nat", flags.nat], ["strict-nat", flags.strictNat], [
      "one-to-one",
      flags.oneToOne,
    ]] as const;
    const routers = kinds.flatMap(([kind, lists = []]) =>
      lists.map((list) => ({ kind, hosts: list.split(",") }))
    );
    const lab = await env.lab();
    return await lab.labUp({
      name: labName(flags),
      hosts,
      ...linkOf(flags),
      ...(routers.length > 0 ? { routers } : {}),
      ...(flags.ipv6 ? { ipv6: true } : {}),
      ...(managers === undefined ? {} : { managers }),
      ...(flags.ui === false ? {} : { ui: true }),
      ...(flags.engine ? { engines: flags.engine } : {}),
    }, env);
  },
});
