/** A request that the fake agent received. */
export interface SeenRequest {
  readonly method: string;
  /** The URL path without the API version prefix that Docker clients add, such as `/v1.51`. */
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: Headers;
  readonly body: unknown;
}

/**
 * A request handler. It returns a Response, a value to send as JSON with status 200, or undefined
 * for a 404.
 */
export type Answer = (request: SeenRequest) => Response | unknown;

/** An HTTP server on a unix socket that replaces the agent and records all requests. */
export class FakeAgent implements AsyncDisposable {
  readonly requests: SeenRequest[] = [];
  readonly host: string;
  readonly #folder: string | undefined;
  readonly #server: Deno.HttpServer<Deno.UnixAddr>;

  /** Listens on the path `socket`, or by default on a socket in a new temporary folder. */
  constructor(answer: Answer, socket?: string) {
    this.#folder = socket ? undefined : Deno.makeTempDirSync({ prefix: "fleet-cli-" });
    const path = socket ?? `${this.#folder}/agent.sock`;
    this.host = `unix://${path}`;
    this.#server = Deno.serve({ path, onListen: () => {} }, async (request) => {
      const url = new URL(request.url);
      const text = await request.text();
      const seen: SeenRequest = {
        method: request.method,
        path: url.pathname.replace(/^\/v1\.\d+/, ""),
        query: Object.fromEntries(url.searchParams),
        headers: request.headers,
        body: text === "" ? undefined : isJson(request) ? JSON.parse(text) : text,
      };
      this.requests.push(seen);
      const value = await answer(seen);
      if (value instanceof Response) return value;
      if (value === undefined) return refusal(404, "page not found");
      return Response.json(value);
    });
  }

  get writes(): SeenRequest[] {
    return this.requests.filter(({ method }) => method !== "GET" && method !== "HEAD");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
    if (this.#folder) await Deno.remove(this.#folder, { recursive: true });
  }
}

const isJson = ({ headers }: Request) =>
  headers.get("content-type")?.startsWith("application/json") ?? false;

/** An error response in Docker's format. */
export function refusal(status: number, message: string): Response {
  return Response.json({ message }, { status });
}
