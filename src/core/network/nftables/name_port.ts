/**
 * Containers ask for names at port 53 of their gateway, but that port belongs to the host's own
 * programs, such as dnsmasq. So the name server listens at another port, and these rules change the
 * port of each packet after the last firewall on its way in, and before the first on its way out.
 * Firewalls, conntrack and other nodes see only port 53, which a translation would not achieve.
 */
import type { DesiredNetwork } from "../desired_network.ts";
import { setOf } from "./separation.ts";

/** The port that containers and other nodes ask. */
export const NAME_PORT = 53;
/** The port of the name server's sockets. IANA assigns it to nobody, and only root can take it. */
export const NAME_SOCKET_PORT = 253;

const PROTOCOLS = ["udp", "tcp"] as const;

export function namePortChains(networks: readonly DesiredNetwork[]): string[] {
  const gateways = setOf(networks.map(({ gateway }) => gateway));
  const asked = `iifname ${
    setOf(networks.map(({ bridge }) => `"${bridge}"`))
  } ip daddr ${gateways}`;
  return [
    // The first translation of a connection is final. This one changes nothing, and keeps the
    // questions from a container whose port 53 the engine publishes.
    "  chain names-stay {",
    "    type nat hook prerouting priority -120; policy accept;",
    ...PROTOCOLS.map((one) => `    ${one} dport ${NAME_PORT} ${asked} dnat to ip daddr`),
    "  }",
    "  chain names-in {",
    "    type filter hook input priority 250; policy accept;",
    ...PROTOCOLS.map((one) =>
      `    ${one} dport ${NAME_PORT} ${asked} ${one} dport set ${NAME_SOCKET_PORT}`
    ),
    "  }",
    "  chain names-out {",
    "    type filter hook output priority -350; policy accept;",
    ...PROTOCOLS.map((one) =>
      `    ${one} sport ${NAME_SOCKET_PORT} ip saddr ${gateways} oifname != "lo" ${one} sport set ${NAME_PORT}`
    ),
    "  }",
  ];
}
