/** The rules of a machine's firewall, read from the listings of iptables and nft. */

/** The chain that the engine keeps for the rules of the machine's owner. */
export const USER_CHAIN = "DOCKER-USER";
/** The table in which iptables keeps its filter. Owners can add chains to it with nft. */
export const IPTABLES_TABLE = "table ip filter";

export interface Match {
  /** As iptables prints it, such as `-i` or `--dport`. */
  readonly option: string;
  readonly isNegated: boolean;
  readonly value: string;
}

export interface FirewallRule {
  readonly text: string;
  readonly matches: readonly Match[];
  /** A verdict or a chain; empty if the rule only counts. */
  readonly target: string;
  readonly isGoto: boolean;
  /** The sources of the next rules, which differ from this one only in `-s`. */
  readonly moreSources?: readonly string[];
}

/** The chains of one table, by name. */
export type Chains = ReadonlyMap<string, readonly FirewallRule[]>;

/** A chain that the kernel calls. */
export interface Hooked {
  readonly hook: string;
  readonly rules: readonly FirewallRule[];
  readonly chains: Chains;
  /** The policy's text, if it drops the packets that no rule has accepted. */
  readonly dropPolicy?: string | undefined;
}

/** The rules of libvirt for its guests, and of Tailscale against forged addresses. */
export const STOCK_RULE =
  /^-A LIBVIRT_FW|^table ip libvirt_network,|^(?=.* 100\.64\.0\.0\/10 ).*(! -i |!= ")tailscale0/;

const SOURCE = /(?<=(?<! !) -s )\S+/;

/** Reads the lines of `iptables -S`. The first rule of a list of bans stands for the whole list. */
export function parseIptables(lines: readonly string[]): Chains {
  const chains = new Map<string, FirewallRule[]>();
  let last = { shape: "", moreSources: [] as string[] };
  for (const line of lines) {
    const [verb, name = ""] = line.split(" ", 2);
    const [source = ""] = SOURCE.exec(line) ?? [];
    const shape = line.replace(SOURCE, "");
    if (verb === "-P" || verb === "-N") chains.set(name, []);
    if (verb !== "-A") continue;
    if (shape === last.shape) {
      last.moreSources.push(source);
      continue;
    }
    last = { shape, moreSources: [] };
    chains.get(name)?.push({ ...iptablesRule(line), moreSources: last.moreSources });
  }
  return chains;
}

function iptablesRule(text: string): FirewallRule {
  const bare = text.replace(/"(?:\\.|[^"\\])*"/g, "text").replace(/^-A \S+/, "");
  const [conditions = "", verb, target = ""] = bare.split(/ -([jg]) (\S+)/);
  // A module counts as a condition only if it has no options.
  const options = conditions.replace(/ -m \S+(?=( !)? --)/g, "");
  const matches = [...options.matchAll(/( !)? (-\S+)((?: [^-!\s]\S*)*)/g)]
    .map(([, not, option = "", value = ""]) => ({ option, isNegated: !!not, value: value.trim() }))
    .filter(({ option }) => option !== "--comment");
  return { text, matches, target, isGoto: verb === "g" };
}

/** The expressions of nft that decide most rules, with their options in iptables. */
const NFT_OPTIONS: Readonly<Record<string, string>> = {
  "iifname": "-i",
  "iif": "-i",
  "oifname": "-o",
  "oif": "-o",
  "ip daddr": "-d",
  "ip6 daddr": "-d",
  "ct state": "--ctstate",
  "ct status": "--ctstate",
  "ct original proto-dst": "--ctorigdstport",
  "meta l4proto": "-p",
  "dport": "--dport",
};
const NFT_MATCH = new RegExp(
  `\\b(${Object.keys(NFT_OPTIONS).join("|")}) (!= )?(\\{[^}]*\\}|["\\w]\\S*)(?= |$)(?! [{@.])`,
  "g",
);

const OF_OTHER_FAMILY = { 4: /\b(ip6|icmpv6|nfproto ipv6) /, 6: /\b(ip|icmp|nfproto ipv4) / };

/** Reads the output of `nft list table` for one family, and returns the table's filtering base chains. */
export function parseNftTable(listing: string, family: 4 | 6): Hooked[] {
  if (family === 6 && !listing.startsWith("table inet ")) return [];
  const table = listing.split(" {", 1)[0];
  const chains = new Map<string, FirewallRule[]>();
  const hooked: Hooked[] = [];
  for (const [, name = "", body = ""] of listing.matchAll(/^\tchain (\S+) \{$(.*?)^\t\}/gms)) {
    const place = `${table}, chain ${name}: `;
    const rules = body.split("\n").map((line) => line.trim())
      .filter((line) => !/^(type |$)/.test(line) && !OF_OTHER_FAMILY[family].test(line))
      .flatMap(mapEntries).map((line) => nftRule(place, line));
    chains.set(name, rules);
    const hook = /type filter hook (\w+)/.exec(body)?.[1];
    const dropPolicy = / policy drop;/.test(body) ? `${place}policy drop` : undefined;
    const isOfIptables = table === IPTABLES_TABLE && name === hook?.toUpperCase();
    if (hook && !isOfIptables) hooked.push({ hook, rules, chains, dropPolicy });
  }
  return hooked;
}

/** Writes a rule for each entry of a verdict map that has a single key and stands in the line. */
function mapEntries(line: string): string[] {
  const [, key, entries] = /^(.*) vmap \{ ([^{}]*) \}/.exec(line) ?? [];
  if (!entries || / \. |\* :/.test(entries)) return [line];
  return entries.split(", ").map((entry) => `${key} ${entry.replace(" : ", " ")}`);
}

function nftRule(place: string, line: string): FirewallRule {
  const bare = line.replace(/ ?comment ".*"$|\bcounter( packets \d+ bytes \d+)? ?/g, "");
  const [conditions = "", verb = "", chain] = bare.replace(/prefix "[^"]*"/, "")
    .split(/(?:^| )(accept$|drop$|return$|reject\b|queue\b|vmap |jump |goto )(\S+$)?/);
  const spelled = conditions.replace(/\b(tcp|udp|sctp) dport/, "meta l4proto $1 dport");
  const matches = [...spelled.matchAll(NFT_MATCH)].map(([, key = "", not, value = ""]) => ({
    option: NFT_OPTIONS[key]!,
    isNegated: !!not,
    value: value.replace(/["{} ]/g, "").replaceAll("*", "+"),
  }));
  const rest = spelled.replace(NFT_MATCH, "").trim();
  if (rest) matches.push({ option: "nft", isNegated: false, value: rest });
  const isJump = verb === "jump " || verb === "goto ";
  // Any other verdict map can lead anywhere, so it counts as a rule that may drop.
  const target = isJump ? chain ?? "" : verb === "vmap " ? "DROP" : verb.toUpperCase();
  return { text: place + bare, matches, target, isGoto: verb === "goto " };
}
