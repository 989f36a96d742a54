import { checkName } from "@/src/model/names.ts";
import { networkRequest } from "../spec/network.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<name>", "Name of the network")
      .value("-d, --driver <string>", "Driver (default overlay)")
      .list("-o, --opt <opt>", "Option of the driver (key=value)")
      .list("--label <label>", "Label (key=value)")
      .flag("--internal", "No access to outside networks")
      .flag("--attachable", "Let containers outside services attach")
      .flag("--ingress", "Create the routing mesh's network")
      .flag("--ipv4", "IPv4 addresses (default true)")
      .flag("--ipv6", "IPv6 addresses")
      .value("--scope <word>", "local or swarm", choice("local", "swarm", "global"))
      .flag("--config-only", "Only store settings for other networks")
      .value("--config-from <network>", "Use the settings of this network")
      .value("--ipam-driver <string>", 'IPAM driver (default "default")')
      .list("--ipam-opt <opt>", "Option of the IPAM driver (key=value)")
      .list("--subnet <cidr>", "Subnet")
      .list("--ip-range <cidr>", "Part of a subnet to assign addresses from")
      .list("--gateway <ip>", "Gateway of a subnet")
      .list("--aux-address <pair>", "Address that the driver must not assign (name=ip)")
      .examples(
        "fleet network create --driver overlay back",
        "fleet network create --driver overlay --subnet 10.9.0.0/24 --attachable front",
      ),
  async run({ client, print, warn }, [name = ""], flags) {
    checkName("network", name);
    const request = networkRequest(name, flags);
    const created = await client.post<{ Id: string; Warning?: string }>("/networks/create", {
      body: request,
    });
    if (created.Warning) warn(`WARNING: ${created.Warning}`);
    print(created.Id);
  },
});
