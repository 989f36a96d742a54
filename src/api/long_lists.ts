/** Sends a long list of JSON in pieces, so that the agent has time for its heartbeats. */
import { giveTurn } from "../base/abortable.ts";

const PIECE_CHARS = 256 * 1024;

const encoder = new TextEncoder();

/** The items must never change, because they are encoded as the client reads. */
export function listResponse(items: readonly unknown[]): Response {
  let at = 0;
  const nextPiece = (): string => {
    let text = "";
    while (at < items.length && text.length < PIECE_CHARS) {
      text += `${text && ","}${JSON.stringify(items[at++]) ?? "null"}`;
    }
    return text;
  };
  const headers = { "content-type": "application/json" };
  const first = nextPiece();
  if (at === items.length) return new Response(`[${first}]`, { headers });
  const body = ReadableStream.from((async function* () {
    yield encoder.encode(`[${first}`);
    while (at < items.length) {
      await giveTurn();
      yield encoder.encode(`,${nextPiece()}`);
    }
    yield encoder.encode("]");
  })());
  return new Response(body, { headers });
}
