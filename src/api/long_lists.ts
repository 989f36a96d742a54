/** Sends a long list of JSON in pieces, so that the agent has time for its heartbeats. */
import { giveTurn } from "../base/abortable.ts";

/** Marks a body whose chunks are `[` or `,` with whole items, and at last `]`. */
const PIECES_HEADER = "fleet-pieces";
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
  return new Response(body, { headers: { ...headers, [PIECES_HEADER]: "1" } });
}

/** The body of `response`, changed by a function from JSON to JSON. A long list stays in pieces. */
export async function changedJson(
  response: Response,
  change: (json: string) => string,
): Promise<string | ReadableStream<Uint8Array>> {
  if (!response.headers.has(PIECES_HEADER)) return change(await response.text());
  const decoder = new TextDecoder();
  return response.body!.pipeThrough(
    new TransformStream({
      transform(bytes, out) {
        const piece = decoder.decode(bytes);
        if (piece === "]") return out.enqueue(bytes);
        const items = change(`[${piece.slice(1)}]`).trim().slice(1, -1);
        out.enqueue(encoder.encode(piece[0] + items));
      },
    }),
  );
}
