// @ts-types="../dns/dns_packet.d.ts"
import packet from "dns-packet";
import { NAME_PORT } from "../../core/network/nftables/name_port.ts";

/** UDP packets can get lost, so a query is sent up to this many times. */
const ATTEMPTS = 3;
/** How long to wait for an answer to each attempt. */
const ATTEMPT_MS = 700;

/**
 * Whether the name server at `to` answers a query sent from `from`, an address of this machine. Any
 * answer proves that packets arrive intact in both directions.
 */
export async function answers(from: string, to: string, signal: AbortSignal): Promise<boolean> {
  const socket = Deno.listenDatagram({ transport: "udp", hostname: from, port: 0 });
  const close = () => {
    try {
      socket.close();
    } catch { /* Already closed. */ }
  };
  signal.addEventListener("abort", close, { once: true });
  try {
    // Query the PTR record of the server's own address. The server can answer this query without
    // asking an upstream server.
    const name = `${to.split(".").reverse().join(".")}.in-addr.arpa`;
    const questions = [{ type: "PTR", name, class: "IN" }];
    const question = packet.encode({ type: "query", id: 1, questions });
    const heard = hears(socket, to);
    for (let attempt = 0; attempt < ATTEMPTS && !signal.aborted; attempt++) {
      await socket.send(question, { transport: "udp", hostname: to, port: NAME_PORT });
      const timeout = Promise.withResolvers<false>();
      const timer = setTimeout(() => timeout.resolve(false), ATTEMPT_MS);
      const answered = await Promise.race([heard, timeout.promise]);
      clearTimeout(timer);
      if (answered) return true;
    }
    return false;
  } catch (error) {
    // Count an error as no answer. Errors occur while the device or its address is being removed.
    if (error instanceof Error) return false;
    throw error;
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

async function hears(socket: Deno.DatagramConn, from: string): Promise<boolean> {
  try {
    for (;;) {
      const [, sender] = await socket.receive();
      if (sender.transport === "udp" && sender.hostname === from) return true;
    }
  } catch {
    return false;
  }
}
