/**
 * Starts a backup server with restic's REST protocol. It accepts one user, and keeps the files in
 * memory. `intercept` can answer a request in its place.
 */
export function serveBackups(
  user: string,
  password: string,
  intercept?: (request: Request) => Response | undefined,
): {
  readonly url: string;
  readonly close: () => Promise<void>;
} {
  const files = new Map<string, Uint8Array>();
  const login = `Basic ${btoa(`${user}:${password}`)}`;
  const answer = async (request: Request): Promise<Response> => {
    const { pathname } = new URL(request.url);
    if (request.headers.get("authorization") !== login) return new Response("", { status: 401 });
    const intercepted = intercept?.(request);
    if (intercepted) return intercepted;
    if (pathname.endsWith("/")) {
      if (request.method === "POST") return new Response();
      const names = [...files].filter(([path]) => path.startsWith(pathname));
      const list = names.map(([path, bytes]) => ({
        name: path.slice(pathname.length),
        size: bytes.length,
      }));
      return new Response(JSON.stringify(list), {
        headers: { "content-type": "application/vnd.x.restic.rest.v2" },
      });
    }
    if (request.method === "POST") {
      files.set(pathname, await request.bytes());
      return new Response();
    }
    const bytes = files.get(pathname);
    if (!bytes) return new Response("", { status: 404 });
    if (request.method === "DELETE") {
      files.delete(pathname);
      return new Response();
    }
    const [, from, to] = /^bytes=(\d+)-(\d*)$/.exec(request.headers.get("range") ?? "") ?? [];
    const part = bytes.slice(Number(from ?? 0), to ? Number(to) + 1 : undefined);
    return new Response(request.method === "HEAD" ? null : part, {
      status: from === undefined ? 200 : 206,
      headers: { "content-length": String(part.length) },
    });
  };
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, answer);
  return {
    url: `rest:http://${user}:${password}@127.0.0.1:${server.addr.port}/`,
    close: () => server.shutdown(),
  };
}
