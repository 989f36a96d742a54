/** The rules of iptables that pass the cluster's own traffic in the tunnel through a firewall. */
import { TUNNEL_DEVICE as DEVICE } from "../../../model/networks/tunnel.ts";
import { PROBE_PORT } from "./probe.ts";

export interface OwnPort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
}

const CHAIN = "FLEET-TUNNEL";
const JUMP = `INPUT -i ${DEVICE} -j ${CHAIN}`;
const RELAY_MATCH = `-i ${DEVICE} -o ${DEVICE} -m comment --comment fleet-tunnel -j ACCEPT`;
const RELAY = `FORWARD ${RELAY_MATCH}`;
/** FLEET-FORWARD leads to DOCKER-USER while the engine's rules are gone. */
const TO_OWNERS_RULES = /^-A FORWARD -j (DOCKER-USER|FLEET-FORWARD)$/;
/** A pair of rules that opens the whole tunnel is fleet's. The first alone is the owner's own. */
const WIDE_INPUT = `INPUT -i ${DEVICE} -j ACCEPT`;
const WIDE_RELAY = `FORWARD -i ${DEVICE} -o ${DEVICE} -j ACCEPT`;

/**
 * The arguments of the calls of `iptables` that open these ports and no others. Additions come
 * before deletions, so traffic has no break.
 * @param filter the lines of `iptables -S`
 */
export function planOpenings(ports: readonly OwnPort[], filter: readonly string[]): string[] {
  const wanted = chainRules(ports);
  const had = filter.filter((line) => line.startsWith(`-A ${CHAIN} `));
  return [
    ...filter.includes(`-N ${CHAIN}`) ? [] : [`-N ${CHAIN}`],
    ...wanted.filter((line) => !had.includes(line)),
    ...filter.includes(`-A ${JUMP}`) ? [] : [`-I ${JUMP}`],
    ...planRelay(filter),
    ...had.filter((line) => !wanted.includes(line)).map(deletion),
    ...planWideRemoval(filter),
  ];
}

/** Like {@link planOpenings}, but removes all rules. */
export function planRemoval(filter: readonly string[]): string[] {
  return [
    ...deletions(JUMP, filter),
    ...deletions(RELAY, filter),
    ...filter.includes(`-N ${CHAIN}`) ? [`-F ${CHAIN}`, `-X ${CHAIN}`] : [],
    ...planWideRemoval(filter),
  ];
}

function chainRules(ports: readonly OwnPort[]): string[] {
  const probes = ["tcp", "udp"].map((protocol) => ({ protocol, port: PROBE_PORT }));
  const matches = new Set([
    // Both directions, because a volume's transfer outlasts its listener.
    "-m conntrack --ctstate RELATED,ESTABLISHED",
    "-p esp",
    "-p icmp -m icmp --icmp-type 8",
    ...[...probes, ...ports].map(({ protocol, port }) =>
      `-p ${protocol} -m ${protocol} --dport ${port}`
    ),
  ]);
  return [...matches].map((match) => `-A ${CHAIN} ${match} -j ACCEPT`);
}

/** The end of FORWARD would not do, because many firewalls end with a rule that rejects all. */
function planRelay(filter: readonly string[]): string[] {
  const forward = filter.filter((line) => line.startsWith("-A FORWARD "));
  const owners = forward.findIndex((line) => TO_OWNERS_RULES.test(line));
  const isPlaced = forward.includes(`-A ${RELAY}`, owners + 1);
  return [
    ...isPlaced ? [] : [`-I FORWARD ${owners + 2} ${RELAY_MATCH}`],
    // iptables deletes the first of equal rules.
    ...deletions(RELAY, forward.slice(0, owners + 1)),
  ];
}

function planWideRemoval(filter: readonly string[]): string[] {
  const relays = deletions(WIDE_RELAY, filter);
  return relays.length > 0 ? [...deletions(WIDE_INPUT, filter), ...relays] : [];
}

const deletion = (line: string): string => line.replace("-A", "-D");

const deletions = (rule: string, lines: readonly string[]): string[] =>
  lines.filter((line) => line === `-A ${rule}`).map(deletion);
