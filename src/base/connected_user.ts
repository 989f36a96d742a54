import { FleetError, withCause } from "./errors.ts";

interface Address {
  readonly hostname: string;
  readonly port: number;
}

const ESTABLISHED = "01";

/**
 * The user id of the process at the other end of a connection on loopback; undefined if the kernel
 * does not know the connection. Linux only.
 * @throws FleetError internal when the kernel's table of connections cannot be read
 */
export function connectedUser(client: Address, server: Address): number | undefined {
  let table: string;
  try {
    table = Deno.readTextFileSync(`/proc/net/tcp${server.hostname.includes(":") ? "6" : ""}`);
  } catch (error) {
    throw new FleetError(
      "internal",
      withCause("the kernel does not name the user of the connection", error),
    );
  }
  return userIn(table, client, server);
}

/**
 * Looks up the id of the user who owns the client's socket. `table` is the text of the kernel's
 * connection table. The table's columns are: number, local address, remote address, state, queues,
 * timer, retries, user id. The client's socket is the row whose local address is `client`.
 */
export function userIn(table: string, client: Address, server: Address): number | undefined {
  const [local, remote] = [kernelAddress(client), kernelAddress(server)];
  for (const line of table.split("\n")) {
    const [, from, to, state, , , , uid] = line.trim().split(/\s+/);
    if (from === local && to === remote && state === ESTABLISHED) return Number(uid);
  }
  return undefined;
}

/**
 * Formats an address as in the kernel's table: hexadecimal, with each group of four bytes in
 * little-endian order. The only supported IPv6 address is `::1`.
 */
function kernelAddress({ hostname, port }: Address): string | undefined {
  const hex = (value: number, digits: number) =>
    value.toString(16).toUpperCase().padStart(digits, "0");
  if (hostname === "::1") return `${"0".repeat(24)}01000000:${hex(port, 4)}`;
  const parts = hostname.split(".");
  if (parts.length !== 4) return undefined;
  return `${parts.toReversed().map((part) => hex(Number(part), 2)).join("")}:${hex(port, 4)}`;
}
