import assert from "node:assert/strict";
import { SeededRandom } from "../../base/random.ts";
import { realClock } from "../../adapters/host/real_clock.ts";
import { FakeCluster } from "@/tests/support/fake_cluster.ts";
import { fakePasswords, noSignOn } from "@/tests/support/fake_access.ts";
import { createUi } from "./app.ts";
import { UiSessions } from "./sessions.ts";
import { FEATURES } from "../../wiring/features.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";

/** Deno's WebSocket constructor also accepts headers. */
const Socket = WebSocket as unknown as new (
  url: string,
  options: { readonly protocols: string[]; readonly headers: Record<string, string> },
) => WebSocket;

/**
 * Starts a dashboard on a local port. Its API answers with `text`. With `follow=1` in the URL, the
 * answer then stays open until the reader leaves.
 */
async function serve(text: string) {
  const sessions = new UiSessions(realClock, new SeededRandom(1));
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 1, services: 1, tasks: 1 });
  const left = Promise.withResolvers<void>();
  const ui = createUi({
    features: FEATURES,
    backend: cluster.backend(),
    sessions,
    clock: realClock,
    random: new SeededRandom(2),
    secure: false,
    asset: () => undefined,
    api: () => ({ url }) => {
      if (url.includes("/nobody/")) {
        return Promise.resolve(Response.json({ message: "no such service" }, { status: 404 }));
      }
      const body = new ReadableStream<Uint8Array>({
        start: (out) => {
          out.enqueue(new TextEncoder().encode(text));
          if (!url.includes("follow=1")) out.close();
        },
        cancel: () => left.resolve(),
      });
      const headers = { "content-type": "application/vnd.docker.raw-stream" };
      return Promise.resolve(new Response(body, { headers }));
    },
    logins: logins(fakePasswords(), noSignOn),
    upgrade: (request, { protocol }) => Deno.upgradeWebSocket(request, { protocol }),
  });
  const server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", onListen: () => {} },
    (request) => ui.fetch(request),
  );
  const url = `http://127.0.0.1:${server.addr.port}`;
  const same = { origin: url, "sec-fetch-site": "same-origin" };
  const link = sessions.createLink("read-only", "root");
  const logIn = await fetch(`${url}/session`, {
    method: "POST",
    headers: same,
    body: JSON.stringify({ link }),
  });
  const { csrf } = await logIn.json() as { csrf: string };
  const cookie = logIn.headers.get("set-cookie")!.split(";")[0]!;
  return {
    left: left.promise,
    /** Collects all messages until the socket closes, or until `enough` returns true. */
    read: async (path: string, secret = csrf, enough = (_: readonly string[]) => false) => {
      const socket = new Socket(
        `${url.replace("http", "ws")}/live/tunnel?path=${encodeURIComponent(path)}`,
        { protocols: [`fleet.${secret}`], headers: { ...same, cookie } },
      );
      socket.binaryType = "arraybuffer";
      const messages: string[] = [];
      const closed = Promise.withResolvers<void>();
      socket.onmessage = ({ data }) => {
        messages.push(typeof data === "string" ? data : new TextDecoder().decode(data));
        if (enough(messages)) socket.close();
      };
      socket.onclose = socket.onerror = () => closed.resolve();
      await closed.promise;
      return messages;
    },
    close: async () => {
      ui.close();
      await server.shutdown();
    },
  };
}

const LOGS = "/api/services/web/logs?stdout=1";

Deno.test("a stream arrives complete over a WebSocket, with its status and its end", async () => {
  const { read, close } = await serve("one\ntwo\n");
  const type = "application/vnd.docker.raw-stream";
  assert.deepEqual(await read(LOGS), [
    JSON.stringify({ status: 200, type }),
    "beat",
    "one\ntwo\n",
    "end",
  ]);
  const [head, , body] = await read("/api/services/nobody/logs");
  assert.match(head!, /"status":404/);
  assert.match(body!, /no such service/);
  await close();
});

Deno.test("a page that closes ends the log that it followed", async () => {
  const { read, left, close } = await serve("one\n");
  const said = await read(`${LOGS}&follow=1`, undefined, (all) => all.includes("one\n"));
  assert.ok(!said.includes("end"));
  await left;
  await close();
});

Deno.test("only streams go over WebSockets, and only with the page's secret", async () => {
  const { read, close } = await serve("one\n");
  assert.deepEqual(await read(LOGS, "guess"), []);
  for (
    const path of ["", "/session", "/api/services", "//other.test/live/stream", "/live/tunnel"]
  ) {
    assert.deepEqual(await read(path), [], path);
  }
  await close();
});
