/** Decides how the owner's rules for Docker's ports reach a port of fleet. See DESIGN.md. */
import type { GuardedPort, PortRules } from "../../../model/ports/guarded_port.ts";
import type { MeshKind } from "../balancing/balancer.ts";
import {
  blocking,
  type Decision,
  decisionsOf,
  difference,
  lacking,
  type Sight,
} from "./decisions.ts";
import { engineJump, isOwnRule } from "./own_rules.ts";
import {
  type Chains,
  type Hooked,
  IPTABLES_TABLE,
  parseIptables,
  parseNftTable,
  STOCK_RULE,
  USER_CHAIN,
} from "./rules.ts";

/** The owner's rules for one family of addresses. */
export interface OwnerRules {
  readonly family: 4 | 6;
  readonly chains: Chains;
  /** Empty if the engine does not call the chain. */
  readonly user: readonly Hooked[];
  readonly input: readonly Hooked[];
  /** The rules of `FORWARD` that come before the engine's, without `DOCKER-USER`. */
  readonly forward: readonly Hooked[];
  /** The same with `DOCKER-USER`. */
  readonly beforeEngine: Hooked;
  readonly nftForward: readonly Hooked[];
}

export interface Surroundings {
  readonly mesh: MeshKind;
  /** The subnets in which the port's tasks get their clients. */
  readonly subnets: readonly string[];
  /** The machine's own addresses. */
  readonly addresses: readonly string[];
}

export type Hook = "INPUT" | "OUTPUT";

export interface PortGuard {
  /** The chains that must call `DOCKER-USER` for the port. */
  readonly calls: readonly Hook[];
  /** Set if nftables must translate the port in place of IPVS, so that it passes `FORWARD`. */
  readonly isForwarded?: true;
  /** A rule that still acts otherwise than on a port of Docker, or a ban that the port passes. */
  readonly gap?: string | undefined;
}

/** The kernel refuses the call of a chain that leads to one of these. */
const UNFIT: Readonly<Record<Hook, RegExp>> = {
  INPUT: / --clamp-mss-to-pmtu| --dir out/,
  OUTPUT: / -m mac | --dir in/,
};
/** The engine's default pool, in which a project's network was before its takeover. */
const ENGINE_POOL = "172.16.0.0/12";

/** The tables for IPv4 that belong to neither iptables, the engine nor fleet. */
const OWNERS_TABLE =
  /^table (?:inet|ip(?! (?:filter|nat|mangle|raw|security)$)) (?!fleet|docker-bridges$)\S+$/gm;

/** Chooses the lines of `nft list tables` whose rules the lines of `iptables -S` do not show. */
export function ownersTables(tables: string, iptables: readonly string[]): string[] {
  const isShared = iptables.some((line) => /^#.* incompatible base-chains/.test(line));
  return [...isShared ? [IPTABLES_TABLE] : [], ...tables.match(OWNERS_TABLE) ?? []];
}

/** @param nftTables the listings of the {@link ownersTables} */
export function ownerRules(
  family: 4 | 6,
  iptables: readonly string[],
  nftTables: readonly string[] = [],
): OwnerRules {
  const chains = parseIptables(iptables.filter((line) => !isOwnRule(line)));
  const forward = chains.get("FORWARD") ?? [];
  const beforeEngine = forward.slice(0, engineJump(forward.map(({ text }) => text)))
    .filter(({ target }) => target === USER_CHAIN || !/^(DOCKER|FLEET)/.test(target));
  const early = beforeEngine.filter(({ target }) => target !== USER_CHAIN);
  const isCalled = [...chains.values()].flat().some(({ target }) => target === USER_CHAIN);
  const dropPolicy = iptables.find((line) => line === "-P INPUT DROP");
  const native = nftTables.flatMap((listing) => parseNftTable(listing, family));
  return {
    family,
    chains,
    user: isCalled ? [{ hook: "forward", rules: chains.get(USER_CHAIN) ?? [], chains }] : [],
    input: [
      { hook: "input", rules: chains.get("INPUT") ?? [], chains, dropPolicy },
      ...native.filter(({ hook }) => hook === "input"),
    ],
    forward: [{ hook: "forward", rules: early, chains }],
    beforeEngine: { hook: "forward", rules: beforeEngine, chains },
    nftForward: native.filter(({ hook }) => hook === "forward"),
  };
}

/** How a connection from another machine reaches the port's task. */
export function wayOf(
  { kind }: GuardedPort,
  family: 4 | 6,
  mesh: MeshKind,
): "forward" | "ipvs" | "socket" {
  if (kind === "engine") return "forward";
  if (kind === "socket" || family === 6) return "socket";
  return kind === "balanced" && mesh === "ipvs" ? "ipvs" : "forward";
}

export function sightsOf(
  { protocol, published, target, count = 1 }: GuardedPort,
  { subnets, addresses }: Surroundings,
): Record<Hook | "FORWARD", Sight> {
  const to = { bridges: ["fl-"], subnets };
  const FORWARD = {
    protocol,
    published,
    count,
    port: target,
    to,
    hasInterface: true,
    isDnat: true,
  };
  return {
    FORWARD,
    INPUT: { ...FORWARD, port: published, to: { addresses }, isDnat: false },
    OUTPUT: { ...FORWARD, hasInterface: false, isDnat: false },
  };
}

export const decide = (hooked: readonly Hooked[], sight: Sight): Decision[] =>
  hooked.flatMap((one) => decisionsOf(one, sight)).filter(({ rule }) => !STOCK_RULE.test(rule));

export function guardOf(port: GuardedPort, rules: OwnerRules, around: Surroundings): PortGuard {
  const way = wayOf(port, rules.family, around.mesh);
  if (way === "forward") return { calls: [] };
  const sights = sightsOf(port, around);
  const wanted = decide(rules.user, sights.FORWARD);
  const seenAt = (hook: Hook): Decision[] => decide(rules.user, sights[hook]);
  const input = decide(rules.input, sights.INPUT);
  const isFiltered = blocking(input).length > 0;
  // fleet cannot call these rules. Tools for bans write the same ones for the machine's own ports.
  const others = [
    ...decide(rules.forward, sights.FORWARD),
    // A final drop says only that the machine is no router.
    ...decide(rules.nftForward, sights.FORWARD)
      .filter(({ conditions }) => way === "ipvs" || conditions.length > 0),
  ];
  const [unreached] = lacking(blocking(others), input);

  // An ACCEPT in the called chain would skip the rest of INPUT.
  const skipsInput = isFiltered && seenAt("INPUT").some(acceptsAnybody);
  const hooks = (["OUTPUT", "INPUT"] as const).filter((hook) =>
    canCall(rules, hook) &&
    (hook === "OUTPUT" ? way === "ipvs" : blocking(wanted).length > 0 && !skipsInput)
  );
  const exact = hooks.find((hook) => !difference(wanted, seenAt(hook)));
  const needsMore = unreached || (exact !== "OUTPUT" && blocking(wanted).length > 0);
  if (way === "ipvs" && needsMore && !isFiltered) return { calls: [], isForwarded: true };

  const calls = exact
    ? [exact]
    : hooks.filter((hook) =>
      lacking(blocking(wanted), seenAt(hook)).length < blocking(wanted).length
    );
  const differs = calls[0]
    ? difference(wanted, seenAt(calls[0]))
    : lacking(blocking(wanted), input)[0];
  const isShut = rules.input.some((one) => blocksAll(decisionsOf(one, sights.INPUT)));
  const gap = isShut ? undefined : (differs ?? unreached)?.rule;
  if (!gap || way !== "ipvs" || !blocking(input).every(isBan)) return { calls, gap };
  // Docker's ports pass the bans in INPUT too, so a ban must not cost the port its other rules.
  const [passed] = lacking(blocking(input), [...wanted, ...others]);
  return { calls: [], isForwarded: true, gap: passed?.rule };
}

const isBan = ({ conditions }: Decision): boolean =>
  conditions.some((one) => /^(-s |--match-set \S+ src$|nft ip saddr (?!!=))/.test(one));

const acceptsAnybody = ({ verdict, conditions }: Decision): boolean =>
  verdict === "accept" && !conditions.some((one) => one.startsWith("-s "));

const blocksAll = (decisions: readonly Decision[]): boolean =>
  decisions.at(-1)?.conditions.length === 0 && blocking(decisions).length === decisions.length;

function canCall({ user, chains }: OwnerRules, hook: Hook): boolean {
  const reached = new Set([USER_CHAIN]);
  for (const name of reached) {
    for (const { text, target } of chains.get(name) ?? []) {
      if (UNFIT[hook].test(text)) return false;
      reached.add(target);
    }
  }
  return user.length > 0;
}

/**
 * What a person must know about the owner's rules and one port.
 * @param otherSubnets those of the engine's networks through which the port does not lead
 */
export function rulesOfPort(
  port: GuardedPort,
  families: readonly OwnerRules[],
  around: Surroundings,
  otherSubnets: readonly string[],
): PortRules {
  const { FORWARD, INPUT } = sightsOf(port, around);
  const four = families.filter(({ family }) => family === 4);
  const forward = four.flatMap((one) => [...one.forward, ...one.user, ...one.nftForward]);
  const blocks = blocking(decide(forward, FORWARD));
  const to = { bridges: ["docker", "br-"], subnets: [ENGINE_POOL, ...otherSubnets] };
  const elsewhere = blocking(decide(forward, { ...FORWARD, to })).map((one) => (
    { ...one, conditions: one.conditions.filter((condition) => !condition.startsWith("-d ")) }
  ));
  const missed = lacking(elsewhere, blocks).find(({ rule }) =>
    !blocks.some((one) => one.rule === rule || one.conditions.length === 0)
  );
  const gaps = families.flatMap((rules) => {
    const { gap: Rule, isForwarded } = guardOf(port, rules, around);
    const way = wayOf(port, rules.family, around.mesh);
    return Rule ? [{ Rule, Cause: isForwarded ? "forward" : way } as const] : [];
  });
  const input = wayOf(port, 4, around.mesh) === "forward" ? [] : four.flatMap((one) => one.input);
  const closer = blocks.length === 0 && wayOf(port, 4, around.mesh) === "ipvs" &&
    input.map((one) => decisionsOf(one, INPUT)).find(blocksAll)?.at(-1);
  return {
    ...(blocks[0] && { Blocker: blocks[0].rule }),
    IsFiltered: blocks.length + blocking(decide(input, INPUT)).length > 0,
    Gaps: [
      ...gaps,
      ...missed ? [{ Rule: missed.rule, Cause: "network" } as const] : [],
      ...closer ? [{ Rule: closer.rule, Cause: "closed" } as const] : [],
    ],
  };
}
