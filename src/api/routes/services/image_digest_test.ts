import { deepStrictEqual } from "node:assert/strict";
import { Hono } from "hono";
import { Engine } from "../../../adapters/docker/engine.ts";
import { distribution, pinImage, withLeadersLookups } from "./image_digest.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;

/** A fake engine that accepts only API versions 1.44 to 1.60. Docker 29 has the same minimum. */
function strictEngine(path: string, asked: string[]) {
  return Deno.serve({ path, onListen: () => {} }, (request) => {
    const { pathname } = new URL(request.url);
    if (pathname === "/_ping") return new Response("OK", { headers: { "api-version": "1.60" } });
    asked.push(pathname);
    const minor = Number(/^\/v1\.(\d+)\//.exec(pathname)?.[1]);
    if (!(minor >= 44 && minor <= 60)) {
      return Response.json({ message: "client version is too old" }, { status: 400 });
    }
    return Response.json({ Descriptor: { digest: DIGEST }, Platforms: [] });
  });
}

Deno.test("an image is pinned by an engine that refuses old API versions", async () => {
  const folder = await Deno.makeTempDir();
  const asked: string[] = [];
  const server = strictEngine(`${folder}/docker.sock`, asked);
  const engine = new Engine(`${folder}/docker.sock`);
  try {
    const app = new Hono();
    app.get("/", async (c) => {
      const spec = { TaskTemplate: { ContainerSpec: { Image: "registry/app:1" } } };
      const logins = { given: undefined, ofCluster: () => Promise.resolve(undefined) };
      return c.json(await pinImage(c, (target, init) => engine.raw(target, init), spec, logins));
    });
    const { spec, warnings } = await (await app.request("/?resolveImage=true")).json();
    deepStrictEqual(warnings, []);
    deepStrictEqual(spec.TaskTemplate.ContainerSpec.Image, `registry/app:1@${DIGEST}`);
    deepStrictEqual(asked, ["/v1.51/distribution/registry/app:1/json"]);
  } finally {
    engine.close();
    await server.shutdown();
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("the engine has its own time after the leader's lookups have timed out", async () => {
  const { timeout } = AbortSignal;
  const limits: { leftMs: number; end: AbortController }[] = [];
  const pass = (ms: number) => limits.forEach((one) => (one.leftMs -= ms) <= 0 && one.end.abort());
  AbortSignal.timeout = (leftMs) => {
    limits.push({ leftMs, end: new AbortController() });
    return limits.at(-1)!.end.signal;
  };
  try {
    const engine = withLeadersLookups(async (_, { headers, signal }) => {
      pass(9_000);
      signal!.throwIfAborted();
      const status = headers?.["x-registry-auth"] === "cluster" ? 200 : 401;
      return Response.json({ Descriptor: { digest: DIGEST } }, { status });
    }, {
      lookUp: async () => void pass(5_000),
      share: async () => false,
      keep: async () => "",
      keepLater: async () => {},
      isMovedTag: () => false,
    });
    const given = btoa(JSON.stringify({ username: "ann", password: "expired" }));
    const logins = { given, ofCluster: async () => "cluster" };
    const found = await distribution(engine, "app:1", logins, new AbortController().signal);
    deepStrictEqual(found.Descriptor?.digest, DIGEST);
  } finally {
    AbortSignal.timeout = timeout;
  }
});
