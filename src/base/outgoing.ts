/** Settings of this process for requests to other servers. Call them before the first request. */

const CA_STORE = "DENO_TLS_CA_STORE";
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];

/**
 * Trusts the certificate authorities of this machine, beside the public ones that Deno knows. A
 * user's own `DENO_TLS_CA_STORE` stays. Connections between nodes trust only the cluster's CA.
 * @returns the error if the machine's authorities cannot be read; the public ones are trusted then
 */
export function trustMachineAuthorities(): unknown {
  if (Deno.env.has(CA_STORE)) return undefined;
  Deno.env.set(CA_STORE, "system,mozilla");
  try {
    // Deno reads the store once, here. An unreadable store would fail every request, even those to
    // a unix socket.
    Deno.createHttpClient({}).close();
    return undefined;
  } catch (error) {
    return error;
  } finally {
    Deno.env.delete(CA_STORE);
  }
}

/**
 * Returns the variables that make Deno, git and restic use the same HTTP proxy. Each of them reads
 * other spellings. Requests to this machine's loopback addresses go past the proxy.
 */
export function proxyVariables(
  variable: (name: string) => string | undefined,
): Record<string, string> {
  const valueOf = (name: string) => variable(name) || variable(name.toLowerCase()) || "";
  const proxies = ["HTTP_PROXY", "HTTPS_PROXY"].filter((name) => valueOf(name) !== "");
  if (proxies.length === 0) return {};
  const direct = valueOf("NO_PROXY").split(",").map((host) => host.trim()).filter(Boolean);
  const values = [
    ...proxies.map((name) => [name, valueOf(name)] as const),
    ["NO_PROXY", direct.includes("*") ? "*" : [...new Set([...direct, ...LOOPBACK])].join(",")],
  ];
  return Object.fromEntries(
    values.flatMap(([name, value]) => [[name, value], [name.toLowerCase(), value]]),
  );
}

/**
 * Creates a client whose requests all go to a unix socket. Deno treats the socket as a proxy, so it
 * would send requests for a host in `NO_PROXY` over TCP. It reads that variable only here.
 */
export function unixHttpClient(
  path: string,
  pool: Pick<Deno.CreateHttpClientOptions, "poolIdleTimeout" | "poolMaxIdlePerHost"> = {},
): Deno.HttpClient {
  const hidden = ["NO_PROXY", "no_proxy"].map((name) => [name, Deno.env.get(name)] as const);
  for (const [name, value] of hidden) if (value !== undefined) Deno.env.delete(name);
  try {
    return Deno.createHttpClient({ ...pool, proxy: { transport: "unix", path } });
  } finally {
    for (const [name, value] of hidden) if (value !== undefined) Deno.env.set(name, value);
  }
}
