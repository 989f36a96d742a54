/**
 * Tests that the API stores the cluster's registry logins and uses them to look up image digests.
 */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { registryAuthHeader } from "@/src/model/images/registry_login.ts";
import { clusterOf } from "@/src/model/view.ts";
import { api } from "../cluster_api.ts";

const IMAGE = "reg.example/web:1";
const DIGEST = `sha256:${"a".repeat(64)}`;
const [CLUSTERS, VALID, EXPIRED] = ["cluster", "valid", "expired"].map((password) =>
  registryAuthHeader("reg.example", { username: "ann", password })
) as [string, string, string];
const EMPTY = registryAuthHeader("reg.example", {});

const post = (path: string, body: unknown, headers = {}) =>
  new Request(`http://fleet${path}`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });

/**
 * A cluster with a private registry. `tried` lists the credentials that the registry has received.
 */
function withRegistry(hasLogin = true) {
  const tried: (string | undefined)[] = [];
  const login = hasLogin ? { auth: CLUSTERS, name: "ann" } : undefined;
  const cluster = api({
    backend: { registryLogin: () => Promise.resolve(login) },
    answer: (target, { headers }) => {
      if (!target.includes("/distribution/")) return undefined;
      const auth = headers?.["x-registry-auth"];
      tried.push(auth);
      return auth === CLUSTERS || auth === VALID
        ? Response.json({ Descriptor: { digest: DIGEST } })
        : Response.json({ message: "unauthorized" }, { status: 401 });
    },
  });
  return { ...cluster, tried };
}

Deno.test("a digest is found with the cluster's login if the client's login is empty or refused", async () => {
  const lookUp = async (auth: string, hasLogin = true) => {
    const { app, tried } = withRegistry(hasLogin);
    const headers = { "x-registry-auth": auth };
    const response = await app(new Request(`http://fleet/distribution/${IMAGE}/json`, { headers }));
    await response.body?.cancel();
    return [response.status, tried];
  };
  assert.deepEqual(await lookUp(VALID), [200, [VALID]]);
  assert.deepEqual(await lookUp(EMPTY), [200, [CLUSTERS]]);
  assert.deepEqual(await lookUp(EXPIRED), [200, [EXPIRED, CLUSTERS]]);
  assert.deepEqual(await lookUp(EXPIRED, false), [401, [EXPIRED]]);
});

Deno.test("a manager pins an image with the cluster's login if the service's login is empty or refused", async () => {
  const created = async (auth: string, query: string) => {
    const { app, store } = withRegistry();
    const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: IMAGE } } };
    const response = await app(post(`/services/create${query}`, spec, { "x-registry-auth": auth }));
    assert.equal(response.status, 201, await response.text());
    return [...store.all("service")][0]?.Spec.TaskTemplate?.ContainerSpec?.Image;
  };
  for (const auth of [EMPTY, EXPIRED]) {
    assert.equal(await created(auth, "?resolveImage=true"), `${IMAGE}@${DIGEST}`);
    assert.equal(await created(auth, ""), IMAGE, "as with --no-resolve-image");
  }
});

Deno.test("a credential helper is refused if a manager says that it lacks the program", async () => {
  const logIn = async (Helper: string, said: object | FleetError) => {
    const asked: string[] = [];
    const { app, store } = api({
      backend: {
        exchange: ({ path }) => {
          asked.push(path);
          if (said instanceof FleetError) return Promise.reject(said);
          const body = inOnePiece(new TextEncoder().encode(JSON.stringify(said)));
          return Promise.resolve(answerConnection({ status: 200, contentType: "", body }));
        },
      },
    });
    const response = await app(post("/fleet/registries", { Server: "reg.example", Helper }));
    const isStored = clusterOf(store)?.RegistryLogins?.length === 1;
    return { isStored, asked, text: await response.text() };
  };
  const missing = await logIn("ecr", { Installed: false });
  assert.match(missing.text, /docker-credential-ecr is not installed on node1: install it/);
  assert.equal(missing.isStored, false);
  assert.equal((await logIn("ecr", { Installed: true })).isStored, true);
  const silent = new FleetError("unavailable", "the manager is down");
  assert.equal((await logIn("ecr", silent)).isStored, true);
  const malformed = await logIn("../sh", { Installed: true });
  assert.match(malformed.text, /is not a credential helper/);
  assert.deepEqual(malformed.asked, []);
});
