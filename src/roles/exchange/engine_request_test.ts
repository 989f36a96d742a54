import assert from "node:assert/strict";
import { writeAll } from "../../base/duplex.ts";
import { requestEngine } from "./engine_request.ts";

Deno.test("bytes after a request that switches no protocol are no second request to the engine", async () => {
  const requests: string[] = [];
  await using engine = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen() {} }, (request) => {
    requests.push(new URL(request.url).pathname);
    return new Response("{}");
  });
  const connection = await requestEngine(
    () => Deno.connect({ hostname: "127.0.0.1", port: engine.addr.port }),
    "c1",
    { method: "GET", path: "json", headers: [["upgrade", "tcp"]] },
    new AbortController().signal,
  );
  const second = "GET /images/json HTTP/1.1\r\nhost: docker\r\nconnection: close\r\n\r\n";
  await writeAll(connection, new TextEncoder().encode(second));
  // The read may fail if the engine closes the connection while there are still unread bytes.
  while (await connection.read(new Uint8Array(1_024)).catch(() => null) !== null);
  connection.close();
  assert.deepEqual(requests, ["/containers/c1/json"]);
});
