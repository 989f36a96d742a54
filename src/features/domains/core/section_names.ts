import { fnv32 } from "@/src/base/fnv.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import type { WebSite } from "@/src/model/calls/session.ts";
import { sectionsOf } from "./additions.ts";

const OWN_SECTIONS = ["http", "https", "nothing"];
/** Fifty commands with such a name fit into one message to HAProxy. */
const MAX_NAME = 128;

/**
 * Gives each site a name for its `backend` section that no other section has.
 *
 * Users' additions refer to sections by the domain's name, with hex codes for characters that
 * HAProxy does not allow. So an ordinary domain keeps this name. The name is generated if it would
 * be long or already taken, or a single word, which HAProxy could read as a keyword.
 */
export function backendNames(
  sites: readonly WebSite[],
  additions: string,
): ReadonlyMap<WebSite, string> {
  const taken = new Set([...OWN_SECTIONS, ...usersSections(additions)]);
  const mentioned = new Set(
    [...additions.matchAll(
      /^[ \t]*(?:(?:use_|default_)?backend[ \t]+|userlist[ \t]+logins-)(\S+)/gm,
    )]
      .map(([, name]) => name),
  );
  return new Map(sites.map((site) => {
    const plain = domainName(site).replace(
      /[^\w.-]/g,
      (one) => `:${one.charCodeAt(0).toString(16)}`,
    );
    const fits = (plain.includes(".") && plain.length <= MAX_NAME) || mentioned.has(plain);
    let name = fits && !taken.has(plain) ? plain : `site::${site.serviceId}:${fnv32(plain)}`;
    while (taken.has(name)) name += "_";
    taken.add(name);
    return [site, name];
  }));
}

/** Names of the added sections that stand by themselves, and do not extend a site's section. */
function usersSections(additions: string): string[] {
  return sectionsOf(additions).flatMap(({ head, lines }) => {
    const [kind, name = ""] = head.split(" ");
    const hasServers = lines.some((line) => /^\s*server\s/.test(line) && !/\sbackup\b/.test(line));
    const isOwn = kind === "listen" || (kind === "backend" && hasServers && !name.includes("."));
    return isOwn ? [name] : [];
  });
}

/**
 * The name of each site's `userlist` section. Sites with the same logins share the first one's,
 * because HAProxy computes every hash of every list. A list that additions mention is not shared.
 */
export function loginListNames(
  backends: ReadonlyMap<WebSite, string>,
  additions: string,
): ReadonlyMap<WebSite, string> {
  const first = new Map<string, string>();
  return new Map([...backends].map(([site, backend]) => {
    const own = `logins-${backend}`;
    if (!site.Logins || additions.includes(own)) return [site, own];
    const key = site.Logins.join(" ");
    if (!first.has(key)) first.set(key, own);
    return [site, first.get(key)!];
  }));
}
