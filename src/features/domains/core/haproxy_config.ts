import { compareText } from "@/src/base/compare_text.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { PROXY_SOCKETS } from "@/src/model/domains/proxy_folder.ts";
import type { WebAssignment, WebSite } from "@/src/model/calls/session.ts";
import { withAdditions } from "./additions.ts";
import type { WebServer, WebState } from "./state.ts";
import { KEY_LOADER, REFUSAL_RULES, RETRY_REFUSED, throughReceiver } from "./receiver_config.ts";
import { stickyLines } from "./sticky.ts";
import { backendNames, loginListNames } from "./section_names.ts";
import { CLAIMS_HTTPS, forwardingRules } from "./trusted_proxies.ts";
import {
  allowRules,
  blockedRules,
  disguisedPathRules,
  localClientRules,
  unknownClientRules,
} from "./allowed_clients.ts";
import { PARENT, quoted } from "./haproxy_words.ts";

export interface WebCertificate {
  /** The file's name in the proxy's folder. */
  readonly file: string;
}

export interface ProxyState extends Pick<WebState, "keys" | "clearNodes"> {
  readonly web: WebAssignment;
  readonly certificates: readonly WebCertificate[];
  /** The tasks of each service, by the service's id. */
  readonly servers: ReadonlyMap<string, readonly WebServer[]>;
  /** Path of the proxy's folder inside the proxy's container. */
  readonly folder: string;
  readonly hasIPv6: boolean;
  /** Whether the files are only for validation by HAProxy, not for running the proxy. */
  readonly isTrial?: boolean;
}

/**
 * The proxy's configuration files. When {@link structure} changes, HAProxy must reload; all other
 * changes can be sent to the running proxy.
 */
export interface ProxyFiles {
  readonly structure: string;
  readonly config: string;
  readonly hosts: string;
  readonly wildcards: string;
  readonly certificates: string;
  readonly backends: readonly Backend[];
}

export interface Backend {
  readonly name: string;
  readonly serviceId: string;
  readonly servers: readonly BackendServer[];
}

export interface BackendServer extends WebServer {
  /** `address:port` with the options of a `server` line. */
  readonly line: string;
}

/**
 * Placeholder for the hash of {@link ProxyFiles.structure}. The running proxy reports the hash of
 * the configuration that it has loaded. If the reported hash differs from the new one, the proxy
 * must reload. No path or login can contain it, because of the colons.
 */
export const STRUCTURE = "@:STRUCTURE:@";

/** HAProxy's configuration for the cluster's domains. */
export function proxyFiles(state: ProxyState): ProxyFiles {
  const { web: { sites, config = "", trusted = [] }, certificates, folder } = state;
  /**
   * Each version of `ProxyFiles.structure` has its own folder, so that validating a new version
   * does not change the files in use.
   */
  const own = `${folder}/${STRUCTURE}`;
  const sorted = [...sites].sort((a, b) =>
    (b.Path ?? "").length - (a.Path ?? "").length || compareText(domainName(a), domainName(b))
  );
  const names = backendNames(sorted, config);
  const lists = loginListNames(names, config);
  const backends = sorted.map((site) => ({
    name: names.get(site)!,
    site,
    servers: site.To === undefined ? serversOf(site, state) : [],
  }));
  const map = (isWild: boolean) =>
    sorted.filter(({ Host, Path }) => Path === undefined && Host.startsWith("*.") === isWild)
      .map((site) => `${site.Host.replace(/^\*\./, "")} ${names.get(site)}\n`).join("");
  const hosts = map(false);
  const wildcards = map(true);
  const list = certificates.map(({ file }) => `${folder}/${file}\n`).join("");
  const text = withAdditions(
    [
      ...globals(folder),
      ...(state.keys ? [RETRY_REFUSED, "", ...KEY_LOADER] : [""]),
      ...frontends({ ...state, folder: own }, names),
      ...backends.flatMap(({ site, name }) => [
        ...(lists.get(site) === `logins-${name}` ? loginLines(site, lists.get(site)!) : []),
        ...backendLines(site, name, lists.get(site)!, trusted.length > 0),
        ...(state.keys && site.To === undefined ? REFUSAL_RULES : []),
        ...(site.Sticky && site.To === undefined ? stickyLines(site) : []),
        "",
      ]),
    ].join("\n") + "\n",
    config,
    state.isTrial,
  );
  return {
    structure: [text, hosts, wildcards, list, ...betweenNodes(state)].join("\n--\n"),
    config: withServers(text, new Map(backends.map(({ name, servers }) => [name, servers]))),
    hosts,
    wildcards,
    certificates: list,
    backends: backends.map(({ name, site, servers }) => ({
      name,
      serviceId: site.serviceId,
      servers,
    })),
  };
}

/** A running HAProxy takes neither other key files nor another line for a server that it has. */
const betweenNodes = ({ keys, clearNodes = [] }: ProxyState): string[] =>
  keys ? [keys.trusted, clearNodes.join()] : [];

function globals(folder: string): string[] {
  return [
    "global",
    `  description ${STRUCTURE}`,
    `  stats socket ${folder}/${PROXY_SOCKETS.worker} mode 600 level admin expose-fd listeners`,
    // After a reload, the old process may serve its open connections for this long.
    "  hard-stop-after 1h",
    "  mworker-max-reloads 100",
    // Drop privileges, so that only the master process keeps running as root. 99 is the id of the
    // unprivileged user in HAProxy's official image.
    "  uid 99",
    "  gid 99",
    "  ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets",
    "  ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20",
    "",
    "defaults",
    "  mode http",
    "  option redispatch 1",
    "  retries 3",
    "  timeout connect 5s",
    "  timeout http-request 30s",
    "  timeout http-keep-alive 60s",
    // Uploads, server-sent events and long polls can be idle for a long time.
    "  timeout client 1h",
    "  timeout server 1h",
    "  timeout tunnel 24h",
    "  timeout client-fin 30s",
  ];
}

function frontends(
  { web, certificates, folder, hasIPv6 }: ProxyState,
  names: ReadonlyMap<WebSite, string>,
): string[] {
  const { thumbprint, trusted = [], mesh = [] } = web;
  const bind = (port: number, options = "") => [
    `  bind :${port}${options}`,
    ...(hasIPv6 ? [`  bind :::${port} v6only${options}`] : []),
  ];
  const token = "{ path -m reg ^/\\.well-known/acme-challenge/[A-Za-z0-9_-]+$ }";
  const { acls, condition } = answeredChallenges([...names.keys()], token);
  // Strip the port from the host name, and the trailing dot that DNS allows.
  const host = "  http-request set-var(txn.host) req.hdr(host),field(1,:),rtrim(.),lower";
  const sites = [...names.keys()];
  const judge = [
    ...localClientRules(web),
    ...unknownClientRules(sites, mesh),
    ...disguisedPathRules(sites),
  ];
  return [
    "frontend http",
    ...bind(80),
    host,
    ...acls,
    ...(thumbprint === undefined ? [] : [
      `  http-request return status 200 content-type text/plain lf-string "%[path,field(4,/)].${thumbprint}" if ${condition}`,
    ]),
    `  http-request set-var(txn.fleet_loops) bool(true) if ${CLAIMS_HTTPS}`,
    ...rules(forwardingRules("http", trusted, judge), folder, names),
    "",
    // HAProxy refuses to start if this frontend has no certificate.
    ...(certificates.length === 0 ? [] : [
      "frontend https",
      ...bind(443, ` ssl strict-sni crt-list ${folder}/certificates alpn h2,http/1.1`),
      host,
      ...rules(forwardingRules("https", trusted, judge), folder, names),
      "",
    ]),
    "backend nothing",
    '  http-request return status 404 content-type text/plain string "No service of this cluster has this name."',
    "",
  ];
}

/**
 * Builds the HAProxy condition under which the proxy answers an ACME challenge itself. The
 * condition excludes a host if all domains on that host use plain HTTP. Such a host's challenges
 * are forwarded to its service, which may be ordering its own certificates.
 */
function answeredChallenges(
  sites: readonly WebSite[],
  token: string,
): { readonly acls: readonly string[]; readonly condition: string } {
  const secure = new Set(sites.filter(({ Plain }) => !Plain).map(({ Host }) => Host));
  const plain = [...new Set(sites.map(({ Host }) => Host))].filter((host) => !secure.has(host));
  const names = plain.filter((host) => !host.startsWith("*."));
  const below = plain.filter((host) => host.startsWith("*."));
  const others = [...secure].filter((host) => below.includes(host.replace(/^[^.]+/, "*")));
  return {
    acls: [
      ...names.map((name) => `  acl plain var(txn.host) -m str ${name}`),
      ...below.map((name) => `  acl below ${PARENT} -m str ${name.slice(2)}`),
      ...others.map((name) => `  acl secure var(txn.host) -m str ${name}`),
    ],
    condition: [
      token,
      ...(names.length > 0 ? ["!plain"] : []),
      ...(below.length > 0 ? ["!below"] : []),
      ...(others.length > 0 ? [`or ${token} secure`] : []),
    ].join(" "),
  };
}

function rules(
  forwarding: readonly string[],
  folder: string,
  names: ReadonlyMap<WebSite, string>,
): string[] {
  const isWild = ({ Host }: WebSite) => Host.startsWith("*.");
  const withPath = [...names.keys()].filter(({ Path }) => Path !== undefined)
    .sort((a, b) => Number(isWild(a)) - Number(isWild(b)));
  const lookUp = (what: string, map: string) => [
    `  http-request set-var(txn.site) ${what},map_str(${folder}/${map}.map) if !{ var(txn.site) -m found }`,
  ];
  const use = (site: WebSite) => {
    const isHost = isWild(site)
      ? `{ ${PARENT} -m str ${site.Host.slice(2)} } !{ var(txn.exact) -m found }`
      : `{ var(txn.host) -m str ${site.Host} }`;
    const [path, below] = [
      `{ path ${quoted(site.Path!)} }`,
      `{ path_beg ${quoted(`${site.Path}/`)} }`,
    ];
    return `  use_backend ${names.get(site)} if ${isHost} ${path} or ${isHost} ${below}`;
  };
  return [
    ...forwarding,
    "  http-request del-header Forwarded",
    "  http-request set-header X-Forwarded-Host %[req.hdr(host)]",
    ...lookUp("var(txn.host)", "hosts"),
    // A site for the exact host takes precedence over a wildcard site with a path, so save the
    // exact match before looking up the wildcards.
    ...(withPath.some(isWild) ? ["  http-request set-var(txn.exact) var(txn.site)"] : []),
    ...lookUp(PARENT, "wildcards"),
    ...withPath.map(use),
    "  use_backend %[var(txn.site)] if { var(txn.site) -m found }",
    "  default_backend nothing",
  ];
}

function loginLines({ Logins = [] }: WebSite, list: string): string[] {
  if (Logins.length === 0) return [];
  return [
    `userlist ${list}`,
    ...Logins.map((login) => {
      const at = login.indexOf(":");
      // musl, the proxy's C library, does not support bcrypt's $2b$ prefix. $2y$ is equivalent.
      const hash = login.slice(at + 1).replace(/^\$2b/, () => "$2y");
      return `  user ${quoted(login.slice(0, at))} password ${quoted(hash)}`;
    }),
    "",
  ];
}

/** The condition for a request that this proxy or a trusted one has received over HTTPS. */
const WAS_HTTPS = "{ var(txn.fleet_scheme) -m str https }";
/** Replaces the redirect to HTTPS where the browser would come back in a loop. */
const UNTRUSTED =
  "This cluster does not trust the proxy in front of it: fleet domain set --trusted-proxies %[src]";

const CLOSED_PAGE = "<!doctype html><meta name=viewport content=width=device-width>" +
  "<title>Back soon</title><h1>Back soon</h1><p>This app is being updated. Try again in a minute.";
const CLOSED = '  http-request return status 503 content-type "text/html; charset=utf-8" ' +
  `hdr Retry-After 30 hdr Cache-Control no-store string ${quoted(CLOSED_PAGE)}`;

function backendLines(site: WebSite, name: string, logins: string, trusts: boolean): string[] {
  const { Plain, Logins = [], Path = "", Strip, To } = site;
  const stripped = Strip ? Path : site.strippedPath;
  const isSecure = trusts ? WAS_HTTPS : "{ ssl_fc }";
  // `redirect scheme` would keep the port of the HTTP request, so use `redirect prefix`.
  const secure = Plain ? [] : [
    `  http-request return status 403 content-type text/plain lf-string "${UNTRUSTED}" if { var(txn.fleet_loops) -m found } !${isSecure}`,
    `  http-request redirect prefix https://%[var(txn.host)] code 308 unless ${isSecure}`,
  ];
  if (To !== undefined) {
    return [
      `backend ${name}`,
      ...allowRules(site),
      ...(Plain && trusts
        ? [`  http-request redirect prefix https://${To} code 308 if ${WAS_HTTPS}`]
        : []),
      `  http-request redirect prefix ${Plain ? "http" : "https"}://${To} code 308`,
    ];
  }
  return [
    `backend ${name}`,
    serversMark(name, site),
    "  balance leastconn",
    ...blockedRules(site),
    ...allowRules(site),
    ...secure,
    ...(site.isClosed ? [CLOSED] : []),
    ...(Logins.length === 0 ? [] : [
      `  http-request auth realm ${quoted(site.Host)} unless { http_auth(${logins}) }`,
    ]),
    ...(stripped
      ? [`  http-request replace-path ${quoted(`${literal(stripped)}/?(.*)`)} '/\\1'`]
      : []),
    unavailable(site),
  ];
}

/**
 * `nbsrv` only chooses the words. It must refuse no request: after a reload it is 0 in the old
 * process, which still serves its connections.
 */
function unavailable({ service, Port }: WebSite): string {
  const closed = `Nothing answers on port ${Port} of service ${service}.`;
  const text = quoted(`%[nbsrv,iif(${closed},No task of service ${service} is ready.)]`);
  return `  http-error status 503 content-type text/plain hdr Retry-After 5 lf-string ${text}`;
}

function serversOf(site: WebSite, { servers, keys }: ProxyState): BackendServer[] {
  return [...servers.get(site.serviceId) ?? []]
    .filter(({ receiver }) => keys || !receiver || site.Scheme === "https")
    .sort((a, b) => compareText(a.name, b.name))
    .map((server) => ({ ...server, line: serverLine(site, server) }));
}

function serverLine({ Port, Scheme }: WebSite, { address, receiver }: WebServer): string {
  if (Scheme === "https") return `${address}:${Port} ssl verify none`;
  const way = receiver ? throughReceiver(address, Port, receiver) : `${address}:${Port}`;
  return Scheme === "h2c" ? `${way} proto h2` : way;
}

/**
 * Returns the marker comment after which a backend's `server` lines are inserted. The marker
 * includes the servers' port and scheme, so that a change to either also changes
 * {@link ProxyFiles.structure} and causes a reload.
 */
const serversMark = (name: string, { Port, Scheme = "http" }: WebSite): string =>
  `  # servers of ${name} at ${Scheme} ${Port}`;
const SERVERS_MARK = /^ {2}# servers of (\S+) at .*$/gm;

/**
 * Adds a `server` line for each task that gets new requests. HAProxy reads these lines when it
 * starts or reloads.
 */
function withServers(
  text: string,
  servers: ReadonlyMap<string, readonly BackendServer[]>,
): string {
  return text.replace(SERVERS_MARK, (mark, backend: string) =>
    [
      mark,
      ...(servers.get(backend) ?? []).filter(({ drains }) => !drains)
        .map(({ name, line }) => `  server ${name} ${line}`),
    ].join("\n"));
}

const literal = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
