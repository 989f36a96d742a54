import { TUNNEL_DEFAULTS } from "@/src/model/networks/tunnel.ts";
import { parseUint } from "../../spec/values.ts";
import { defineVerb } from "../../verb.ts";
import { turnWireguardOn } from "./turn_on.ts";

export const verb = defineVerb({
  define: (command) =>
    command
      .value("--port <uint>", `UDP port on every node (default ${TUNNEL_DEFAULTS.Port})`, parseUint)
      .value(
        "--subnet <cidr>",
        `A /23 for the nodes' addresses (default ${TUNNEL_DEFAULTS.Subnet})`,
      )
      .value(
        "--mtu <uint>",
        "Largest packet in the tunnel, for a narrow path; 0 lets the nodes choose",
        parseUint,
      )
      .addHelpText(
        "after",
        "\nTraffic moves only once every node reaches every other. No task restarts.",
      )
      .examples("fleet network wireguard on", "fleet network wireguard on --port 51820"),
  run: (context, _args, { port, subnet, mtu }) =>
    turnWireguardOn(context, { Port: port, Subnet: subnet, Mtu: mtu }),
});
