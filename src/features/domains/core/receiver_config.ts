/**
 * Both ends of the TLS connection between a proxy and the receiver of another node. The server name
 * says which task the proxy wants, as in `10-0-0-5-8000.NODE.fleet`.
 */
import { NAME_PORT } from "@/src/core/network/nftables/name_port.ts";
import { PROXY_FOLDER, PROXY_SOCKETS } from "@/src/model/domains/proxy_folder.ts";
import { RECEIVER_SOCKET_PORT } from "@/src/model/networks/network.ts";
import type { WebServer } from "./state.ts";

/** The node's certificate with its key, and the certificates of all nodes. */
export const KEY_FILES = { own: "node.pem", trusted: "nodes.pem" } as const;
/** The addresses of the node's own tasks, one a line. */
export const TASKS_FILE = "tasks.acl";

const KEYS = `crt ${PROXY_FOLDER}/${KEY_FILES.own} ca-file ${PROXY_FOLDER}/${KEY_FILES.trusted}`;
const TLS = `ssl ssl-min-ver TLSv1.3 verify required ${KEYS}`;
/** "Too Early", the only status that HAProxy can retry and that says that nothing was processed. */
const REFUSED = 425;
const REFUSED_HEADER = "fleet-refused";
/** HAProxy can repeat only a request that fits into its buffer of 16 KiB. */
const MAX_REPEATED_BODY = 14_000;

/** The name in a node's certificate. */
export const receiverNames = (nodeId: string): string => `*.${nodeId}.fleet`;

/** The address and options of a `server` line that leads through a receiver. */
export function throughReceiver(
  address: string,
  port: number,
  { nodeId, gateway }: NonNullable<WebServer["receiver"]>,
): string {
  const name = receiverNames(nodeId).replace("*", `${address.replaceAll(".", "-")}-${port}`);
  return `${gateway}:${NAME_PORT} ${TLS} sni str(${name})`;
}

/** A server that is added at run time can use only the key files that the configuration has loaded. */
export const KEY_LOADER: readonly string[] = [
  "backend fleet::keys",
  `  server keys 127.0.0.1:${RECEIVER_SOCKET_PORT} ${TLS} disabled`,
  "",
];

/** Lets the proxy try another task after a receiver has found a port closed. */
export const RETRY_REFUSED = `  retry-on conn-failure ${REFUSED}`;

/** Rules for a site's backend. If the last try is refused too, the visitor gets the site's 503. */
export const REFUSAL_RULES: readonly string[] = [
  `  http-request wait-for-body time 1h if { req.hdr_val(content-length) 1:${MAX_REPEATED_BODY} }`,
  `  http-response deny deny_status 503 if { status ${REFUSED} } { res.hdr(${REFUSED_HEADER}) -m found }`,
];

interface ReceiverSettings {
  /** The container's name. */
  readonly name: string;
  /** The node's address on the mesh's network. */
  readonly gateway: string;
  /** The running process reports this text, which changes whenever it must reload. */
  readonly structure: string;
}

/** The receiver passes bytes on, so each connection of a proxy is one connection to the task. */
export function receiverConfig({ name, gateway, structure }: ReceiverSettings): string {
  const refusal = `abns@${name}`;
  return `global
  description ${structure}
  stats socket ${PROXY_FOLDER}/${PROXY_SOCKETS.worker} mode 600 level admin expose-fd listeners
  hard-stop-after 1h
  mworker-max-reloads 100
  # HAProxy reserves memory for every descriptor that the engine allows.
  fd-hard-limit 131072
  uid 99
  gid 99

defaults
  mode tcp
  timeout connect 5s
  timeout client 24h
  timeout server 24h
  timeout client-fin 30s

frontend proxies
  # The address can be missing for a moment, as after a restart of the engine.
  bind ${gateway}:${RECEIVER_SOCKET_PORT} transparent ${TLS} no-ca-names
  # A machine without power closes no connection.
  option clitcpka
  clitcpka-idle 60s
  clitcpka-intvl 10s
  tcp-request session set-dst ssl_fc_sni,field(1,-,4),regsub(-,.,g)
  tcp-request session set-dst-port ssl_fc_sni,field(1,.),field(5,-)
  # A request for a task of another node would leave in clear.
  use_backend task if { dst -f ${PROXY_FOLDER}/${TASKS_FILE} }
  default_backend refusal

backend task
  balance first
  retries 1
  option redispatch 1
  server task 0.0.0.0:0
  server refusal ${refusal}

backend refusal
  server refusal ${refusal}

frontend refusals
  mode http
  bind ${refusal}
  # The proxy repeats a request at once, so this pause gives a starting program its time.
  timeout tarpit 750ms
  timeout http-request 30s
  http-request tarpit deny_status ${REFUSED} content-type text/plain string refused hdr ${REFUSED_HEADER} 1
`;
}

/**
 * The commands that give a running receiver these addresses of tasks.
 * @param shown the output of {@link SHOW_TASKS}
 */
export function taskCommands(addresses: readonly string[], shown: string): string[] {
  const had = new Set(Array.from(shown.matchAll(/^0x\S+ (\S+)$/gm), ([, address]) => address!));
  const list = `acl ${PROXY_FOLDER}/${TASKS_FILE}`;
  return [
    ...addresses.filter((address) => !had.has(address)).map((one) => `add ${list} ${one}`),
    ...[...had].filter((address) => !addresses.includes(address)).map((one) =>
      `del ${list} ${one}`
    ),
  ];
}

export const SHOW_TASKS = `show acl ${PROXY_FOLDER}/${TASKS_FILE}`;
