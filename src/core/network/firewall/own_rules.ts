/** fleet's rules in the chains of others, in the format of `iptables -S`, and their places. */
import type { GuardedPort } from "../../../model/ports/guarded_port.ts";
import { ALL_PORT_MARKS, ALL_VIP_MARKS, portMark } from "../balancing/ipvs.ts";
import { USER_CHAIN } from "./rules.ts";

const ISOLATION_CHAIN = "DOCKER-ISOLATION-STAGE-1";
const FROM_OTHERS = "-m addrtype ! --src-type LOCAL";
const CALL = `-m comment --comment fleet -j ${USER_CHAIN}`;

/** Connections to published ports, and their answers, which can be bound for another bridge. */
const meshRules = (chain: string, bridge: string, verdict: string): string[] => [
  `-A ${chain} -o ${bridge} -m conntrack --ctstate DNAT -j ${verdict}`,
  `-A ${chain} -i ${bridge} -m conntrack --ctstate RELATED,ESTABLISHED --ctdir REPLY -j ${verdict}`,
];

/** Also true for such rules in `DOCKER-USER`, from where they are removed. */
function isMeshRule(line: string): boolean {
  const [, chain, bridge = "", verdict = ""] =
    /^-A (\S+) -[io] (fl-\d+\+?) .* -j (ACCEPT|RETURN)$/.exec(line) ?? [];
  return chain !== undefined && meshRules(chain, bridge, verdict).includes(line);
}

/** Queries from fleet's bridges to the bridge's own address, where only the agent answers. */
const nameRules = (bridges: string): string[] =>
  ["udp", "tcp"].map((protocol) =>
    `-A INPUT -i ${bridges} -p ${protocol} -m ${protocol} --dport 53 ` +
    "-m addrtype --dst-type LOCAL --limit-iface-in -j ACCEPT"
  );

/** Also true for rules with `fl-+`. They match the tunnel's device too, and so are replaced. */
const isNameRule = (line: string): boolean =>
  nameRules(/^-A INPUT -i (fl-\d?\+)/.exec(line)?.[1] ?? "").includes(line);

/** The patterns of iptables for these bridges. Each has the first digit of a VNI. */
export const bridgePatterns = (
  bridges: readonly string[],
): string[] => [...new Set(bridges.map((name) => name.replace(/(\d)\d*$/, "$1+")))];

const hex = (value: number): string => `0x${value.toString(16)}`;

/** Only packets from a network to its own virtual addresses have these marks. IPVS takes them. */
const VIP_PASS = `-m mark --mark ${hex(ALL_VIP_MARKS.value)}/${hex(ALL_VIP_MARKS.mask)} ` +
  `${FROM_OTHERS} -m comment --comment fleet -j ACCEPT`;

const isTopRule = (line: string): boolean => line.endsWith(CALL) || line.endsWith(VIP_PASS);

export const isOwnRule = (line: string): boolean =>
  isMeshRule(line) || isTopRule(line) || isNameRule(line);

/** The index of the last rule of `FORWARD` at which the engine admits a published port. */
export function engineJump(forward: readonly string[]): number | undefined {
  return [" -j DOCKER-FORWARD", " -j DOCKER"]
    .map((end) => forward.findLastIndex((line) => line.endsWith(end)))
    .find((index) => index >= 0);
}

const deletion = (rule: string): string => rule.replace("-A", "-D");

const chainOf = (filter: readonly string[], name: string): string[] =>
  filter.filter((line) => line.startsWith(`-A ${name} `));

/** Whether `FORWARD` drops what the engine admits, because an engine has left only its policy. */
export const dropsAllForwarded = (filter: readonly string[]): boolean =>
  filter.includes("-P FORWARD DROP") && engineJump(chainOf(filter, "FORWARD")) === undefined;

/**
 * The arguments of the calls of `iptables` that admit published ports to these bridges. The
 * rules stand where the engine admits its own ports, so the same rules of the owner come first.
 */
export function planMesh(filter: readonly string[], bridges: readonly string[]): string[] {
  const forward = chainOf(filter, "FORWARD").filter((line) => !isMeshRule(line));
  const at = engineJump(forward);
  const wanted = (chain: string, verdict: string): string[] =>
    at === undefined ? [] : bridges.flatMap((bridge) => meshRules(chain, bridge, verdict));
  // Engines before 28 drop packets between their bridges earlier than that.
  const isolates = forward.includes(`-A FORWARD -j ${ISOLATION_CHAIN}`);
  const exempted = isolates ? wanted(ISOLATION_CHAIN, "RETURN") : [];
  return [
    ...planChain(chainOf(filter, "FORWARD"), isMeshRule, wanted("FORWARD", "ACCEPT"), at),
    ...planChain(chainOf(filter, ISOLATION_CHAIN), isMeshRule, exempted),
    ...planChain(chainOf(filter, USER_CHAIN), isMeshRule, []),
  ];
}

/**
 * The calls that let containers reach the name server through a firewall such as ufw. An accepting
 * rule in fleet's own table would not help, because a packet must pass all tables.
 */
export function planNames(filter: readonly string[], patterns: readonly string[]): string[] {
  const input = chainOf(filter, "INPUT");
  const filters = filter.includes("-P INPUT DROP") || !input.every(isOwnRule);
  const wanted = filters ? patterns.flatMap(nameRules) : [];
  return [
    ...wanted.filter((rule) => !input.includes(rule)).map((rule) => rule.replace("-A", "-I")),
    ...input.filter((line) => isNameRule(line) && !wanted.includes(line)).map(deletion),
  ];
}

/**
 * The calls that make `INPUT` and `OUTPUT` show the packets of these ports to `DOCKER-USER`.
 * @param passesVips whether both chains must admit the containers to virtual addresses
 */
export function planCalls(
  filter: readonly string[],
  input: readonly GuardedPort[],
  output: readonly GuardedPort[] | "all",
  passesVips: boolean,
): string[] {
  const marks = output === "all"
    ? [`${hex(ALL_PORT_MARKS.value)}/${hex(ALL_PORT_MARKS.mask)}`]
    : output.map(portMark).map(hex);
  const leaving = marks.map((mark) =>
    `-A OUTPUT -o fl-+ -m mark --mark ${mark} ${FROM_OTHERS} ${CALL}`
  );
  const arriving = input.map(({ protocol, published, count = 1 }) =>
    `-A INPUT ! -i fl-+ -p ${protocol} -m ${protocol} ` +
    `--dport ${published}${count > 1 ? `:${published + count - 1}` : ""} ` +
    `-m conntrack --ctdir ORIGINAL ${FROM_OTHERS} ${CALL}`
  );
  if (passesVips) {
    arriving.push(`-A INPUT -i fl-+ ${VIP_PASS}`);
    leaving.push(`-A OUTPUT -o fl-+ ${VIP_PASS}`);
  }
  return [
    ...planChain(chainOf(filter, "INPUT"), isTopRule, [...new Set(arriving)]),
    ...planChain(chainOf(filter, "OUTPUT"), isTopRule, leaving),
  ];
}

/**
 * Puts the `wanted` rules behind the first `at` rules of others, and then removes fleet's remaining
 * ones. It deletes by text and never by number, because others can change the chain meanwhile.
 */
function planChain(
  chain: readonly string[],
  isOwn: (line: string) => boolean,
  wanted: readonly string[],
  at = 0,
): string[] {
  const lines = [...chain];
  const othersBefore = (index: number): number =>
    lines.slice(0, index).filter((line) => !isOwn(line)).length;
  const calls: string[] = [];
  for (const rule of wanted) {
    const index = lines.indexOf(rule);
    if (index >= 0 && index === lines.lastIndexOf(rule) && othersBefore(index) === at) continue;
    while (lines.includes(rule)) {
      lines.splice(lines.indexOf(rule), 1);
      calls.push(deletion(rule));
    }
    const place = lines.flatMap((line, i) => isOwn(line) ? [] : i)[at] ?? lines.length;
    lines.splice(place, 0, rule);
    calls.push(rule.replace(/^-A (\S+)/, `-I $1 ${place + 1}`));
  }
  const stale = lines.filter((line) => isOwn(line) && !wanted.includes(line));
  return [...calls, ...stale.map(deletion)];
}
