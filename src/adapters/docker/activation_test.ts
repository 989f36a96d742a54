import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { needing } from "@/tests/support/needs.ts";
import { until } from "@/tests/support/until.ts";
import { Engine, engineCall } from "./engine.ts";

const STOPPED = { kind: "unavailable", message: /is stopped: start it .*systemctl start docker$/ };

/** Answers on the socket that it inherits, as `dockerd -H fd://` does. */
const SERVER = `
import socket
listener = socket.socket(fileno=3)
listener.setblocking(True)
while True:
    with listener.accept()[0] as client:
        if client.recv(9999):
            client.sendall(b"HTTP/1.1 204 OK\\r\\nApi-Version: 1.44\\r\\nConnection: close\\r\\n\\r\\n")
`;

/** A socket on which systemd's tool listens, and a client that reaches it through a link. */
async function activatedSocket() {
  const folder = await Deno.makeTempDir({ prefix: "fleet-activation-" });
  const path = `${folder}/docker.sock`;
  await Deno.symlink(folder, `${folder}/run`);
  const activator = new Deno.Command("systemd-socket-activate", {
    args: ["--listen", path, "python3", "-c", SERVER],
    stderr: "null",
  }).spawn();
  const listens = () => Deno.readTextFileSync("/proc/net/unix").match(` 00010000 .* ${path}\n`);
  await until("the socket listens", () => existsSync(path) && listens() !== null);
  const engine = new Engine(`${folder}/run/docker.sock`);
  return {
    path,
    engine,
    answers: () => engineCall(engine, "GET", "/_ping").then(() => true),
    hasStarted: () => !Deno.readLinkSync(`/proc/${activator.pid}/exe`).includes("systemd"),
    async [Symbol.asyncDispose]() {
      engine.close();
      activator.kill("SIGKILL");
      await activator.status;
      await Deno.remove(folder, { recursive: true });
    },
  };
}

const { test } = needing("systemd-socket-activate", "python3");

test("no call starts a stopped engine, and calls work once a person has started it", async () => {
  await using socket = await activatedSocket();
  const { engine } = socket;
  await assert.rejects(engine.version(), STOPPED);
  await assert.rejects(engine.request("GET", "/info", { isFresh: true }), STOPPED);
  await assert.rejects(engine.raw("/_ping", { method: "GET" }), STOPPED);
  await assert.rejects(engine.dial(), STOPPED);
  assert.equal(socket.hasStarted(), false);

  (await Deno.connect({ transport: "unix", path: socket.path })).close();
  await until("the engine answers", socket.answers);
  assert.equal(socket.hasStarted(), true);
});

test("an engine that has replaced systemd's socket with its own is reached", async () => {
  await using socket = await activatedSocket();
  await assert.rejects(socket.answers(), STOPPED);
  await Deno.remove(socket.path);
  await using _server = Deno.serve(
    { path: socket.path, onListen: () => {} },
    () => new Response(null, { headers: { "api-version": "1.44" } }),
  );
  assert.equal(await socket.answers(), true);
});
