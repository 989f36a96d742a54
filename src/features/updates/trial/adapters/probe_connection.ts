/** Opens a TCP connection from one of the source ports that a closed app still accepts. */
import { once } from "node:events";
import net from "node:net";
import { PROBE_PORTS } from "@/src/model/networks/probe_ports.ts";

/** A source port can be in use by a server of the node, or by a recent probe. */
const MAX_TRIES = 8;
const PORT_IS_TAKEN = ["EADDRINUSE", "EADDRNOTAVAIL"];

let probeCount = 0;

/** @throws Error if the connection is refused, or the signal comes first */
export async function connectAsProbe(
  host: string,
  port: number,
  signal: AbortSignal,
): Promise<net.Socket> {
  const { first, last } = PROBE_PORTS;
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const localPort = first + probeCount++ % (last - first + 1);
    try {
      return await connect({ host, port, localPort }, signal);
    } catch (error) {
      const { code = "" } = error as { code?: string };
      // Only root may use these ports, and only root can close an app.
      if (code === "EACCES") break;
      if (!PORT_IS_TAKEN.includes(code)) throw error;
    }
  }
  return await connect({ host, port }, signal);
}

async function connect(options: net.TcpNetConnectOpts, signal: AbortSignal): Promise<net.Socket> {
  // An error without a listener would end the process. Later readers see the socket close.
  const socket = net.connect(options).on("error", () => {});
  try {
    await once(socket, "connect", { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
