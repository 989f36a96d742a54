/** HAProxy's rules for domains that only some addresses may open. */
import { ALWAYS_LOCAL, LOCAL, PRIVATE, subnetsOf } from "@/src/model/networks/address_lists.ts";
import { type Domain, domainName } from "@/src/model/domains/domain.ts";
import type { WebAssignment, WebSite } from "@/src/model/calls/session.ts";
import { PARENT, quoted } from "./haproxy_words.ts";
import { accessOf } from "../model/local_names.ts";

const CLIENT = "var(txn.fleet_client)";
const isMarked = (name: string): string => `{ var(txn.${name}) -m found }`;
const REFUSE = "  http-request return status 403 content-type text/plain lf-string";
const NOT_ALLOWED = `"Your address %[${CLIENT}] may not open this page."`;
const UNKNOWN =
  `"This page is for some addresses only, and %[${CLIENT}] hides yours. If that is your proxy: fleet domain set --trusted-proxies %[${CLIENT}]"`;
const OUTSIDE =
  `"This name is for local networks only, and your address %[${CLIENT}] is outside. Its owner can add allow=everybody to the domain, or allow=local,allow=%[${CLIENT}]"`;
const LOCAL_MARK = "var(txn.fleet_local) -m found";

/** Frontend rules that mark the requests from the local networks. */
export function localClientRules({ prefixes, mesh = [] }: WebAssignment): string[] {
  if (!prefixes) return [];
  return [
    ...subnetsOf([...ALWAYS_LOCAL, ...mesh, ...prefixes])
      .map((subnet) => `  acl fleet-local ${CLIENT} -m ip ${subnet}`),
    "  http-request set-var(txn.fleet_local) bool(true) if fleet-local",
  ];
}

/**
 * Frontend rules that find requests whose visitor is not known. Without them, a tunnel or a proxy in
 * the LAN would make the whole internet private. So would the routing mesh, which replaces addresses.
 */
export function unknownClientRules(sites: readonly WebSite[], mesh: readonly string[]): string[] {
  if (!sites.some(({ Allow }) => Allow)) return [];
  const mark = (name: string): string => `  http-request set-var(txn.${name}) bool(true) if`;
  const isDirect = "{ var(txn.fleet_hops) -m int eq 0 }";
  const isPrivate = `{ ${CLIENT} -m ip ${subnetsOf([PRIVATE]).join(" ")} }`;
  const marks = (name: string, isNear: string, isHiddenByMesh: string): string[] => [
    `${mark(name)} ${isNear} { req.hdr_cnt(x-forwarded-for),sub(txn.fleet_hops) gt 0 }`,
    ...["forwarded", "x-real-ip", "cf-connecting-ip"]
      .map((header) => `${mark(name)} ${isNear} ${isDirect} { req.hdr_cnt(${header}) gt 0 }`),
    ...mesh.map((subnet) => `${mark(name)} ${isHiddenByMesh}{ ${CLIENT} -m ip ${subnet} }`),
  ];
  return [
    ...marks("fleet_unknown", isPrivate, ""),
    // A task of the cluster can connect from the mesh's subnet, and it is local.
    ...sites.some(({ admitsLocal }) => admitsLocal)
      ? marks("fleet_unknown_local", `{ ${LOCAL_MARK} }`, `!${isDirect} `)
      : [],
  ];
}

/** Like a firewall, these rules judge the connection's own address. */
export function blockedRules({ blocked }: WebSite): string[] {
  if (!blocked) return [];
  return [
    ...blocked.map((subnet) => `  acl fleet-blocked src ${subnet}`),
    `${REFUSE} "The firewall of this app's machine blocks your address %[src]." if fleet-blocked !{ src_is_local }`,
  ];
}

/** Refuses all other clients of a site, in the requests that meet one of the `conditions`. */
export function allowRules(
  { Allow, admitsLocal }: WebSite,
  acl = "fleet-allowed",
  conditions: readonly string[] = [""],
): string[] {
  if (!Allow) return [];
  const refuse = (text: string, why: string) =>
    conditions.map((condition) => `${REFUSE} ${text} if ${`${condition} ${why}`.trim()}`);
  return [
    ...admitsLocal ? [`  acl ${acl} ${LOCAL_MARK}`] : [],
    ...subnetsOf(Allow).map((subnet) => `  acl ${acl} ${CLIENT} -m ip ${subnet}`),
    ...refuse(UNKNOWN, isMarked(admitsLocal ? "fleet_unknown_local" : "fleet_unknown")),
    ...refuse(admitsLocal ? OUTSIDE : NOT_ALLOWED, `!${acl}`),
  ];
}

/**
 * Frontend rules for a restricted site that shares its service and host with another site. An app
 * may read `/%41dmin`, `//admin` and `/open/../admin` as `/admin`, although they go to the other site.
 */
export function disguisedPathRules(sites: readonly WebSite[]): string[] {
  const groups = Map.groupBy(sites, ({ serviceId, Host }) => `${serviceId} ${Host}`);
  const wild = new Set(sites.filter(({ Host }) => Host[0] === "*").map((site) => site.serviceId));
  const shared = [...groups.values()]
    .filter((group) => group.length > 1 || wild.has(group[0]!.serviceId));
  const rules = shared.flatMap((group, i) =>
    group.flatMap((site, k) => site.Allow ? rulesOf(site, group, `fleet-${i}-${k}`) : [])
  );
  return rules.length === 0 ? [] : [
    // A path that cannot be decoded keeps the first value.
    "  http-request set-var(txn.fleet_path) str(/../)",
    `  http-request set-var(txn.fleet_path) 'path,url_dec,lower,regsub("[/\\\\\\\\]+",/,g)'`,
    `  acl fleet-climbs var(txn.fleet_path) -m reg '/[.]{1,2}([/;]|$)'`,
    `  acl fleet-climbs path -m reg ';.*/'`,
    ...rules,
  ];
}

function rulesOf(site: WebSite, group: readonly WebSite[], name: string): string[] {
  const { Host, Path } = site;
  const isHost = Host.startsWith("*.")
    ? `{ ${PARENT} -m str ${Host.slice(2)} }`
    : `{ var(txn.host) -m str ${Host} }`;
  const climbs = `${isHost} fleet-climbs`;
  if (Path === undefined) return allowRules(site, name, [climbs]);
  // Requests that are routed to this path or to a longer one are judged there.
  const own = group.flatMap((other) => other.Path?.startsWith(Path) ? other.Path : []);
  const looksAlike = `{ var(txn.fleet_path) -m beg ${quoted(decoded(Path).toLowerCase())} }`;
  return [
    ...own.flatMap((path) => [
      `  acl ${name}-own path ${quoted(path)}`,
      `  acl ${name}-own path_beg ${quoted(`${path}/`)}`,
    ]),
    ...allowRules(site, name, [climbs, `${isHost} ${looksAlike} !${name}-own`]),
  ];
}

/** The start of the path, as far as its decoded form is printable ASCII. */
const decoded = (path: string): string =>
  path.replace(
    /%([2-6][\da-f]|7[\da-e])|%.*/gi,
    (_, hex?: string) => hex ? String.fromCharCode(parseInt(hex, 16)) : "",
  ).replace(/[/\\]+/g, "/");

/** Warns of each restricted domain of a service whose pages an open one serves too. */
export function waysAround(domains: readonly Domain[]): string[] {
  const served = domains.filter(({ To }) => To === undefined);
  return served.flatMap((closed) => {
    // A public name beside a plain local one is meant to be open.
    if (!closed.Allow || !accessOf(closed)) return [];
    const isForLan = closed.Allow.some((entry) => entry === PRIVATE || entry === LOCAL);
    const isWider = (other: Domain): boolean => !accessOf(other) || !other.Allow && !isForLan;
    const open = served.find((other) => isWider(other) && undercuts(other, closed));
    if (!open) return [];
    const visitors = accessOf(open) ? "the local networks" : "everybody";
    return `${
      domainName(closed)
    } allows only some addresses, but ${visitors} can open its pages through ${
      domainName(open)
    }: restrict that domain too`;
  });
}

/** The path below which the app sees a domain's requests. */
const pathInApp = ({ Path = "", Strip }: Domain): string => Strip ? "/" : `${Path}/`;

function undercuts(open: Domain, closed: Domain): boolean {
  if (open.Port !== closed.Port) return false;
  const [opened, kept] = [pathInApp(open), pathInApp(closed)];
  // On one host, the longer path decides, unless the app sees other paths than the proxy.
  if (open.Host === closed.Host && !open.Strip && !closed.Strip) return false;
  // An open path of a restricted site, such as a webhook's, is meant as an exception.
  return kept.startsWith(opened) || kept !== "/" && opened.startsWith(kept);
}
