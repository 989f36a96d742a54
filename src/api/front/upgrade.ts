/** Lets a route take over its client's connection, as attach does in Docker's API. */
import type { Duplex } from "../../base/duplex.ts";

type Serve = (client: Duplex) => Promise<void>;

/** By the response's body, because middleware copies the response. */
const SERVERS = new WeakMap<object, Serve>();

/**
 * The body of a response that is marked as a stream. The front answers with 101, calls `serve`, and
 * then closes the connection.
 */
export function upgraded(serve: Serve): ReadableStream<Uint8Array> {
  const body = new ReadableStream<Uint8Array>({ start: (out) => out.close() });
  SERVERS.set(body, serve);
  return body;
}

export const serverOf = ({ body }: Response): Serve | undefined =>
  body ? SERVERS.get(body) : undefined;
