/** A socket as listed in `/proc/net/tcp` or `/proc/net/udp`. */
export interface Socket {
  readonly local: string;
  readonly port: number;
  readonly state: number;
  readonly inode: string;
}

export const LISTEN = 0x0a;
/**
 * TCP states in which data can be lost if the program stops: ESTABLISHED, SYN_RECV, FIN_WAIT1,
 * CLOSE_WAIT and LAST_ACK (numbers from the kernel's `tcp_states.h`).
 */
const OPEN: ReadonlySet<number> = new Set([0x01, 0x03, 0x04, 0x08, 0x09]);

/**
 * Parses `tcp`, `tcp6`, `udp` or `udp6` in `/proc/<pid>/net`. Addresses stay in the kernel's
 * hexadecimal form.
 */
export function parseSockets(text: string): Socket[] {
  return text.split("\n").slice(1).flatMap((line) => {
    const [, local = "", , state = "", , , , , , inode = ""] = line.trim().split(/\s+/);
    const [address, port] = local.split(":");
    if (address === undefined || port === undefined) return [];
    return [{ local: address, port: parseInt(port, 16), state: parseInt(state, 16), inode }];
  });
}

/**
 * Counts open connections to listening ports. Connections over loopback are left out: they come
 * from the container itself, for example from its health check.
 */
export function countInbound(sockets: readonly Socket[]): number {
  const listened = new Set(sockets.filter(({ state }) => state === LISTEN).map(({ port }) => port));
  return sockets.filter(({ local, port, state }) =>
    OPEN.has(state) && listened.has(port) && !isLoopback(local)
  ).length;
}

/** The TCP sockets in the network namespace of a process. @throws if the process is gone */
export async function tcpSockets(pid: number): Promise<Socket[]> {
  // The kernel walks the sockets of the whole machine for each file, so both are read at once.
  const tables = await Promise.all([
    Deno.readTextFile(`/proc/${pid}/net/tcp`),
    // The kernel may lack IPv6.
    Deno.readTextFile(`/proc/${pid}/net/tcp6`).catch(() => ""),
  ]);
  return tables.flatMap(parseSockets);
}

/** Incoming connections in the network namespace of a process; 0 when the process is gone. */
export async function inboundConnections(pid: number): Promise<number> {
  try {
    return countInbound(await tcpSockets(pid));
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return 0;
    // Errors 3 (ESRCH) and 22 (EINVAL) mean that the process ended while its file was being read.
    if (error instanceof Error && /os error (3|22)\b/.test(error.message)) return 0;
    throw error;
  }
}

/**
 * Matches ::1 and 127.0.0.0/8, including the IPv4-mapped form of the latter. The kernel prints an
 * IPv4 address with its bytes reversed, so 127 (7F) comes last.
 */
function isLoopback(address: string): boolean {
  return /^[0-9A-F]{6}7F$/i.test(address) || /^0{16}FFFF0000[0-9A-F]{6}7F$/i.test(address) ||
    /^0{24}01000000$/.test(address);
}
