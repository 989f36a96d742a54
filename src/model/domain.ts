import { FleetError } from "../base/errors.ts";
import { bool, int, list, obj, oneOf, opt, str } from "./json.ts";
import type { Infer } from "./json.ts";

const DEFAULT_PORT = 80;
const MAX_HOST = 253;
/** A host name, or a wildcard for all names directly below a domain. */
const HOST = /^(\*\.)?(?!-)[a-z0-9-]{1,63}(\.(?!-)[a-z0-9-]{1,63})*$/;
const PATH = /^\/[\w.~!$&'()*+;=@%/-]*$/;
/**
 * Matches a login of the form `name:hash`, with a crypt(3) hash that the proxy can check. The proxy
 * computes a hash at startup and for each request, so the pattern limits how expensive the hash may
 * be (its bcrypt cost or number of rounds).
 */
const LOGIN =
  /^[^\s:]{1,100}:\$([156]|2[aby]\$(0[4-9]|1[0-2]))\$(rounds=\d{4,5}\$)?[\w./$]{8,200}$/;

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
  /** The host that browsers are redirected to. */
  To: opt(str),
  /** Logins that may open the site, as `name:hash`; absent if everybody may open it. */
  Logins: opt(list(str)),
});
export type Domain = Infer<typeof Domain>;

/** A service's domains, and a message for each part of its labels that could not be parsed. */
export interface Domains {
  readonly domains: readonly Domain[];
  readonly remarks: readonly string[];
}

/**
 * Parses `HOST[/PATH][:PORT][,OPTION…]`.
 * @throws FleetError invalid
 */
export function parseDomain(text: string): Domain {
  const [where = "", ...options] = text.split(",");
  const found = /^([^/:]+)(?::(\d{1,5}))?(\/[^:]*)?(?::(\d{1,5}))?$/.exec(where);
  const ports = [found?.[2], found?.[4]].filter((port) => port !== undefined);
  if (!found || ports.length > 1) {
    bad(`domain "${text}": write it as photos.example.com:8000, with the container's port`);
  }
  const Host = hostName(found[1]!);
  const Port = Number(ports[0] ?? DEFAULT_PORT);
  if (Port < 1 || Port > 65535) bad(`domain "${text}": ${Port} is not a port`);
  const Path = found[3]?.replace(/\/+$/, "");
  if (Path && !isPath(Path)) bad(`domain "${text}": "${Path}" is not a path`);
  return { Host, ...(Path ? { Path } : {}), Port, ...optionsIn(text, options, Path) };
}

function optionsIn(text: string, options: readonly string[], path?: string): Partial<Domain> {
  const found: { -readonly [K in keyof Domain]?: Domain[K] } = {};
  for (const option of options) {
    if (option === "h2c" || option === "https") found.Scheme = option;
    else if (option === "http-only") found.Plain = true;
    else if (option === "strip" && path) found.Strip = true;
    else if (option.startsWith("to=")) found.To = hostName(option.slice(3));
    else {
      bad(
        option === "strip"
          ? `domain "${text}": only a domain with a path can be stripped of it`
          : `domain "${text}": "${option}" is not one of h2c, https, http-only, strip and to=HOST`,
      );
    }
  }
  if (found.To?.startsWith("*")) bad(`domain "${text}": to= needs one name`);
  return found;
}

/**
 * A host name as browsers send it: in lower case, with non-ASCII letters in Punycode.
 * @throws FleetError invalid
 */
export function hostName(text: string): string {
  let host = text.toLowerCase().replace(/\.$/, "");
  // deno-lint-ignore no-control-regex
  if (/[^\x00-\x7f]/.test(host) && !/[\s/?#@\\:]/.test(host)) {
    host = URL.parse(`http://${host.replace(/^\*\./, "")}`)?.hostname ?? host;
    if (text.startsWith("*.")) host = `*.${host}`;
  }
  if (host.length <= MAX_HOST && HOST.test(host) && !/^[\d.]+$/.test(host)) return host;
  return bad(`"${text}" is not a name that browsers can open, such as photos.example.com`);
}

/** @throws FleetError invalid; the message does not repeat the password's hash */
export function checkLogin(login: string): void {
  if (LOGIN.test(login)) return;
  const name = /^[^\s:]+/.exec(login)?.[0] ?? "";
  const cost = /^[^\s:]+:\$2[aby]\$(\d\d)\$/.exec(login)?.[1];
  if (cost !== undefined && !/^(0[4-9]|1[0-2])$/.test(cost)) {
    bad(
      `the password of ${name} has the cost ${cost}, and the proxy takes 4 to 12: create it again with htpasswd -nB ${name}`,
    );
  }
  bad(
    /^[^:]+:\$apr1\$/.test(login)
      ? `the password of ${name} has Apache's own form ($apr1$): create it again with htpasswd -nB ${name}`
      : `login "${name}": write it as NAME:HASH, as htpasswd -nB NAME prints it`,
  );
}

export const isPath = (text: string): boolean => PATH.test(text);

/** The domain as users write it, without its port. */
export const domainName = ({ Host, Path = "" }: Pick<Domain, "Host" | "Path">): string =>
  Host + Path;

function bad(message: string): never {
  throw new FleetError("invalid", message);
}
