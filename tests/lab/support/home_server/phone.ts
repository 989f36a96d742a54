/** An ntfy server beside the lab, which keeps what a person's phone would show. */
import type { HomeServer } from "./home_server.ts";

const URGENT = 4;

export interface Phone extends AsyncDisposable {
  /** The title and text of each urgent message so far. */
  readonly alarms: readonly string[];
}

/** The hosts must be a cluster. */
export async function addPhone(home: HomeServer): Promise<Phone> {
  const alarms: string[] = [];
  const hostname = home.lab.lab.layout.gateway;
  const server = Deno.serve({ hostname, port: 0, onListen() {} }, async (request) => {
    const { title, message, priority } = await request.json();
    if (priority >= URGENT) alarms.push(`${title}\n${message}`);
    return new Response("OK");
  });
  await home.host("h1").sh(`fleet notify add ntfy http://${hostname}:${server.addr.port}/home`);
  return { alarms, [Symbol.asyncDispose]: () => server.shutdown() };
}
