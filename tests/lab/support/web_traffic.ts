/**
 * Two HTTP servers, which run in one task. Port 50051 answers like a gRPC server: HTTP/2 without
 * TLS, with trailers. Port 8000 answers a PUT request with the number of received bytes, and any
 * other request with an event stream that sends one event and never ends.
 */
import { createServer } from "node:http2";

createServer().on("stream", (stream) => {
  // Read the call first, as gRPC does. An answer to an unfinished request ends with a reset.
  stream.resume().on("end", () => {
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.end("called");
  });
}).listen(50_051);

Deno.serve({ port: 8_000 }, async (request) => {
  if (request.method === "PUT") {
    let bytes = 0;
    for await (const part of request.body!) bytes += part.length;
    return new Response(`${bytes} bytes`);
  }
  const { readable, writable } = new TransformStream<Uint8Array>();
  writable.getWriter().write(new TextEncoder().encode("data: first\n\n")).catch(() => {});
  return new Response(readable, { headers: { "content-type": "text/event-stream" } });
});
