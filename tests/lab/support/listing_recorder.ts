import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { unixHttpClient } from "@/src/base/outgoing.ts";

/** One list of containers that the engine has sent to the agent. */
export interface Listing {
  readonly query: string;
  readonly names: readonly string[];
}

/**
 * Restarts the host's agent behind a socket that records the engine's lists of containers. It
 * passes on no attached streams, so `exec` does not work.
 */
export async function recordListings(
  host: LabHost,
): Promise<AsyncDisposable & { readonly listings: Listing[] }> {
  const listings: Listing[] = [];
  const path = `${host.layout.folder}/recorded.sock`;
  const client = unixHttpClient(host.layout.engineSocket);
  const server = Deno.serve({ path, onListen() {} }, async (request) => {
    const { pathname, search } = new URL(request.url);
    const { method, headers } = request;
    const body = request.body && await request.bytes();
    const init: RequestInit & { client: Deno.HttpClient } = { method, headers, body, client };
    const response = await fetch(`http://127.0.0.1${pathname}${search}`, init);
    if (response.ok && pathname.endsWith("/containers/json")) {
      const listed: { Names: string[] }[] = await response.clone().json();
      const names = listed.flatMap(({ Names }) => Names).map((name) => name.slice(1));
      listings.push({ query: decodeURIComponent(search), names });
    }
    return response;
  });
  await host.stop("agent");
  await host.startAgent(undefined, ["--docker-host", `unix://${path}`]);
  return {
    listings,
    async [Symbol.asyncDispose]() {
      await host.stop("agent");
      await server.shutdown();
      client.close();
    },
  };
}
