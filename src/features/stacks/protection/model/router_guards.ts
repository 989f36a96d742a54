/**
 * Carries the guards of Traefik's routers over to a service's new labels. Declared guards are left
 * out, because a file may remove what a file has added.
 */
import { harmlessMiddlewares, type Labels, spellings } from "./guard_labels.ts";

/** The prefix of a router's labels, such as `traefik.http.routers.web.`. */
export const ROUTER = /^traefik\.(?:http|tcp)\.routers\.[^.]+\./i;

interface Router {
  /** The beginning of its labels, with the last dot. */
  readonly prefix: string;
  /** The values of its labels, by the rest of their names in lower case. */
  readonly settings: ReadonlyMap<string, string>;
}

/** What restricts access at one of Traefik's routers. */
interface Guards {
  readonly rule: string | undefined;
  readonly middlewares: readonly string[];
  /** These can demand a client's certificate. */
  readonly tlsOptions: string | undefined;
}

/**
 * The guards of each router in `current` that all label sets of `declared` lack. A middleware that
 * is defined elsewhere counts as a guard, because its kind is unknown.
 */
export function undeclaredGuards(
  current: Labels,
  declared: readonly Labels[],
): Map<string, Guards> {
  const harmless = harmlessMiddlewares(current);
  const declaredRouters = declared.map(routersOf);
  const guards = new Map<string, Guards>();
  for (const [key, { settings }] of routersOf(current)) {
    const inFiles = declaredRouters.flatMap((routers) => routers.get(key)?.settings ?? []);
    const listed = new Set(inFiles.flatMap((inFile) => itemsOf(inFile.get("middlewares"))));
    const middlewares = itemsOf(settings.get("middlewares")).filter((item) =>
      !listed.has(item) && !harmless.has(withoutProvider(item).toLowerCase())
    );
    const options = settings.get("tls.options");
    const areOptionsDeclared = inFiles.some((inFile) => inFile.get("tls.options") === options);
    const tlsOptions = areOptionsDeclared ? undefined : options;
    guards.set(key, { rule: settings.get("rule"), middlewares, tlsOptions });
  }
  return guards;
}

/**
 * The labels that give the routers in `wanted` their earlier guards. A router continues the earlier
 * router of its name, or else one with its rule. If every earlier router was guarded, any other new
 * router gets the guards of the first.
 */
export function routerLabels(wanted: Labels, earlier: ReadonlyMap<string, Guards>): Labels {
  const earlierGuards = [...earlier.values()];
  const guardedByRule = Map.groupBy(earlierGuards.filter(isGuarded), ({ rule }) => rule);
  const fallback = earlierGuards.every(isGuarded) ? earlierGuards[0] : undefined;
  const names = spellings(wanted);
  const added: Record<string, string> = {};
  for (const [key, { prefix, settings }] of routersOf(wanted)) {
    const guards = earlier.get(key) ?? guardedByRule.get(settings.get("rule"))?.[0] ?? fallback;
    if (!guards) continue;
    const listed = new Set(itemsOf(settings.get("middlewares")));
    const missing = guards.middlewares.filter((item) => !listed.has(item));
    // An empty list is the file's way to say that the router is open.
    if (missing.length > 0 && settings.get("middlewares") !== "") {
      // An existing label keeps its spelling, or the router would have two lists.
      const name = names.get(`${key}middlewares`) ?? `${prefix}middlewares`;
      added[name] = [...listed, ...missing].join(",");
    }
    if (guards.tlsOptions && !settings.has("tls.options")) {
      added[`${prefix}tls.options`] = guards.tlsOptions;
    }
  }
  return added;
}

/** Traefik's routers, by their prefixes in lower case. */
function routersOf(labels: Labels): Map<string, Router> {
  const routers = new Map<string, Router & { settings: Map<string, string> }>();
  for (const [name, value] of Object.entries(labels)) {
    const prefix = ROUTER.exec(name)?.[0];
    if (!prefix) continue;
    const router = routers.get(prefix.toLowerCase()) ?? { prefix, settings: new Map() };
    router.settings.set(name.slice(prefix.length).toLowerCase(), value);
    routers.set(prefix.toLowerCase(), router);
  }
  return routers;
}

const itemsOf = (list = ""): string[] => list.split(",").map((item) => item.trim()).filter(Boolean);

/** A router can name a middleware with its provider, such as `auth@docker`. */
const withoutProvider = (middleware: string): string => middleware.split("@")[0]!;

const isGuarded = ({ middlewares, tlsOptions }: Guards): boolean =>
  middlewares.length > 0 || tlsOptions !== undefined;
