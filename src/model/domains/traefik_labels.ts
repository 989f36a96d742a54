/**
 * Translates a service's labels for Traefik into domains, so that fleet's proxy can serve a compose
 * file that was written for Traefik. A remark is a sentence that tells the user what was not
 * translated.
 */
import { withCause } from "../../base/errors.ts";
import {
  checkServiceDomains,
  DEFAULT_PORT,
  type Domain,
  domainName,
  type Domains,
  MAX_DOMAINS,
} from "./domain.ts";
import { Middlewares } from "./traefik_middlewares.ts";
import { domainsOf, type Labels, type Router } from "./traefik_router.ts";

/** One router for HTTP and one for HTTPS for each domain. */
const MAX_ROUTERS = 2 * MAX_DOMAINS;
const MAX_LABELS = 1_000;
const MAX_REMARKS = 50;
const MAX_REMARK_CHARS = 500;

/**
 * Extracts the domains from a service's Traefik labels. Labels that only affect headers or
 * performance are ignored, and a remark tells the user so.
 *
 * If even one router has a rule or a middleware that fleet does not understand, no domain is
 * served: that router may restrict access, and the other routers often lead to the same pages.
 */
export function traefikDomains(serviceLabels: Labels, defaultPort = DEFAULT_PORT): Domains {
  const labels = enabledLabels(serviceLabels);
  const routers = routersIn(labels);
  if (routers.length > MAX_ROUTERS || Object.keys(labels).length > MAX_LABELS) {
    const limits = `use at most ${MAX_LABELS} labels for Traefik, with ${MAX_ROUTERS} routers`;
    return { domains: [], remarks: [`its names are not served: ${limits}`] };
  }
  const remarks = new Set<string>();
  for (const [kind, name] of routerNames(labels)) {
    if (kind === "http" && routers.some((router) => router.name === name)) continue;
    const why = kind === "http"
      ? "it has no rule"
      : "the proxy serves only HTTP, so publish a port";
    remarks.add(withCause(`Traefik's router ${name} is not served`, why));
  }
  const domains = servedDomains(
    { "traefik.port": String(defaultPort), ...labels },
    routers,
    remarks,
  );
  // The last remarks are kept, because the reason for a refusal comes last.
  const lastRemarks = [...remarks].slice(-MAX_REMARKS);
  return { domains, remarks: lastRemarks.map((remark) => remark.slice(0, MAX_REMARK_CHARS)) };
}

/** The labels that Traefik would read. It ignores the case of their names. */
function enabledLabels(labels: Labels): Labels {
  const lowerCase = Object.fromEntries(
    Object.entries(labels).filter(([name]) => isTraefikLabel(name))
      .map(([name, value]) => [name.toLowerCase(), value]),
  );
  return /^(0|f|false)$/i.test(lowerCase["traefik.enable"] ?? "") ? {} : lowerCase;
}

/** The router that each label belongs to, also if it has no rule or is for TCP or UDP. */
function routerNames(labels: Labels): [kind: string, name: string][] {
  return Object.keys(labels).flatMap((label) => {
    if (label === "traefik.frontend.rule") return [["http", "frontend"]];
    const [, kind, name] = /^traefik\.(http|tcp|udp)\.routers\.([^.]+)\./.exec(label) ?? [];
    return name === undefined ? [] : [[kind!, name]];
  });
}

/** `router a` or `routers a, b`. Empty if the labels have none. */
export function routersText(labels: Labels): string {
  const names = [...new Set(routerNames(enabledLabels(labels)).map(([, name]) => name))];
  const text = `${names.length > 1 ? "routers" : "router"} ${names.join(", ")}`;
  return names.length > 0 ? text.slice(0, MAX_REMARK_CHARS) : "";
}

/**
 * The domains of all routers, or none if serving them could expose a page that Traefik protects.
 */
function servedDomains(labels: Labels, routers: readonly Router[], remarks: Set<string>): Domain[] {
  const { domains, understood } = readRouters(labels, routers, remarks);
  const hasRefusedRouter = understood.length < routers.length;
  if (hasRefusedRouter && understood.length > 0) {
    const others = understood.length > 1
      ? `routers ${understood.join(", ")} are`
      : `router ${understood[0]} is`;
    remarks.add(`Traefik's ${others} not served either, because another may restrict access`);
  }
  try {
    checkServiceDomains(domains);
  } catch (error) {
    remarks.add(withCause("its names are not served", error));
    return [];
  }
  if (hasPartlyProtectedHost(domains)) {
    remarks.add("its names are not served, because only some of their paths ask for a login");
    return [];
  }
  return hasRefusedRouter ? [] : domains;
}

/** Returns the routers' domains, and the names of the routers that fleet understands. */
function readRouters(
  labels: Labels,
  routers: readonly Router[],
  remarks: Set<string>,
): { domains: Domain[]; understood: string[] } {
  const middlewares = new Middlewares(labels, remarks);
  const byName = new Map<string, Domain>();
  const understood: string[] = [];
  for (const router of routers) {
    try {
      for (const domain of domainsOf(labels, router, middlewares, remarks)) {
        const name = domainName(domain);
        byName.set(name, mergeDomain(domain, byName.get(name)));
      }
      understood.push(router.name);
    } catch (error) {
      remarks.add(withCause(`Traefik's router ${router.name} is not served`, error));
    }
  }
  return { domains: [...byName.values()], understood };
}

/**
 * A domain often has two routers, one for HTTP and one for HTTPS. The earlier router's settings
 * win, but the domain is HTTP-only (`Plain`) only if all of its routers are.
 */
function mergeDomain(domain: Domain, earlier: Domain | undefined): Domain {
  if (earlier?.Allow && domain.Allow && earlier.Allow.join() !== domain.Allow.join()) {
    throw new Error(`another router allows other addresses for ${domainName(domain)}`);
  }
  const { Plain: _, ...merged } = { ...domain, ...earlier };
  const isPlain = domain.Plain && (!earlier || earlier.Plain);
  return isPlain ? { ...merged, Plain: true } : merged;
}

/**
 * Whether only some paths of a host require a login. Traefik matches path prefixes as plain text,
 * so a login for /a also protects /ab, which fleet's proxy would leave unprotected.
 */
function hasPartlyProtectedHost(domains: readonly Domain[]): boolean {
  return domains.some(({ Host, Logins }) =>
    Logins && domains.some((other) => other.Host === Host && !other.Logins)
  );
}

/** The HTTP routers that have a rule. Traefik 1 has only one, which is called `frontend` here. */
function routersIn(labels: Labels): Router[] {
  const old = labels["traefik.frontend.rule"];
  const routers = Object.entries(labels).flatMap(([label, rule]) => {
    const name = /^traefik\.http\.routers\.([^.]+)\.rule$/.exec(label)?.[1];
    return name === undefined ? [] : [{ name, rule }];
  });
  return old === undefined ? routers : [...routers, { name: "frontend", rule: newRule(old) }];
}

/**
 * Converts a Traefik 1 rule, such as `Host:a.example.com,b.example.com;PathPrefix:/x`, to the
 * syntax of newer versions.
 */
function newRule(old: string): string {
  return old.split(";").map((part) => {
    const [kind = "", values = ""] = part.split(":", 2);
    const quoted = values.split(",").map((value) => `\`${value.trim()}\``).join(", ");
    return `${kind.trim()}(${quoted})`;
  }).join(" && ");
}

export function isTraefikLabel(name: string): boolean {
  return /^traefik\./i.test(name);
}
