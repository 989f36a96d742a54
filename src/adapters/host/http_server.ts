import { FleetError, messageOf } from "../../base/errors.ts";
import { formatHostPort, type HostPort, parseHostPort } from "../../base/addresses.ts";

export interface HttpServerOptions {
  /** The command line flag that configured this server. Error messages quote it. */
  readonly flag: string;
  /** `host:port`. */
  readonly address: string;
  readonly tls?: { readonly certPem: string; readonly keyPem: string };
  /** Handles a request. `address` is the client's address. */
  readonly fetch: (request: Request, address: string) => Promise<Response>;
  readonly onError: (error: unknown) => void;
}

export interface HttpServer {
  /** `http://host:port`, or https. */
  readonly url: string;
  close(): Promise<void>;
}

/**
 * Starts an HTTP or HTTPS server.
 * @throws FleetError invalid if the address is malformed
 * @throws FleetError conflict if the port is in use
 * @throws FleetError forbidden if this process may not bind the port
 * @throws FleetError not-found if this machine does not have the address
 */
export function serveHttp(options: HttpServerOptions): HttpServer {
  const { flag, address, tls, fetch, onError } = options;
  const { host, port } = addressOf(flag, address);
  const controller = new AbortController();
  let server: Deno.HttpServer;
  try {
    server = Deno.serve({
      hostname: host,
      port,
      signal: controller.signal,
      onListen: () => {},
      onError: (error) => {
        onError(error);
        return Response.json({ message: "internal error" }, { status: 500 });
      },
      ...(tls ? { cert: tls.certPem, key: tls.keyPem } : {}),
    }, (request, { remoteAddr }) => fetch(request, remoteAddr.hostname));
  } catch (error) {
    throw refusal(flag, address, error);
  }
  server.finished.catch(onError);
  return {
    url: `${tls ? "https" : "http"}://${formatHostPort({ host, port })}`,
    close: () => {
      controller.abort();
      return server.finished.catch(() => {});
    },
  };
}

function addressOf(flag: string, address: string): HostPort {
  try {
    const found = parseHostPort(address, 0);
    if (found.host !== "" && found.port !== 0) return found;
  } catch {
    // An unparsable address falls through to the error below.
  }
  throw new FleetError(
    "invalid",
    `${flag} ${address}: write it as HOST:PORT, such as 127.0.0.1:2380`,
  );
}

/**
 * Returns the URL at which other machines reach the server. A wildcard host (0.0.0.0 or `::`) is
 * replaced with `ownAddress`, unless `ownAddress` is empty.
 */
export function reachableUrl(url: string, ownAddress: string): string {
  const { protocol, hostname, port } = new URL(url);
  const everywhere = hostname === "0.0.0.0" || hostname === "[::]";
  if (!everywhere || ownAddress === "") return url;
  return `${protocol}//${formatHostPort({ host: ownAddress, port: Number(port) })}`;
}

/** Whether only programs on this machine can connect to the address. */
export function isLoopback(address: string): boolean {
  const { host } = parseHostPort(address, 0);
  return host === "localhost" || host === "::1" || /^127\./.test(host);
}

function refusal(flag: string, address: string, error: unknown): FleetError {
  if (error instanceof Deno.errors.AddrInUse) {
    return new FleetError(
      "conflict",
      `${flag} ${address}: another program has this port; choose another one`,
    );
  }
  if (error instanceof Deno.errors.AddrNotAvailable) {
    return new FleetError("not-found", `${flag} ${address}: this machine has no such address`);
  }
  if (error instanceof Deno.errors.PermissionDenied) {
    return new FleetError("forbidden", `${flag} ${address}: no permission for this port`);
  }
  return new FleetError("invalid", `${flag} ${address}: ${messageOf(error)}`);
}
