/** Finds the rules that can decide about a new connection from any other machine to one port. */
import { inRange } from "../../../base/address_range.ts";
import { contains, overlap, parseCidr } from "../../../base/cidr.ts";
import type { FirewallRule, Hooked, Match } from "./rules.ts";

/** What a chain can see of such a connection. That depends on the hook which calls the chain. */
export interface Sight {
  readonly protocol: string;
  /** The port that the client has asked, and the one that the packet has at this hook. */
  readonly published: number;
  readonly port: number;
  /** The number of consecutive ports. */
  readonly count: number;
  readonly hasInterface: boolean;
  /** Whether conntrack shows the state DNAT. IPVS does not set it. */
  readonly isDnat: boolean;
  /** A container behind bridges whose names begin like this, or else the machine itself. */
  readonly to:
    | { readonly bridges: readonly string[]; readonly subnets: readonly string[] }
    | { readonly addresses: readonly string[] };
}

export interface Decision {
  /** The rule to name to a person. */
  readonly rule: string;
  readonly verdict: "block" | "accept" | "return";
  /** The conditions that depend on the client, such as `-s 192.0.2.7/32`. */
  readonly conditions: readonly string[];
}

/** A walk that would read more rules assumes that the rest can block. */
const MAX_RULES = 5_000;

export const VERDICTS: ReadonlyMap<string, Decision["verdict"]> = new Map([
  ...["DROP", "REJECT", "TARPIT", "QUEUE", "NFQUEUE"].map((name) => [name, "block"] as const),
  ["ACCEPT", "accept"],
  ["RETURN", "return"],
]);
/** No other machine's packets arrive by these. */
export const INNER_DEVICE = /^(lo$|docker|veth|br-([\da-f]{12}|\+)$|fl-[\d+])/;

/** Follows the rules and their jumps, in the kernel's order, until one decides for every client. */
export function decisionsOf(
  { rules, chains, dropPolicy }: Hooked,
  sight: Sight,
): Decision[] {
  const found: Decision[] = [];
  let budget = MAX_RULES;
  /** Returns true if no packet comes back from the chain. */
  const walk = (chain: readonly FirewallRule[], outer: readonly string[], via = ""): boolean => {
    let canReturn = false;
    for (const { text, matches, target, isGoto } of chain) {
      if (budget-- === 0) found.push({ rule: text, verdict: "block", conditions: ["unread"] });
      if (budget < 0) return false;
      const open = openConditions(matches, sight);
      if (!open) continue;
      const rule = matches.length > 0 ? text : via || text;
      const conditions = [...outer, ...open];
      const verdict = VERDICTS.get(target);
      if (verdict === "return" && open.length === 0) return false;
      if (verdict) found.push({ rule, verdict, conditions });
      const ends = verdict ? true : walk(chains.get(target) ?? [], conditions, rule);
      if (open.length === 0 && (ends || isGoto)) return ends && !canReturn;
      canReturn ||= verdict === "return" || isGoto;
    }
    return false;
  };
  if (!walk(rules, []) && dropPolicy) {
    found.push({ rule: dropPolicy, verdict: "block", conditions: [] });
  }
  return found;
}

const openConditions = (matches: readonly Match[], sight: Sight): string[] | undefined =>
  openMatches(matches, sight)
    ?.map(({ option, isNegated, value }) => `${isNegated ? "! " : ""}${option} ${value}`);

/** The conditions that depend on the client or are unknown. Undefined if the rule cannot match. */
export function openMatches(matches: readonly Match[], sight: Sight): Match[] | undefined {
  const open: Match[] = [];
  for (const match of matches) {
    const { option, isNegated, value } = match;
    const alternatives = option === "--tcp-flags" ? [value] : value.split(",");
    const results = alternatives.map((one) => holds(option, one, sight));
    const result = results.includes(true) || (results.includes(undefined) ? undefined : false);
    if (result === isNegated) return undefined;
    if (result === undefined) open.push(match);
  }
  return open;
}

/** Undefined if the answer depends on the client, or if fleet does not know the option. */
function holds(option: string, value: string, sight: Sight): boolean | undefined {
  const { to } = sight;
  switch (option) {
    case "-p":
      return value === sight.protocol;
    case "--dport":
    case "--dports":
      return hasPorts(value, sight.port, sight.count);
    case "--ctorigdstport":
      return hasPorts(value, sight.published, sight.count);
    case "--ctstate":
    case "--state":
      return /^new$/i.test(value) || (sight.isDnat && /^dnat$/i.test(value));
    case "--tcp-flags": {
      // The first packet of a connection has only the flag SYN.
      const [examined = "", wanted] = value.split(" ");
      return wanted === (examined.includes("SYN") ? "SYN" : "NONE");
    }
    case "--rt-type":
      return false;
    case "--ctdir":
      return value === "ORIGINAL";
    case "-i":
      return sight.hasInterface && !INNER_DEVICE.test(value) ? undefined : false;
    case "--mac-source":
    case "--physdev-in":
      return sight.hasInterface ? undefined : false;
    case "-o":
      return "bridges" in to && to.bridges.some((start) => namesBridge(value, start));
    case "--dst-type":
      return value === ("bridges" in to ? "UNICAST" : "LOCAL");
    case "-d":
      return hasDestination(value.includes("/") ? value : `${value}/32`, to);
  }
}

const namesBridge = (pattern: string, start: string): boolean =>
  (pattern.startsWith(start) && pattern !== "fl-wg") ||
  (pattern.endsWith("+") && start.startsWith(pattern.slice(0, -1)));

function hasPorts(span: string, first: number, count: number): boolean | undefined {
  const [low = NaN, high = low] = span.split(/[:-]/).map(Number);
  const last = first + count - 1;
  if (last < low || first > high) return false;
  return (first >= low && last <= high) || undefined;
}

function hasDestination(cidr: string, to: Sight["to"]): boolean | undefined {
  const named = parseCidr(cidr);
  if ("addresses" in to) {
    const isPossible = named
      ? to.addresses.some((address) => inRange(address, cidr))
      : !cidr.startsWith("ff");
    return isPossible ? undefined : false;
  }
  // Tasks get no IPv6 clients directly.
  if (!named) return cidr.includes(":") ? false : undefined;
  const subnets = to.subnets.flatMap((subnet) => parseCidr(subnet) ?? []);
  if (subnets.some((subnet) => contains(named, subnet))) return true;
  return subnets.some((subnet) => overlap(named, subnet)) ? undefined : false;
}

export const blocking = (decisions: readonly Decision[]): Decision[] =>
  decisions.filter(({ verdict }) => verdict === "block");

const effectOf = ({ verdict, conditions }: Decision): string =>
  `${verdict === "block"} ${conditions}`;

/** The decisions of `wanted` whose effect none of `had` has. */
export function lacking(wanted: readonly Decision[], had: readonly Decision[]): Decision[] {
  const effects = new Set(had.map(effectOf));
  return wanted.filter((one) => !effects.has(effectOf(one)));
}

/** A decision through which the two can block different clients; undefined if there is none. */
export function difference(a: readonly Decision[], b: readonly Decision[]): Decision | undefined {
  const [one = [], other = []] = [a, b].map((all) =>
    all.slice(0, all.findLastIndex(({ verdict }) => verdict === "block") + 1)
  );
  return lacking(blocking(one), other)[0] ?? lacking(one, other)[0] ?? lacking(other, one)[0];
}
