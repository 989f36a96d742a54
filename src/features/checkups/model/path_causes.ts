/** Turns the test of the path between two nodes into its state, its cause and the cure. */
import { isIP, isIPv4, parseHostPort } from "@/src/base/addresses.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import type { NetworkPath, OverlayPath } from "@/src/model/networks/overlay_path.ts";
import { type Check, fine, isProblem } from "@/src/model/problem.ts";
import { notice, trouble } from "./kinds.ts";
import { withCause } from "@/src/base/errors.ts";

export interface End extends Partial<Pick<Health, "Mtu" | "DataPath" | "Tunnel" | "Networks">> {
  readonly id: string;
  readonly name: string;
  /** The address that others see: from which it reaches the leader, or at which a worker dials it. */
  readonly seenAt: string;
}

export interface Pair {
  readonly from: End;
  readonly to: End;
  readonly dataPort: number;
  /** The name of the node that relays between the two. */
  readonly relay?: string | undefined;
}

/** The result of one datagram outside the overlay networks. */
export interface Probed {
  readonly ok: boolean;
  readonly why: string;
  /** Whether it came back damaged. */
  readonly changed?: boolean;
}

const WIREGUARD = "fleet network wireguard on";
/** Plain datagrams do not measure a path. Every path that carries IPv6 has room for this MTU. */
const SAFE_TUNNEL_MTU = 1200;
const SAFE_STEP = 100;
const NO_OFFLOAD = "ethtool -K DEVICE tx-checksum-ip-generic off";
const VPN_DEVICE = /^(wg|tun)/;

const iptablesFor = (address: string) => address.includes(":") ? "ip6tables" : "iptables";
const arrow = ({ from, to }: Pair) => `${from.name} -> ${to.name}`;
const way = ({ relay }: Pair) => relay === undefined ? "direct" : `relayed by ${relay}`;
const works = (pair: Pair, text: string) => fine(arrow(pair), `${way(pair)}: ${text}`);
const broken = (pair: Pair, text: string, fix: string) =>
  trouble("network-path", arrow(pair), `broken: ${text}`, fix);

/** Explains why `from` cannot connect to the manager `to`. */
export function managerVerdict(from: End, to: End, address: string, why: string): Check {
  const text = `cannot reach manager ${to.name} at ${address}: ${why}`;
  const { host, port } = parseHostPort(address, 0);
  const own = to.DataPath?.Own ?? [];
  if (!to.Tunnel && own.includes(host) && !own.includes(to.seenAt) && from.seenAt !== to.seenAt) {
    return trouble(
      "manager-path",
      from.name,
      `${text}; it is behind NAT, others see ${to.seenAt}`,
      WIREGUARD,
    );
  }
  return trouble(
    "manager-path",
    from.name,
    text,
    `allow TCP port ${port} from ${from.name} to ${to.name}` +
      `; if that address has changed, run fleet address NEW-ADDRESS on ${to.name}` +
      (to.Tunnel ? "" : `; if it is behind NAT, run ${WIREGUARD}`),
  );
}

/** A pair with its verdict, and its test through overlay networks if it had one. */
export interface Tested {
  readonly pair: Pair;
  readonly finding: Check;
  readonly path?: OverlayPath;
}

/**
 * Blames a third node for a silent path that leads through it. The engine drops forwarded packets.
 * A VPN's route names no gateway, so its hub is taken to be the only node that reaches both ends.
 */
export function hubVerdict({ pair, path }: Tested, all: readonly Tested[]): Check | undefined {
  const { from, to, dataPort } = pair;
  const passes = (path?: OverlayPath) => path?.Networks.some(({ Answers }) => Answers);
  if (!path?.Route || passes(path) || from.Tunnel || addressFault(pair)) return;
  if (path.Networks.some(({ IsCut }) => IsCut)) return;
  const { Device = "", Gateway = "" } = path.Route;
  const towards = ({ id }: End) => all.filter((one) => one.pair.to.id === id && passes(one.path));
  const between = towards(from).flatMap(({ pair: { from: hub }, path }) => {
    const onward = towards(to).find((one) => one.pair.from.id === hub.id);
    const [inward, outward] = [path?.Route?.Device, onward?.path?.Route?.Device];
    return inward && outward ? [{ hub, inward, outward }] : [];
  });
  const found = between.find(({ hub }) => hub.DataPath?.Own.includes(Gateway)) ??
    (between.length === 1 && VPN_DEVICE.test(Device) ? between[0] : undefined);
  if (!found) return;
  const { hub: { name }, inward, outward } = found;
  const rule = `-i ${shellWord(inward)} -o ${shellWord(outward)} -j ACCEPT`;
  return broken(
    pair,
    `both reach ${name}, which seems to be their hub and forwards nothing between them`,
    `${
      iptablesFor(path.Route.To)
    } -I DOCKER-USER ${rule} on ${name}, and keep it in its firewall's settings; if that does not help, allow UDP port ${dataPort} on ${to.name}`,
  );
}

/** Each node fits its networks to its own interface, and TCP uses the smaller size. */
const fullSize = ({ from, to }: Pair, { Mtu, Overhead }: NetworkPath): number =>
  Math.min(Mtu, ...[from, to].map((end) => (end.Mtu || Infinity) - Overhead));

/** The first network that loses full-size packets, and the MTU of its path. */
function narrowOf(pair: Pair, networks: readonly NetworkPath[]) {
  const found = networks.find((one) => one.Largest > 0 && one.Largest < fullSize(pair, one));
  return found && { name: found.Name, mtu: Number(found.Largest) + Number(found.Overhead) };
}

/** The tunnel has one MTU, so all its narrow paths get the advice of the narrowest. */
export function tunnelVerdict(one: Tested, all: readonly Tested[]): Check | undefined {
  const mtuOf = ({ pair, path }: Tested): number[] => {
    const narrow = pair.from.Tunnel && path?.Networks.every(({ Answers }) => Answers) &&
      narrowOf(pair, path.Networks);
    return narrow ? [narrow.mtu] : [];
  };
  if (mtuOf(one).length === 0 || !isProblem(one.finding)) return;
  return { ...one.finding, WayOut: `${WIREGUARD} --mtu ${Math.min(...all.flatMap(mtuOf))}` };
}

/** Judges a test through the overlay networks that the pair shares. */
export function overlayVerdict(pair: Pair, { Networks, Route }: OverlayPath): Check {
  const { from, to } = pair;
  const dead = Networks.filter(({ Answers }) => !Answers);
  if (dead.some(({ IsCut }) => IsCut)) {
    return broken(pair, "fleet blocks this path, because it must be encrypted", WIREGUARD);
  }
  if (dead.length > 0) return silence(pair, dead.every(({ Encrypted }) => Encrypted), Route);
  const narrow = narrowOf(pair, Networks);
  if (narrow) {
    const { name, mtu } = narrow;
    const { To = "ADDRESS", Device = "DEVICE", Gateway } = Route ?? {};
    const route = [To, ...Gateway ? ["via", Gateway] : [], "dev", Device].map(shellWord).join(" ");
    return broken(
      pair,
      `full-size packets are lost on network ${name}: the path has an MTU of only ${mtu}`,
      `ip route replace ${route} mtu ${mtu} on ${from.name}, and keep it in its network settings`,
    );
  }
  const nameless = Networks.find(({ Names }) => !Names);
  if (nameless) {
    return broken(
      pair,
      `packets pass on network ${nameless.Name}, but ${to.name} answers no name query`,
      `let the firewall of ${to.name} accept port 53 from the interfaces fl-*; if it does, a network card damages packets: ${NO_OFFLOAD}`,
    );
  }
  if (Networks.some(({ Largest }) => Largest === 0)) {
    return notice(
      "network-path",
      arrow(pair),
      `${way(pair)}: names pass, but full-size packets are not tested, because pings are dropped`,
      `iptables -I INPUT -i fl-+ -p icmp -j ACCEPT on ${to.name}`,
    );
  }
  const sizes = Networks.map((one) => `${fullSize(pair, one)} bytes on ${one.Name}`).join(", ");
  return works(pair, `names and full-size packets pass (${sizes})`);
}

/**
 * Judges a test with plain datagrams, for a pair that cannot test through an overlay network. At
 * another port than the data path's, neither an answer nor its absence proves much.
 */
export function datagramVerdict(
  pair: Pair,
  { port, mtu }: { readonly port: number; readonly mtu: number },
  [small, large]: readonly Probed[],
): Check {
  const isSure = port === pair.dataPort;
  if (small?.ok && large?.ok) {
    const where = isSure ? `UDP port ${port}` : `another UDP port than ${pair.dataPort}`;
    return works(pair, `full-size datagrams pass at ${where}; no overlay network was tested`);
  }
  const changed = [small, large].find((result) => result?.changed);
  if (changed) return broken(pair, changed.why, `turn checksum offload off: ${NO_OFFLOAD}`);
  if (small?.ok) {
    return broken(
      pair,
      `packets of ${mtu} bytes do not arrive, short ones do`,
      pair.from.Tunnel
        ? `${WIREGUARD} --mtu ${
          Math.min(SAFE_TUNNEL_MTU, mtu - SAFE_STEP)
        }, or less if that does not help`
        : "the path has a smaller MTU than the interfaces: lower their MTU, or that of the networks (--opt com.docker.network.driver.mtu)",
    );
  }
  return isSure ? silence(pair, false) : addressFault(pair) ??
    notice(
      "network-path",
      arrow(pair),
      withCause("no datagram comes back", small?.why ?? "no answer") +
        " (tested on another port than the data path's)",
      `check that the firewall allows UDP port ${pair.dataPort} between the nodes`,
    );
}

/** Finds the cause of a path on which nothing comes back. */
function silence(pair: Pair, isEncrypted: boolean, route?: OverlayPath["Route"]): Check {
  const { from, to, dataPort } = pair;
  const fault = addressFault(pair);
  if (fault) return fault;
  if (route && !route.Device) {
    const text = `${from.name} has no route to ${route.To}`;
    return broken(pair, text, `restore that route, or run ${WIREGUARD}`);
  }
  if (pair.relay) {
    return broken(
      pair,
      `no packet comes back through their relay ${pair.relay}`,
      `iptables -I DOCKER-USER -i fl-wg -o fl-wg -j RETURN on ${pair.relay}, and keep it in its firewall's settings; if that does not help, let the firewalls of all three nodes accept packets from fl-wg`,
    );
  }
  const told = from.DataPath?.Outer ?? from.DataPath?.Addr ?? from.seenAt;
  const source = isIP(told) ? shellWord(told) : "ADDRESS";
  const [what, match] = isEncrypted
    ? ["IP protocol 50 (ESP)", "esp"]
    : [`UDP port ${dataPort}`, `udp --dport ${dataPort}`];
  const program = iptablesFor(told);
  // Without a route, `hubVerdict` cannot find the hub.
  const hub = !route && from.DataPath?.IsChosen
    ? `; if a third node is the hub of their VPN, run ${program} -I DOCKER-USER -i DEVICE -o DEVICE -j ACCEPT there instead`
    : "";
  return broken(
    pair,
    `no packet comes back: ${what} is blocked in one direction or both`,
    `${program} -I INPUT -s ${source} -p ${match} -j ACCEPT on ${to.name}, and allow ${what} between the nodes in every firewall's settings, also your provider's${hub}`,
  );
}

/** A cause that the nodes' own reports show. */
function addressFault(pair: Pair): Check | undefined {
  const { from, to } = pair;
  if (from.Tunnel) {
    if (from.Tunnel.Routes.some(({ NodeID, Path }) => NodeID === to.id && Path !== "none")) return;
    return broken(
      pair,
      "WireGuard finds neither a direct path nor a relay",
      `iptables -I INPUT -p udp --dport ${
        Number(from.Tunnel.Port)
      } -j ACCEPT on ${to.name}, and open that port in the router or provider's firewall of one node`,
    );
  }
  if (from.DataPath && to.DataPath && isIPv4(from.DataPath.Addr) !== isIPv4(to.DataPath.Addr)) {
    return broken(pair, "one node uses IPv4 for container traffic, the other IPv6", WIREGUARD);
  }
  for (const { name, seenAt, DataPath } of [from, to]) {
    if (!DataPath) continue;
    const { Addr, Outer, Own, IsChosen } = DataPath;
    if (!Own.includes(Addr)) {
      return broken(
        pair,
        `${name} no longer has ${Addr}, its address for container traffic`,
        `restore that address, or run fleet address --data-path-addr NEW-ADDRESS NODE-ADDRESS on ${name}`,
      );
    }
    if (!IsChosen && !Outer && !Own.includes(seenAt) && from.seenAt !== to.seenAt) {
      return broken(pair, `${name} is behind NAT: it has ${Addr}, others see ${seenAt}`, WIREGUARD);
    }
  }
}
