import { closeSync, openSync } from "node:fs";
import { close, writeAll } from "@/src/base/duplex.ts";
import { FleetError } from "@/src/base/errors.ts";
import { PROXY_SOCKETS } from "@/src/model/domains/proxy_folder.ts";

const TIMEOUT_MS = 5_000;
const MAX_ANSWER_BYTES = 16 * 1024 * 1024;

/**
 * Sends commands to HAProxy and returns its answer.
 * @throws FleetError timeout, and Deno's errors if no process listens
 */
export async function ask(
  folder: string,
  commands: string,
  socket: string = PROXY_SOCKETS.worker,
): Promise<string> {
  const connection = await connect(folder, socket);
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    connection.close();
  }, TIMEOUT_MS);
  try {
    await writeAll(connection, new TextEncoder().encode(`${commands}\n`));
    const decoder = new TextDecoder();
    let text = "";
    for await (const part of connection.readable) {
      text += decoder.decode(part, { stream: true });
      if (text.length > MAX_ANSWER_BYTES) break;
    }
    if (isLate) throw new Error("closed");
    return text;
  } catch (error) {
    if (isLate) throw new FleetError("timeout", "the proxy does not answer its agent");
    throw error;
  } finally {
    clearTimeout(timer);
    close(connection);
  }
}

/**
 * Connects to a socket in the folder, using a short alias path in `/proc`. The kernel takes at most
 * 107 bytes as a socket's path, and the path of a data directory can be longer.
 */
async function connect(folder: string, socket: string): Promise<Deno.UnixConn> {
  const place = openSync(folder, "r");
  try {
    return await Deno.connect({ transport: "unix", path: `/proc/self/fd/${place}/${socket}` });
  } finally {
    closeSync(place);
  }
}
