import assert from "node:assert/strict";
import { FleetError } from "../../base/errors.ts";
import { Engine, jsonLines } from "./engine.ts";

/** Target of the test engine's redirects. */
const ELSEWHERE = "/v1.41/containers/json";

/**
 * Starts an engine that redirects every path ending in `/moved`, just as a real engine redirects a
 * request to the normalized form of its path.
 */
async function withSocket(use: (engine: Engine, asked: string[]) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-engine-" });
  const path = `${folder}/engine.sock`;
  const asked: string[] = [];
  const server = Deno.serve({ path, onListen: () => {} }, ({ url }) => {
    const { pathname } = new URL(url);
    asked.push(pathname);
    return pathname.endsWith("/moved")
      ? new Response(null, { status: 301, headers: { location: ELSEWHERE } })
      : new Response(pathname, { headers: { "api-version": "1.41" } });
  });
  const engine = new Engine(path);
  try {
    await use(engine, asked);
  } finally {
    engine.close();
    await server.shutdown();
    await Deno.remove(folder, { recursive: true });
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof FleetError && error.kind === "invalid" &&
    /malformed id/.test(error.message);
}

Deno.test("the engine's redirects are not followed", async () => {
  await withSocket(async (engine, asked) => {
    await assert.rejects(engine.raw("/v1.41/networks/moved", { method: "GET" }), isRefusal);
    await assert.rejects(engine.request("GET", "/networks/moved"), isRefusal);
    assert(!asked.includes(ELSEWHERE), asked.join(" "));
  });
});

Deno.test("a path that the engine would resolve to another one is not sent", async () => {
  await withSocket(async (engine, asked) => {
    for (const id of ["..%2Fcontainers%2Fjson", "../containers/json", "%2e%2e/info", "", ".."]) {
      await assert.rejects(engine.raw(`/networks/${id}/json`, { method: "GET" }), isRefusal, id);
      await assert.rejects(engine.request("GET", `/networks/${id}/json?a=b`), isRefusal, id);
    }
    assert.deepEqual(asked.filter((path) => path !== "/_ping"), []);
    const answer = await engine.raw("/networks/my%20net?scope=..%2F", { method: "GET" });
    assert.equal(await answer.text(), "/networks/my%20net");
  });
});

Deno.test("an engine that is upgraded between two requests gets the version that it accepts", async () => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-engine-" });
  const path = `${folder}/engine.sock`;
  let [oldest, newest] = ["1.12", "1.43"];
  const server = Deno.serve({ path, onListen: () => {} }, ({ url }) => {
    const { pathname } = new URL(url);
    const asked = /^\/v([\d.]+)\//.exec(pathname)?.[1] ?? newest;
    return asked >= oldest && asked <= newest
      ? new Response(pathname, { headers: { "api-version": newest } })
      : Response.json({ message: `client version ${asked} is not supported` }, {
        status: 400,
        headers: { "api-version": newest },
      });
  });
  const engine = new Engine(path);
  const answer = async () => await (await engine.request("GET", "/info")).text();
  try {
    assert.equal(await answer(), "/v1.43/info");
    // Simulate an upgrade, which changes the range of API versions that the engine accepts. No
    // connection fails, because systemd keeps the socket open while the engine restarts.
    [oldest, newest] = ["1.44", "1.51"];
    assert.equal(await answer(), "/v1.51/info");
    [oldest, newest] = ["1.12", "1.41"];
    assert.equal(await answer(), "/v1.41/info");
    [oldest, newest] = ["1.12", "1.44"];
    await answer();
    assert.equal(await answer(), "/v1.44/info", "a newer version is used even if it is no must");
  } finally {
    engine.close();
    await server.shutdown();
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("an unreachable engine is named by its socket, not by the platform's URL", async () => {
  const engine = new Engine("/nonexistent/docker.sock");
  await assert.rejects(engine.request("GET", "/info"), (error: Error) => {
    assert.match(
      error.message,
      /^no Docker Engine answers on \/nonexistent\/docker\.sock: start it .*--docker-host( \(\w.*\))?$/,
    );
    assert.doesNotMatch(error.message, /127\.0\.0\.1|http:|client error/);
    return true;
  });
  engine.close();
});

Deno.test("jsonLines skips blank lines, and reads CRLF and a last line without a newline", async () => {
  const values = jsonLines(new Response('{"a":1}\r\n\r\n{"b":2}'), "engine.sock");
  assert.deepEqual(await Array.fromAsync(values), [{ a: 1 }, { b: 2 }]);
});

Deno.test("jsonLines refuses a line that never ends", async () => {
  const piece = new Uint8Array(1024 * 1024).fill(32);
  const endless = new ReadableStream<Uint8Array>({ pull: (out) => out.enqueue(piece) });
  await assert.rejects(Array.fromAsync(jsonLines(new Response(endless), "engine.sock")), {
    kind: "unavailable",
    message: "the engine at engine.sock sent too long a line",
  });
});
