/**
 * A domain is a host name, with an optional path, at which fleet's proxy serves a service to
 * browsers. This file has its stored form, the parser of the text that users write, and the checks
 * that every domain must pass.
 */
import { bad } from "../../base/errors.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "../json.ts";
import { checkLogins } from "./domain_logins.ts";
import { EVERYBODY, isAddressOrSubnet, LOCAL, PRIVATE } from "../networks/address_lists.ts";

export const DEFAULT_PORT = 80;
const MAX_HOST = 253;
/** A host name, or a wildcard for all names directly below a domain. */
const HOST = /^(\*\.)?(?!-)[a-z0-9-]{1,63}(\.(?!-)[a-z0-9-]{1,63})*$/;
const PATH = /^\/[\w.~!$&'()*+;=@%/-]*$/;
const MAX_PATH = 1_024;
export const MAX_DOMAINS = 100;
export const MAX_ALLOWED = 100;

export { checkLogin } from "./domain_logins.ts";

/** The protocol between proxy and tasks. `h2c` is unencrypted HTTP/2, which gRPC needs. */
const SCHEMES = ["http", "https", "h2c"] as const;

/** A name, with an optional path, under which browsers reach a service. */
export const Domain = obj({
  /** In lower case. `*.example.com` matches all direct subdomains of `example.com`. */
  Host: str,
  /** The URL path, beginning with a slash. If absent, the domain covers all paths of the host. */
  Path: opt(str),
  /** The container port to which the proxy forwards requests. */
  Port: int,
  Scheme: opt(oneOf(SCHEMES)),
  /** Whether {@link Path} is removed from the paths of requests before tasks see them. */
  Strip: opt(bool),
  /** Whether the proxy serves the domain over plain HTTP, without a certificate. */
  Plain: opt(bool),
  /** Whether a cookie keeps each browser with one task. */
  Sticky: opt(bool),
  /** The host that browsers are redirected to. */
  To: opt(str),
  /** Logins that may open the site, as `name:hash`; absent if everybody may open it. */
  Logins: opt(list(str)),
  /**
   * Who may open the site: addresses, subnets, `private`, `local` or `everybody`. Read it with
   * `accessOf`, because the default depends on the domain's name.
   */
  Allow: opt(list(str)),
});
export type Domain = Infer<typeof Domain>;

/** The ports on which the leader has seen the tasks of a service with domains listen. */
export const SeenPorts = obj({
  /** The port for domains that name no port. Absent if that is 80. */
  Default: opt(int),
  /** The ports of domains on which the tasks do not listen for the proxy. */
  Closed: opt(list(int)),
  /**
   * Set with `Closed`: the ports on which the tasks do listen. An entry is `ADDRESS:PORT` if the
   * proxy cannot reach that address, as with `127.0.0.1:3000`.
   */
  Listening: opt(list(str)),
});
export type SeenPorts = Infer<typeof SeenPorts>;

/** A service's domains, and a message for each part of its labels that could not be parsed. */
export interface Domains {
  readonly domains: readonly Domain[];
  readonly remarks: readonly string[];
}

/**
 * Parses `HOST[/PATH][:PORT][,OPTION…]`.
 * @throws FleetError invalid
 */
export function parseDomain(
  text: string,
  { defaultPort = DEFAULT_PORT }: { readonly defaultPort?: number } = {},
): Domain {
  const [address = "", ...options] = text.split(",");
  const [, host, portBeforePath, path = "", portAfterPath] =
    /^([^/:]+)(?::(\d{1,5}))?(\/[^:]*)?(?::(\d{1,5}))?$/.exec(address) ?? [];
  if (host === undefined || (portBeforePath !== undefined && portAfterPath !== undefined)) {
    bad(`domain "${text}": write it as photos.example.com:8000, with the container's port`);
  }
  const Host = hostName(host);
  const Port = Number(portBeforePath ?? portAfterPath ?? defaultPort);
  const Path = withoutLastSlashes(path);
  const domain = { Host, ...(Path ? { Path } : {}), Port, ...optionsIn(text, options, Path) };
  checkDomain(domain);
  return domain;
}

/** Turns the options after a domain into its fields. `text` is the whole entry, for messages. */
function optionsIn(text: string, options: readonly string[], path?: string): Partial<Domain> {
  const found: { -readonly [K in keyof Domain]?: Domain[K] } = {};
  const allowed: string[] = [];
  for (const option of options) {
    if (option === "h2c" || option === "https") found.Scheme = option;
    else if (option === "http-only") found.Plain = true;
    else if (option === "sticky") found.Sticky = true;
    else if (option === "strip" && path) found.Strip = true;
    else if (option.startsWith("to=")) found.To = hostName(option.slice("to=".length));
    else if (option.startsWith("allow=")) allowed.push(option.slice("allow=".length));
    else if (option === "strip") {
      bad(`domain "${text}": only a domain with a path can be stripped of it`);
    } else {
      bad(
        `domain "${text}": "${option}" is not one of h2c, https, http-only, sticky, strip, allow=ADDRESS and to=HOST`,
      );
    }
  }
  if (found.To?.startsWith("*")) bad(`domain "${text}": to= needs one name`);
  return allowed.length > 0 ? { ...found, Allow: allowed } : found;
}

/**
 * A host name as browsers send it: in lower case, with non-ASCII letters in Punycode.
 * @throws FleetError invalid
 */
export function hostName(text: string): string {
  let host = text.toLowerCase().replace(/\.$/, "");
  // Punycode takes quadratic time, so a name that is too long anyway is not converted.
  // deno-lint-ignore no-control-regex
  if (host.length <= MAX_HOST && /[^\x00-\x7f]/.test(host) && !/[\s/?#@\\:]/.test(host)) {
    host = URL.parse(`http://${host.replace(/^\*\./, "")}`)?.hostname ?? host;
    if (text.startsWith("*.")) host = `*.${host}`;
  }
  if (host.length <= MAX_HOST && HOST.test(host) && !/^[\d.]+$/.test(host)) return host;
  return bad(`"${text}" is not a name that browsers can open, such as photos.example.com`);
}

/**
 * The one validator for the domains of a service, whichever labels they come from. HAProxy accepts
 * whatever passes: `tests/lab/domains/proxy_config_test.ts`.
 * @throws FleetError invalid
 */
export function checkServiceDomains(domains: readonly Domain[]): void {
  if (domains.length > MAX_DOMAINS) bad(`a service has at most ${MAX_DOMAINS} domains`);
  const seen = new Set<string>();
  for (const domain of domains) {
    checkDomain(domain);
    const name = domainName(domain);
    if (seen.has(name)) bad(`the service has ${name} twice: remove one`);
    seen.add(name);
  }
  checkLogins(domains.map(({ Logins = [] }) => Logins));
}

function checkDomain(domain: Domain): void {
  const problem = placeProblem(domain);
  if (problem !== undefined) bad(`domain ${domain.Host}: ${problem}`);
}

/** Why the proxy cannot serve a domain's port, path or addresses, if it cannot. */
export function placeProblem({ Path = "/", Port, Allow = [] }: Domain): string | undefined {
  if (Allow.length > MAX_ALLOWED) {
    return `it allows more than ${MAX_ALLOWED} addresses: name subnets`;
  }
  if (Allow.includes(EVERYBODY) && Allow.length > 1) {
    return `allow=${EVERYBODY} contradicts its other allow=: remove one`;
  }
  const invalid = Allow.find((entry) =>
    ![PRIVATE, LOCAL, EVERYBODY].includes(entry) && !isAddressOrSubnet(entry)
  );
  if (invalid !== undefined) {
    return `"${invalid}" is not an address: write ${PRIVATE}, ${LOCAL}, ${EVERYBODY}, 203.0.113.7 or 192.168.1.0/24`;
  }
  if (!Number.isInteger(Port) || Port < 1 || Port > 65535) {
    return `${Port} is not a port: use a whole number from 1 to 65535`;
  }
  if (Path.length > MAX_PATH) return `its path is too long: use at most ${MAX_PATH} characters`;
  return isPath(Path) ? undefined : `"${Path}" is not a path: write other characters as %XX`;
}

export const isPath = (text: string): boolean => PATH.test(text);

/** Removes trailing slashes with a loop, because a regular expression would take quadratic time. */
export function withoutLastSlashes(path: string): string {
  let end = path.length;
  while (path[end - 1] === "/") end--;
  return path.slice(0, end);
}

/** The domain as users write it, without its port. */
export const domainName = ({ Host, Path = "" }: Pick<Domain, "Host" | "Path">): string =>
  Host + Path;

type Place = Pick<Domain, "Host" | "Path">;

/** Whether the path of `inner` is the path of `outer`, or is below it. */
export const covers = (outer: Place, inner: Place): boolean =>
  `${inner.Path ?? ""}/`.startsWith(`${outer.Path ?? ""}/`);

/** `*.example.com` covers `www.example.com`, but not `a.b.example.com`. */
export const isBelowWildcard = (host: string, wildcard: string): boolean =>
  wildcard.startsWith("*.") && !host.startsWith("*.") &&
  host.slice(host.indexOf(".")) === wildcard.slice(1);

/** The domain that gets the requests for `place`: the longest path, and a wildcard only last. */
export function servingDomain<T extends Place>(domains: readonly T[], place: Place): T | undefined {
  const candidates = domains.filter((domain) =>
    (domain.Host === place.Host || isBelowWildcard(place.Host, domain.Host)) &&
    covers(domain, place)
  );
  const exact = candidates.filter(({ Host }) => Host === place.Host);
  return (exact.length > 0 ? exact : candidates)
    .sort((a, b) => (b.Path?.length ?? 0) - (a.Path?.length ?? 0))[0];
}
