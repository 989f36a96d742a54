/**
 * Containers ask for names at port 53 of their gateway, but that port belongs to the host's own
 * programs, such as dnsmasq. So the name server listens at another port, and these rules change the
 * port of each packet after the last firewall on its way in, and before the first on its way out.
 * Firewalls, conntrack and other nodes see only port 53, which a translation would not achieve.
 *
 * Other nodes ask for names only by UDP. Their TCP connections to port 53 on the mesh's network go
 * to the receiver of domains, which therefore passes every firewall that lets names pass.
 */
import type { DesiredNetwork } from "../desired_network.ts";
import { bridgeSet } from "./network_sets.ts";
import { baseChain, type Chain, namedSet, rule, setOf } from "./table.ts";
import { NAME_SOCKET_PORT, RECEIVER_SOCKET_PORT } from "../../../model/networks/network.ts";

/** The port that containers and other nodes ask. */
export const NAME_PORT = 53;

const PROTOCOLS = ["udp", "tcp"] as const;

export function namePortChains(networks: readonly DesiredNetwork[]): Chain[] {
  const gateways = namedSet("gateways", "ipv4_addr", networks.map(({ gateway }) => gateway));
  const asked = rule`dport ${NAME_PORT} iifname ${bridgeSet(networks)} ip daddr ${gateways}`;
  const answered = rule`sport ${NAME_SOCKET_PORT} ip saddr ${gateways} oifname != "lo"`;
  const receiver = receiverRules(networks);
  return [
    // The first translation of a connection is final. This one changes nothing, and keeps the
    // questions from a container whose port 53 the engine publishes.
    baseChain(
      "names-stay",
      "nat hook prerouting priority -120",
      PROTOCOLS.map((one) => rule`${one} ${asked} dnat to ip daddr`),
    ),
    baseChain(
      "names-in",
      "filter hook input priority 250",
      [
        ...receiver.arriving,
        ...PROTOCOLS.map((one) => rule`${one} ${asked} ${one} dport set ${NAME_SOCKET_PORT}`),
      ],
    ),
    baseChain(
      "names-out",
      "filter hook output priority -350",
      [
        ...receiver.leaving,
        ...PROTOCOLS.map((one) => rule`${one} ${answered} ${one} sport set ${NAME_PORT}`),
      ],
    ),
  ];
}

function receiverRules(
  networks: readonly DesiredNetwork[],
): { readonly arriving: string[]; readonly leaving: string[] } {
  const mesh = networks.find(({ ingress }) => ingress);
  if (!mesh?.nodes) return { arriving: [], leaving: [] };
  const { bridge, gateway, nodes } = mesh;
  const fromNode = `iifname "${bridge}" ip saddr ${setOf(nodes)} ip daddr ${gateway}`;
  const toNode = `oifname "${bridge}" ip saddr ${gateway} ip daddr ${setOf(nodes)}`;
  return {
    arriving: [`tcp dport ${NAME_PORT} ${fromNode} tcp dport set ${RECEIVER_SOCKET_PORT}`],
    leaving: [`tcp sport ${RECEIVER_SOCKET_PORT} ${toNode} tcp sport set ${NAME_PORT}`],
  };
}
