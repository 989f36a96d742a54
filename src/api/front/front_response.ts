/**
 * A lightweight substitute for the platform's `Response`, for answers that go straight to a client
 * of the front. It has only what is used between a route and the socket. A real `Response` checks
 * and sorts its headers and wraps its body, which takes a tenth of the time of a small request.
 */
export class FrontResponse {
  readonly status: number;
  readonly statusText = "";
  readonly headers = new ResponseHeaders();
  readonly content: string;

  /** @param json the body; none if absent */
  constructor(status: number, json?: string) {
    this.status = status;
    this.content = json ?? "";
    if (json !== undefined) this.headers.set("content-type", "application/json");
  }

  text(): Promise<string> {
    return Promise.resolve(this.content);
  }

  /** Casts this object to the `Response` that Hono expects. Hono only passes it on. */
  asResponse(): Response {
    return this as unknown as Response;
  }
}

/** Headers by lower-case name. As with the platform's `Headers`, a missing one is `null`. */
class ResponseHeaders extends Map<string, string | null> {
  override get(name: string): string | null {
    return super.get(name) ?? null;
  }
}
