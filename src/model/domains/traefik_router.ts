/** Translates one Traefik router into domains. */
import type { Domain } from "./domain.ts";
import type { Middlewares } from "./traefik_middlewares.ts";
import { Rule } from "./traefik_rule.ts";

export type Labels = Readonly<Record<string, string>>;

export interface Router {
  readonly name: string;
  readonly rule: string;
}

/** Usual names of entry points for port 80. */
const PLAIN_ENTRIES = ["web", "http"];
/** The entry points that fleet understands. The empty name stands for a router that names none. */
const ENTRIES = [...PLAIN_ENTRIES, "websecure", "https", ""];

/** Matches the labels of priorities, cookie details and health checks, and captures the setting. */
const IGNORED_SETTING =
  /^traefik\.http\.(?:routers\.[^.]+\.(priority)|services\.[^.]+\.loadbalancer\.(sticky\.cookie\.(?!secure|httponly)\w+|healthcheck))/;

/** The domains of one router. @throws Error if fleet does not understand the router */
export function domainsOf(
  labels: Labels,
  router: Router,
  middlewares: Middlewares,
  remarks: Set<string>,
): Domain[] {
  refuseUnknownProtection(labels, router);
  const backend = backendOf(labels, router);
  const isPlain = listensOnlyForHttp(labels, router);
  remarkOnIgnoredSettings(labels, remarks);
  const effects = middlewares.effectsOf(routerSetting(labels, router, "middlewares") ?? "");
  const places = new Rule(router.rule).places();
  remarkOnIgnoredPrefixes(effects.strip, places, remarks);
  return places.map((place) => {
    const domain: { -readonly [K in keyof Domain]: Domain[K] } = { ...place, ...backend };
    if (isPlain && !effects.secure) domain.Plain = true;
    if (place.Path !== undefined && effects.strip.includes(place.Path)) domain.Strip = true;
    if (effects.logins.length > 0) domain.Logins = effects.logins;
    if (effects.allow) domain.Allow = effects.allow;
    return domain;
  });
}

const routerSetting = (labels: Labels, router: Router, key: string): string | undefined =>
  labels[`traefik.http.routers.${router.name}.${key}`];

/** Refuses Traefik 1's logins and address lists, and TLS options, which can restrict access. */
function refuseUnknownProtection(labels: Labels, router: Router): void {
  const guard = Object.keys(labels).find((label) =>
    /^traefik\.frontend\.(auth|whitelist)/.test(label)
  );
  if (guard !== undefined) throw new Error(`${guard} is not understood`);
  if (routerSetting(labels, router, "tls.options") !== undefined) {
    throw new Error("its tls.options are not understood");
  }
}

/** How the proxy reaches the containers, according to the Traefik service that the router uses. */
function backendOf(labels: Labels, router: Router): Pick<Domain, "Port" | "Sticky" | "Scheme"> {
  const named = routerSetting(labels, router, "service")?.split("@")[0]?.toLowerCase();
  const service = named ?? onlyService(labels);
  const balancer = `traefik.http.services.${service}.loadbalancer`;
  const serverSetting = (key: string) =>
    service === undefined ? undefined : labels[`${balancer}.server.${key}`];
  const port = Number(serverSetting("port") ?? labels["traefik.port"]);
  if (Number.isNaN(port)) throw new Error(`its port is not a number`);
  const scheme = serverSetting("scheme")?.toLowerCase();
  const sticky = `${balancer}.sticky`;
  const isSticky = Object.keys(labels).some((label) => label.startsWith(sticky)) &&
    (labels[`${sticky}.cookie`] ?? labels[sticky]) !== "false";
  return {
    Port: port,
    ...(isSticky ? { Sticky: true } : {}),
    ...(scheme === "https" || scheme === "h2c" ? { Scheme: scheme } : {}),
  };
}

/**
 * The name of the Traefik service, if the labels define exactly one. It is the routers' default.
 */
function onlyService(labels: Labels): string | undefined {
  const names = Object.keys(labels).flatMap((label) =>
    /^traefik\.http\.services\.([^.]+)\./.exec(label)?.[1] ?? []
  );
  return new Set(names).size === 1 ? names[0] : undefined;
}

/**
 * Whether the router has no TLS, and only entry points for port 80.
 * @throws Error for an unknown entry point
 */
function listensOnlyForHttp(labels: Labels, router: Router): boolean {
  const text = routerSetting(labels, router, "entrypoints") ?? "";
  const entries = text.toLowerCase().split(",").map((entry) => entry.trim());
  const unknown = entries.find((entry) => !ENTRIES.includes(entry));
  if (unknown !== undefined) throw new Error(`its entry point ${unknown} is not understood`);
  const hasTls = Object.keys(labels).some((label) =>
    label.startsWith(`traefik.http.routers.${router.name}.tls`) && labels[label] !== "false"
  );
  return !hasTls && entries.every((entry) => PLAIN_ENTRIES.includes(entry));
}

function remarkOnIgnoredSettings(labels: Labels, remarks: Set<string>): void {
  for (const label of Object.keys(labels)) {
    const match = IGNORED_SETTING.exec(label);
    if (match) remarks.add(`Traefik's ${match[1] ?? match[2]} is ignored`);
  }
}

/** Remarks on each prefix to strip that is longer or shorter than the path of the router's rule. */
function remarkOnIgnoredPrefixes(
  prefixes: readonly string[],
  places: readonly Pick<Domain, "Path">[],
  remarks: Set<string>,
): void {
  for (const prefix of prefixes) {
    if (places.some(({ Path }) => Path === prefix)) continue;
    if (!places.some(({ Path = "" }) => isBelow(prefix, Path) || isBelow(Path, prefix))) continue;
    remarks.add(
      `Traefik's stripprefix ${prefix} is ignored: only the whole path of a rule can be stripped`,
    );
  }
}

const isBelow = (path: string, other: string): boolean =>
  path[other.length] === "/" && path.startsWith(other);
