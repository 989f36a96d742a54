/** Follows the owner's rules for all clients at once, and finds the addresses that they block. */
import {
  type AddressSet,
  intersection,
  parseAddressSet,
  union,
  without,
} from "../../../base/address_set.ts";
import { openMatches, type Sight, VERDICTS } from "./decisions.ts";
import { type FirewallRule, type Hooked, type Match, STOCK_RULE } from "./rules.ts";
import { perObject } from "../../../base/per_object.ts";

/** A route of the machine. Clients are taken to arrive by the device that leads back to them. */
export interface Route {
  readonly device: string;
  readonly to: AddressSet;
}

export interface Walk {
  readonly sight: Sight;
  /** No address is in two of them. */
  readonly routes: readonly Route[];
  /** Whether a condition that fleet cannot read counts against the client, or for it. */
  readonly isStrict: boolean;
}

/** One rule's part in the result. */
export interface Step {
  readonly rule: string;
  readonly blocked: AddressSet;
  readonly isUnread: boolean;
}

/** A walk that would read more rules counts the rest as one that it cannot read. */
const MAX_RULES = 5_000;

/** The rules that block some of the `clients`, or that decide about some by unread conditions. */
export function stepsOf(hooked: Hooked, clients: AddressSet, walk: Walk): Step[] {
  const steps: Step[] = [];
  let budget = MAX_RULES;
  /** Returns the clients that come back from the chain. */
  const follow = (rules: readonly FirewallRule[], entering: AddressSet, inDoubt: boolean) => {
    let left = entering;
    let returned: AddressSet = [];
    for (const rule of rules) {
      if (left.length === 0) break;
      if (budget-- <= 0) {
        steps.push({ rule: "too many", blocked: walk.isStrict ? left : [], isUnread: true });
        return returned;
      }
      const met = clientsMeeting(rule, left, walk);
      if (met.clients.length === 0) continue;
      const verdict = VERDICTS.get(rule.target);
      const isUnread = inDoubt || met.isUnread;
      const chain = hooked.chains.get(rule.target);
      if (chain) {
        const back = follow(chain, met.clients, isUnread);
        left = without(left, rule.isGoto && !isUnread ? met.clients : without(met.clients, back));
        if (rule.isGoto && !isUnread) returned = union(returned, back);
      } else if (verdict) {
        const counts = !isUnread || (verdict === "block") === walk.isStrict;
        const blocked = counts && verdict === "block" ? met.clients : [];
        steps.push({ rule: rule.text, blocked, isUnread });
        if (counts) left = without(left, met.clients);
        if (counts && verdict === "return") returned = union(returned, met.clients);
      }
    }
    return union(left, returned);
  };
  const undecided = follow(hooked.rules, clients, false);
  if (hooked.dropPolicy) {
    steps.push({ rule: hooked.dropPolicy, blocked: undecided, isUnread: false });
  }
  return steps.filter(({ blocked, isUnread }) => blocked.length > 0 || isUnread);
}

/** Those of the `clients` that can meet all conditions of the rule. */
function clientsMeeting(
  rule: FirewallRule,
  clients: AddressSet,
  { sight, routes }: Walk,
): { readonly clients: AddressSet; readonly isUnread: boolean } {
  const open = openMatches(rule.matches, sight);
  if (!open || STOCK_RULE.test(rule.text)) return { clients: [], isUnread: false };
  let meeting = clients;
  let isUnread = false;
  for (const match of open.flatMap(readable)) {
    const narrowed = narrow(meeting, match, rule, routes);
    meeting = narrowed ?? meeting;
    isUnread ||= narrowed === undefined;
  }
  return { clients: meeting, isUnread };
}

/** Undefined if the condition is not about the client's address or interface. */
function narrow(
  clients: AddressSet,
  { option, isNegated, value }: Match,
  rule: FirewallRule,
  routes: readonly Route[],
): AddressSet | undefined {
  if (option === "-i") {
    const isNamed = ({ device }: Route): boolean =>
      value.split(",").some((name) =>
        name.endsWith("+") ? device.startsWith(name.slice(0, -1)) : device === name
      );
    const through = (wanted: boolean): AddressSet =>
      union(...routes.filter((route) => isNamed(route) === wanted).map(({ to }) => to));
    // A client without a route can arrive anywhere, so no interface speaks for it.
    const admits = (VERDICTS.get(rule.target) ?? "block") !== "block";
    return admits
      ? intersection(clients, through(!isNegated))
      : without(clients, through(isNegated));
  }
  if (option !== "-s" && option !== "--src-range") return undefined;
  const first = parseAddressSet(value.split(","));
  if (!first) return undefined;
  return isNegated
    ? without(clients, first)
    : intersection(clients, union(first, moreSourcesOf(rule)));
}

/** A list of bans can be long, and each port meets it. */
const moreSourcesOf = perObject(({ moreSources = [] }: FirewallRule): AddressSet =>
  union(moreSources.flatMap((source) => parseAddressSet([source]) ?? []))
);

/** Tailscale gives this mark to the packets from its device, and accepts them by the mark. */
const TAILSCALE_MARK = "0x40000/0xff0000";
const NFT_SOURCE = /\bip6? saddr (!= )?(\{[^}]*\}|[\da-f.:/-]+)(?= |$)(?! [.&])/g;
const NFT_NO_CONDITION = /\b(meta nfproto ipv[46]|log( level \w+)?)\b/g;

/** Turns a condition into those that {@link narrow} knows, as far as possible. */
function readable(match: Match): Match[] {
  if (match.value === TAILSCALE_MARK) return [{ ...match, option: "-i", value: "tailscale0" }];
  if (match.option !== "nft") return [match];
  const sources = [...match.value.matchAll(NFT_SOURCE)].map(([, not, value = ""]) => (
    { option: "-s", isNegated: !!not, value: value.replace(/[{} ]/g, "") }
  ));
  const rest = match.value.replace(NFT_SOURCE, "").replace(NFT_NO_CONDITION, "").trim();
  return rest ? [...sources, { ...match, value: rest }] : sources;
}
