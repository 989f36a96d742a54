import { messageOf } from "../base/errors.ts";
import { checkLogin, checkServiceDomains, domainName, hostName, isPath } from "./domain.ts";
import type { Domain, Domains } from "./domain.ts";

type Labels = Readonly<Record<string, string>>;
type Place = Pick<Domain, "Host" | "Path">;

/**
 * Extracts the domains from a service's Traefik labels. Labels that only affect headers or
 * performance are ignored, and a remark tells the user so.
 *
 * If even one router has a rule or a middleware that fleet does not understand, no domain is
 * served: that router may restrict access, and the other routers often lead to the same pages.
 */
export function traefikDomains(labels: Labels): Domains {
  // Traefik ignores the case of label names.
  const all = Object.fromEntries(
    Object.entries(labels).filter(([name]) => isTraefikLabel(name))
      .map(([name, value]) => [name.toLowerCase(), value]),
  );
  if (Object.keys(all).length === 0 || /^(0|f|false)$/i.test(all["traefik.enable"] ?? "")) {
    return { domains: [], remarks: [] };
  }
  const remarks: string[] = [];
  const found = new Map<string, Domain>();
  let isRefused = false;
  for (const router of routersIn(all)) {
    try {
      for (const domain of domainsOf(all, router, remarks)) {
        const name = domainName(domain);
        const known = found.get(name);
        // A domain often has two routers, one for HTTP and one for HTTPS. Merge their settings. The
        // domain is HTTP-only (`Plain`) only if all of its routers are.
        const { Plain: _, ...both } = { ...domain, ...known };
        const isPlain = domain.Plain && (!known || known.Plain);
        found.set(name, { ...both, ...(isPlain ? { Plain: true } : {}) });
      }
    } catch (error) {
      isRefused = true;
      remarks.push(`Traefik's router ${router.name} is not served: ${messageOf(error)}`);
    }
  }
  const domains = [...found.values()];
  try {
    checkServiceDomains(domains);
  } catch (error) {
    return { domains: [], remarks: [...remarks, `its names are not served: ${messageOf(error)}`] };
  }
  // Traefik matches path prefixes as plain text, so requiring a login for /a also protects /ab.
  // fleet's proxy would leave /ab unprotected. So if only some paths of a host require a login,
  // serve none of the service's domains.
  const isPartial = domains.some(({ Host, Logins }) =>
    Logins && domains.some((other) => other.Host === Host && !other.Logins)
  );
  if (isPartial) {
    remarks.push("its names are not served, because only some of their paths ask for a login");
  }
  return { domains: isRefused || isPartial ? [] : domains, remarks };
}

interface Router {
  readonly name: string;
  readonly rule: string;
}

function routersIn(all: Labels): Router[] {
  const old = all["traefik.frontend.rule"];
  const routers = Object.entries(all).flatMap(([label, rule]) => {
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

/** Usual names of entry points for port 80. */
const PLAIN_ENTRIES = ["web", "http"];
const ENTRIES = [...PLAIN_ENTRIES, "websecure", "https", ""];

function domainsOf(all: Labels, { name, rule }: Router, remarks: string[]): Domain[] {
  const of = (key: string) => all[`traefik.http.routers.${name}.${key}`];
  const guard = Object.keys(all).find((label) =>
    /^traefik\.frontend\.(auth|whitelist)/.test(label)
  );
  if (guard !== undefined) throw new Error(`${guard} is not understood`);
  if (of("tls.options") !== undefined) throw new Error("its tls.options are not understood");
  const service = of("service")?.split("@")[0]?.toLowerCase() ?? onlyService(all);
  const server = (key: string) =>
    service === undefined
      ? undefined
      : all[`traefik.http.services.${service}.loadbalancer.server.${key}`];
  const port = Number(server("port") ?? all["traefik.port"] ?? 80);
  if (Number.isNaN(port)) throw new Error(`its port is not a number`);
  const scheme = server("scheme")?.toLowerCase();
  const entries = (of("entrypoints") ?? "").toLowerCase().split(",").map((entry) => entry.trim());
  const odd = entries.find((entry) => !ENTRIES.includes(entry));
  if (odd !== undefined) throw new Error(`its entry point ${odd} is not understood`);
  for (const label of Object.keys(all)) {
    const ignored =
      /^traefik\.http\.(?:routers\.[^.]+\.(priority)|services\.[^.]+\.loadbalancer\.(sticky|healthcheck))/
        .exec(label);
    const remark = ignored && `Traefik's ${ignored[1] ?? ignored[2]} is ignored`;
    if (remark && !remarks.includes(remark)) remarks.push(remark);
  }
  const hasTls = Object.keys(all).some((label) =>
    label.startsWith(`traefik.http.routers.${name}.tls`) && all[label] !== "false"
  );
  const isPlain = !hasTls && entries.every((entry) => PLAIN_ENTRIES.includes(entry));
  const more = middlewares(all, of("middlewares") ?? "", remarks);
  const places = new Rule(rule).places();
  for (const prefix of more.strip) {
    if (places.some(({ Path }) => Path === prefix)) continue;
    if (!places.some(({ Path = "" }) => isBelow(prefix, Path) || isBelow(Path, prefix))) continue;
    const remark =
      `Traefik's stripprefix ${prefix} is ignored: only the whole path of a rule can be stripped`;
    if (!remarks.includes(remark)) remarks.push(remark);
  }
  return places.map((place) => ({
    ...place,
    Port: port,
    ...(scheme === "https" || scheme === "h2c" ? { Scheme: scheme } : {}),
    ...(isPlain && !more.secure ? { Plain: true } : {}),
    ...(place.Path !== undefined && more.strip.includes(place.Path) ? { Strip: true } : {}),
    ...(more.logins.length > 0 ? { Logins: more.logins } : {}),
  }));
}

const isBelow = (path: string, other: string): boolean => path.startsWith(`${other}/`);

function onlyService(all: Labels): string | undefined {
  const names = Object.keys(all).flatMap((label) =>
    /^traefik\.http\.services\.([^.]+)\./.exec(label)?.[1] ?? []
  );
  return new Set(names).size === 1 ? names[0] : undefined;
}

/** Middlewares that change how a page is delivered, but not who can see it. */
const HARMLESS = new Set(["buffering", "compress", "headers", "inflightreq", "ratelimit", "retry"]);

const HARMLESS_KEYS =
  /^(redirectscheme\.(scheme|permanent|port)|basicauth\.(realm|removeheader|headerfield)|stripprefix\.forceslash)$/;

function middlewares(all: Labels, list: string, remarks: string[]) {
  const found = { secure: false, strip: [] as string[], logins: [] as string[] };
  const queue = list.split(",").map((name) => name.trim()).filter(Boolean);
  /** Protects from an endless loop: a chain of middlewares can contain itself. */
  const seen = new Set<string>();
  for (const full of queue) {
    const name = full.toLowerCase().split("@")[0]!;
    if (seen.has(name)) continue;
    seen.add(name);
    const start = `traefik.http.middlewares.${name}.`;
    const parts = Object.entries(all).filter(([label]) => label.startsWith(start))
      .map(([label, value]) => [label.slice(start.length), value] as const);
    if (parts.length === 0) throw new Error(`its middleware ${full} is defined elsewhere`);
    for (const [key, value] of parts) {
      const kind = key.split(".")[0]!;
      if (key === "basicauth.users") {
        const logins = value.split(",").map((login) => login.trim());
        logins.forEach(checkLogin);
        found.logins.push(...logins);
      } else if (key === "stripprefix.prefixes") {
        found.strip.push(
          ...value.split(",").map((path) => path.trim().replace(/\/+$/, "")).filter(Boolean),
        );
      } else if (key === "redirectscheme.scheme" && value === "https") found.secure = true;
      else if (key === "chain.middlewares") {
        queue.push(...value.split(",").map((each) => each.trim()).filter(Boolean));
      } else if (HARMLESS.has(kind)) {
        const remark = `Traefik's middleware ${name} (${kind}) is ignored`;
        if (!remarks.includes(remark)) remarks.push(remark);
      } else if (!HARMLESS_KEYS.test(key)) {
        throw new Error(`its middleware ${name} (${kind}) is not understood`);
      }
    }
  }
  return found;
}

const TOKEN = /\s*(\|\||&&|[()!]|[A-Za-z]+|`[^`]*`|"[^"]*"|'[^']*'|,)/y;
/** Maximum number of host and path combinations in a rule. No hand-written rule has more. */
const MAX_PLACES = 100;

/** Parses Traefik's rules that consist of `Host`, `PathPrefix`, `&&`, `||` and brackets. */
class Rule {
  readonly #tokens: string[] = [];
  #at = 0;

  constructor(text: string) {
    const end = text.trimEnd().length;
    TOKEN.lastIndex = 0;
    while (TOKEN.lastIndex < end) {
      const from = TOKEN.lastIndex;
      const token = TOKEN.exec(text)?.[1];
      if (token === undefined) throw new Error(`its rule cannot be read at "${text.slice(from)}"`);
      this.#tokens.push(token);
    }
  }

  places(): Place[] {
    const found = this.#either();
    if (this.#at < this.#tokens.length) throw new Error("its rule has a bracket too many");
    return found.map(({ Host, Path }) => {
      if (Host === undefined) throw new Error("its rule names no host");
      return Path ? { Host, Path } : { Host };
    });
  }

  #either(): Partial<Place>[] {
    const found = this.#both();
    while (this.#take("||")) found.push(...this.#both());
    if (found.length > MAX_PLACES) throw new Error("its rule has too many hosts");
    return found;
  }

  #both(): Partial<Place>[] {
    let found = this.#one();
    while (this.#take("&&")) {
      const more = this.#one();
      if (found.length * more.length > MAX_PLACES) throw new Error("its rule has too many hosts");
      found = found.flatMap((a) =>
        more.map((b) => {
          const isTwice = (a.Host !== undefined && b.Host !== undefined) ||
            (a.Path !== undefined && b.Path !== undefined);
          if (isTwice) throw new Error("its rule asks for two hosts or paths at once");
          return { ...a, ...b };
        })
      );
    }
    return found;
  }

  #one(): Partial<Place>[] {
    if (this.#take("(")) {
      const found = this.#either();
      this.#need(")");
      return found;
    }
    const kind = this.#tokens[this.#at++] ?? "";
    const isHost = kind === "Host";
    if (!isHost && kind !== "PathPrefix") {
      throw new Error(`"${kind}" in its rule is not understood`);
    }
    this.#need("(");
    const values: string[] = [];
    do values.push((this.#tokens[this.#at++] ?? "").slice(1, -1)); while (this.#take(","));
    this.#need(")");
    return values.map((value) => {
      if (isHost) return { Host: hostName(value) };
      const path = value.replace(/\/+$/, "");
      if (path !== "" && !isPath(path)) throw new Error(`"${path}" is not a path`);
      return { Path: path };
    });
  }

  #take(token: string): boolean {
    if (this.#tokens[this.#at] !== token) return false;
    this.#at++;
    return true;
  }

  #need(token: string): void {
    if (!this.#take(token)) throw new Error(`its rule lacks a "${token}"`);
  }
}

export function isTraefikLabel(name: string): boolean {
  return /^traefik\./i.test(name);
}
