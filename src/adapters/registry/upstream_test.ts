import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { selfSigned } from "@/tests/support/self_signed.ts";
import type { Clock } from "../../base/clock.ts";
import { factsOf } from "../../base/errors.ts";
import { Upstream } from "./upstream.ts";

const { signal } = new AbortController();
/** Of `{}`. */
const DIGEST = "sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a";

Deno.test("a registry gets the login in UTF-8", async () => {
  const expected = "Basic " + new TextEncoder().encode("ann:größer€").toBase64();
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ headers }) =>
      headers.get("authorization") === expected
        ? new Response("{}")
        : new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="r"' } }),
  );
  const registry = `127.0.0.1:${server.addr.port}`;
  const login = { username: "ann", password: "größer€" };
  const { bytes } = await new Upstream().manifest(
    { registry, name: "app", login, isInsecure: true },
    DIGEST,
    signal,
  );
  assert.equal(new TextDecoder().decode(bytes), "{}");
});

Deno.test("a login is not used again after a logout", async () => {
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ headers }) =>
      headers.has("authorization")
        ? new Response("{}")
        : new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="r"' } }),
  );
  const upstream = new Upstream();
  const repository = { registry: `127.0.0.1:${server.addr.port}`, name: "app", isInsecure: true };
  const digest = DIGEST;
  const login = { username: "ann", password: "secret" };
  await upstream.manifest({ ...repository, login }, digest, signal);
  await assert.rejects(upstream.manifest(repository, digest, signal), /wants a login/);
});

Deno.test("a token is used until it expires, and the login then gets a new one", async () => {
  const tokens = { issued: 0, valid: "" };
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ url, headers }) => {
      const { origin, pathname } = new URL(url);
      const given = headers.get("authorization");
      if (pathname === "/token") {
        if (given !== `Basic ${btoa("ann:secret")}`) return new Response(null, { status: 401 });
        tokens.valid = `token-${++tokens.issued}`;
        return Response.json({ token: tokens.valid });
      }
      if (given === `Bearer ${tokens.valid}`) return new Response("layer");
      const challenge = `Bearer realm="${origin}/token",service="lab"`;
      return new Response(null, { status: 401, headers: { "www-authenticate": challenge } });
    },
  );
  const upstream = new Upstream();
  const repository = { registry: `127.0.0.1:${server.addr.port}`, name: "app", isInsecure: true };
  const read = (password: string) =>
    Array.fromAsync(
      upstream.blob({ ...repository, login: { username: "ann", password } }, "sha256:a", signal),
    );
  await read("secret");
  await read("secret");
  assert.equal(tokens.issued, 1);
  tokens.valid = "none";
  await read("secret");
  assert.equal(tokens.issued, 2);
  await assert.rejects(read("wrong"), { kind: "unauthorized" });
});

needing("openssl").test(
  "a registry's self-signed certificate counts once it is installed",
  async () => {
    const folder = await Deno.makeTempDir();
    const { cert, key, certFile } = selfSigned(folder, "own", "127.0.0.1");
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, cert, key, onListen: () => {} },
      () => new Response("{}"),
    );
    const repository = {
      registry: `127.0.0.1:${server.addr.port}`,
      name: "app",
      isInsecure: false,
    };
    const program = `const { Upstream } = await import("${import.meta.resolve("./upstream.ts")}");
const digest = "${DIGEST}", { signal } = new AbortController();
const { bytes } = await new Upstream().manifest(${JSON.stringify(repository)}, digest, signal);
await Deno.stdout.write(bytes);`;
    try {
      await assert.rejects(
        new Upstream().manifest(repository, `sha256:${"a".repeat(64)}`, signal),
        /self-signed/,
      );
      const { stdout } = await new Deno.Command(Deno.execPath(), {
        args: ["eval", program],
        env: { SSL_CERT_FILE: certFile, DENO_TLS_CA_STORE: "system" },
        stderr: "inherit",
      }).output();
      assert.equal(new TextDecoder().decode(stdout), "{}");
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);

needing("openssl").test("a layer arrives whole over a connection from certs.d", async () => {
  const folder = await Deno.makeTempDir();
  const extensions = ["subjectAltName=IP:127.0.0.1", "basicConstraints=CA:FALSE"];
  const { cert, key } = selfSigned(
    folder,
    "own",
    "nas",
    ...extensions.flatMap((one) => ["-addext", one]),
  );
  const layer = new Uint8Array(16 * 1024 * 1024);
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, cert, key, onListen: () => {} },
    () => new Response(layer),
  );
  const repository = { ...at(server), isInsecure: false };
  try {
    await Deno.mkdir(`${folder}/${repository.registry}`);
    await Deno.writeTextFile(`${folder}/${repository.registry}/ca.crt`, cert);
    const upstream = new Upstream(undefined, undefined, folder);
    const pieces = await Array.fromAsync(upstream.blob(repository, DIGEST, signal));
    assert.equal(pieces.reduce((sum, { length }) => sum + length, 0), layer.length);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

const serve = (answer: (url: URL, headers: Headers) => Response) =>
  Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ url, headers }) => answer(new URL(url), headers),
  );
const at = ({ addr }: Deno.HttpServer<Deno.NetAddr>, host = "127.0.0.1") => (
  { registry: `${host}:${addr.port}`, name: "app", isInsecure: true }
);
const challenge = (text: string) =>
  new Response(null, { status: 401, headers: { "www-authenticate": text } });

Deno.test("a token server that fails has refused no login", async () => {
  let status = 0;
  await using server = serve(({ origin, pathname }) =>
    pathname === "/token"
      ? new Response(null, { status })
      : challenge(`Bearer realm="${origin}/token"`)
  );
  const kinds = {
    401: "unauthorized",
    403: "unauthorized",
    500: "unavailable",
    503: "unavailable",
  };
  for (const [answer, kind] of Object.entries(kinds)) {
    status = Number(answer);
    await assert.rejects(new Upstream().head(at(server), "1", signal), { kind });
  }
});

Deno.test("a registry's tags and tokens have bounded sizes", async () => {
  let answer = (_: URL) => Response.json({ tags: ["1.0", "1".repeat(129), "a b", "-", "v2_x"] });
  await using server = serve((url) => answer(url));
  const tags = () => new Upstream().tags(at(server), () => true, signal);
  assert.deepEqual(await tags(), ["1.0", "v2_x"]);
  answer = () => Response.json({ tags: Array(200_001).fill("1") });
  await assert.rejects(tags(), /too many tags/);
  answer = ({ origin, pathname }) =>
    pathname === "/token"
      ? Response.json({ token: "t", more: "x".repeat(100_000) })
      : challenge(`Bearer realm="${origin}/token"`);
  await assert.rejects(tags(), /too long an answer/);
});

Deno.test("tags that are of no interest do not count towards the bound", async () => {
  await using server = serve(() => Response.json({ tags: [...Array(200_001).fill("pr"), "v2"] }));
  assert.deepEqual(await new Upstream().tags(at(server), (tag) => tag !== "pr", signal), ["v2"]);
});

Deno.test("status 429 is tried again briefly, unless the registry asks for a long wait", async () => {
  let [refusals, asked] = [0, ""];
  await using server = serve(({ origin, pathname }, headers) =>
    refusals-- > 0
      ? new Response(null, { status: 429, headers: asked ? { "retry-after": asked } : {} })
      : pathname === "/token"
      ? Response.json({ token: "t" })
      : headers.has("authorization")
      ? new Response("{}")
      : (refusals = 1, challenge(`Bearer realm="${origin}/token"`))
  );
  const outcome = async (count: number, wait: string) => {
    [refusals, asked] = [count, wait];
    const waits: number[] = [];
    const clock = {
      now: () => 0,
      after: (ms: number, run: () => void) => (waits.push(ms), queueMicrotask(run), () => {}),
    } as unknown as Clock;
    const pause = await new Upstream(undefined, clock).manifest(at(server), DIGEST, signal)
      .then(() => "read", (error) => factsOf(error)?.retryAfterMs);
    return [...waits, pause];
  };
  assert.deepEqual(await outcome(0, ""), [100, "read"], "the token's address is limited too");
  assert.deepEqual(await outcome(2, "1.2ms"), [100, 400, 100, "read"]);
  assert.deepEqual(await outcome(1, "1"), [1000, 1000, "read"]);
  assert.deepEqual(await outcome(9, ""), [100, 400, 1000, 2000, 60_000]);
  assert.deepEqual(await outcome(9, "7200"), [7_200_000]);
  assert.deepEqual(await outcome(9, new Date(600_000).toUTCString()), [600_000]);
});

Deno.test("a registry elsewhere cannot send the leader to its own loopback", async () => {
  let asked = 0;
  await using local = serve(() => (asked++, new Response("{}")));
  const target = `http://127.0.0.1:${local.addr.port}/`;
  let answer = (_: URL) => Response.redirect(target, 307);
  await using server = serve((url) => answer(url));
  // The guard takes this test's registry for a remote one.
  const upstream = new Upstream((host) =>
    Promise.resolve([host.replace("localhost", "192.0.2.1")])
  );
  const read = () => upstream.config(at(server, "localhost"), DIGEST, signal);
  await assert.rejects(read(), /points to 127.0.0.1:\d+, a local address/);
  answer = () => challenge(`Bearer realm="${target}"`);
  await assert.rejects(read(), /a local address/);
  answer = ({ origin, pathname }) =>
    pathname === "/token" ? Response.redirect(target) : challenge(`Bearer realm="${origin}/token"`);
  await assert.rejects(read(), /a local address/);
  assert.equal(asked, 0);
});

Deno.test("redirects are bounded, and the login stays with the registry", async () => {
  const logins: (string | null)[] = [];
  await using storage = serve((_, headers) => {
    logins.push(headers.get("authorization"));
    return new Response("{}");
  });
  let target = `http://127.0.0.1:${storage.addr.port}/`;
  await using server = serve(({ origin, pathname }, headers) =>
    headers.has("authorization")
      ? Response.redirect(pathname === "/moved" ? target : `${origin}/moved`, 307)
      : challenge('Basic realm="r"')
  );
  const login = { username: "ann", password: "secret" };
  const read = () => new Upstream().config({ ...at(server), login }, DIGEST, signal);
  await read();
  assert.deepEqual(logins, [null]);
  target = `http://127.0.0.1:${server.addr.port}/moved`;
  await assert.rejects(read(), /redirects too often/);
});
