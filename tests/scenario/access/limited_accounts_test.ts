/** Tests that an account with stacks sees its own app, and nothing of any other. */
import assert from "node:assert/strict";
import { accessOf } from "@/src/api/access/actions.ts";
import { admit } from "@/src/api/access/admit.ts";
import { checkRequest } from "@/src/api/access/guard.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { personOf } from "@/src/features/accounts/model/user.ts";
import type { Person } from "@/src/model/access/person.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { specOf } from "./accounts_world.ts";
import { pathOf, QUERY } from "./route_paths.ts";
import { BLOG, MARK, twoApps } from "./two_apps.ts";

type World = Awaited<ReturnType<typeof twoApps>>;

const ROUTES = fleetRoutes(FEATURES);
const LIMITED = ["vic", "max", "dee"];

/** The names and ids that a request can give for an object of any app. */
function references({ store }: World): string[] {
  const tables = ["service", "task", "network", "secret", "config", "repo", "node"] as const;
  const objects = tables.flatMap((table) => [...store.all(table)]);
  const ofBank = ["zqbank", "zqbank_zqdata", "zqbank/zqdb", "127.0.0.1:2378/zqbank/zqdb", "image1"];
  return [
    ...objects.flatMap(({ ID, Spec }) => [ID, "Name" in Spec ? Spec.Name! : ID]),
    ...["blog", "blog_data", "blog/web", "operation1", "zq-local", "e1", ...ofBank],
  ].filter((reference, i, all) => all.indexOf(reference) === i);
}

/** A route's paths: one for each reference. */
function pathsOf(route: string, all: readonly string[]): { path: string; given: string }[] {
  if (!/:(?!version)/.test(route)) return [{ path: pathOf(route, ""), given: "" }];
  const fitting = route.includes("{.+}") ? all : all.filter((one) => !one.includes("/"));
  return fitting.map((given) => ({ path: pathOf(route, given), given }));
}

/** Whether an answer has the marker, other than in the reference that the request has given. */
const tells = (text: string, given = ""): boolean =>
  (given ? text.replaceAll(given, "") : text).toLowerCase().includes(MARK);

/** Sends each request with each reference, and returns the answers with the marker by route. */
async function leaks(
  made: World,
  routes: readonly { method: string; path: string }[],
  send: (method: string, path: string) => Promise<{ status: number; text: string }>,
): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const all = references(made);
  const bankId = made.service("zqbank_zqdb").ID;
  // Removals come last, so that the other routes still find the own app.
  const ordered = ["GET", "POST", "PUT", "DELETE"].flatMap((method) =>
    routes.filter((route) => [method, "ALL"].includes(route.method)).map((
      { path },
    ) => [method, path])
  );
  for (const [method = "", route = ""] of ordered) {
    for (const { path, given } of pathsOf(route.replace(/\*$/, ":id"), all)) {
      const { text } = await send(method, path + QUERY);
      const marked = text.replaceAll(given === bankId ? "\0" : bankId, MARK);
      if (tells(marked, given)) found.set(`${method} ${route}`, `${path}: ${text}`);
    }
  }
  return found;
}

/** Ends the requests that wait for a change. */
async function withoutWaiting(
  app: (request: Request) => Promise<Response>,
  method: string,
  path: string,
) {
  const isWaiting = /\/(deployments|changes|operations|readiness|down)\b/.test(path) ||
    method === "DELETE";
  const body = method === "GET" ? null : "{}";
  const init = { method, body, ...(isWaiting && { signal: AbortSignal.abort() }) };
  const response = await app(new Request(`http://fleet${path}`, init));
  return { status: response.status, text: await response.text() };
}

for (const name of LIMITED) {
  Deno.test(`no route of the API tells the limited account ${name} anything of another app`, async () => {
    using made = await twoApps();
    const app = made.appFor(name);
    const send = (method: string, path: string) => withoutWaiting(app, method, path);
    assert.deepEqual([...(await leaks(made, made.routes, send)).values()], []);
    assert.ok(made.store.byName("service", "zqbank_zqdb"));
  });
}

Deno.test("an account without the limit finds the marker on the same routes", async () => {
  using made = await twoApps();
  const app = made.appFor("administrator");
  const narrowing = made.routes.filter(({ method, path }) =>
    method === "GET" && ["view", "route"].includes(
      accessOf(ROUTES, method, path.replace(/:version\{.*\}/, "1"))?.sight ?? "",
    )
  );
  const found = await leaks(made, narrowing, (method, path) => withoutWaiting(app, method, path));
  const silent = narrowing.map(({ path }) => path).filter((path) => !found.has(`GET ${path}`));
  // These have only numbers of other apps, or need a repository, a clone or a public node.
  // The guard checks their stack.
  assert.deepEqual(silent, [
    ...["/_ping", "/nodes", "/nodes/:id", "/fleet/info"],
    ...["backup-files", "backup-download", "changes"].map((end) => `/fleet/stacks/:stack/${end}`),
    "/fleet/stacks/:stack/clone",
    "/fleet/stacks/:stack/proof",
    "/fleet/closed-ports",
    "/fleet/floating",
  ]);
});

Deno.test("no route of the dashboard tells a limited account anything of another app", async () => {
  using made = await twoApps();
  const forwarded = made.routes.map(({ method, path }) => ({ method, path: `/api${path}` }));
  const own = made.ui.routes.filter(({ path }) => /^\/live\/(?!\*|stream|tunnel)/.test(path));
  const leaksOf = async (name: string, routes: typeof forwarded) => {
    const browser = await made.browserOf(name);
    const app = (request: Request) => {
      const { method, url, signal } = request;
      return browser(url.slice("http://fleet".length), { method, signal });
    };
    return await leaks(made, routes, (method, path) => withoutWaiting(app, method, path));
  };
  assert.ok((await leaksOf("all", own)).has("GET /live/snapshot"));
  const reading = forwarded.filter(({ method }) => method === "GET");
  assert.deepEqual([...(await leaksOf("dee", [...own, ...reading])).values()], []);

  const { ID } = made.service("zqbank_zqdb");
  const history = async (name: string) =>
    await (await (await made.browserOf(name))(`/live/history/${ID}`)).json();
  assert.equal((await history("all")).length, 1);
  assert.deepEqual(await history("vic"), []);
});

Deno.test("a route that has not declared its sight refuses a limited account", async () => {
  using made = await twoApps();
  const person = personOf(made.store.byName("user", "vic")!);
  const routes = [{ method: "GET", path: "/fleet/new", right: "see" }] as const;
  const { hideOthers: _, ...unlimited } = person;
  checkRequest(routes, unlimited, "GET", "/fleet/new");
  assert.throws(() => checkRequest(routes, person, "GET", "/fleet/new"), /vic sees only blog/);
  const browser = await made.browserOf("vic");
  assert.match(await (await browser("/live/new")).text(), /vic sees only blog/);
  assert.equal((await made.as("vic")("GET", "/fleet/nodes/node1/health")).status, 403);
});

Deno.test("a hidden object gets the answer of one that does not exist", async () => {
  using made = await twoApps();
  const app = made.appFor("dee");
  const names = ["zqbank", "zqbank_zqdb", "zqbank_zqnet", "zqsecret", "zqbank_zqdata", "zqrepo"];
  for (const { method, path: route } of made.routes.filter(({ method }) => method !== "ALL")) {
    for (const { path, given } of pathsOf(route, names).filter(({ given }) => given)) {
      const other = given.replace("zq", "no");
      const hidden = await withoutWaiting(app, method, path + QUERY);
      const absent = await withoutWaiting(app, method, path.replaceAll(given, other) + QUERY);
      assert.deepEqual(hidden, { ...absent, text: absent.text.replaceAll(other, given) }, path);
    }
  }
});

Deno.test("a limited account sees all of its own app", async () => {
  using made = await twoApps();
  const shown = {
    "/services": "OWN=(hidden)",
    "/services/blog_web/logs": "own-log",
    "/tasks": "its port is in use by (hidden)",
    "/networks": '"Name":"proxy"',
    "/nodes": '"Hostname":"h1"',
    "/info": '"ServerVersion":"28"',
    "/events": "blog-web-1",
    "/fleet/status": '"Name":"blog"',
    "/fleet/problems": "blog",
    "/fleet/domains": "blog.example.com",
    "/fleet/volumes": "blog_data@1",
    "/fleet/images": "blog/web",
    "/fleet/history": '"Apps":["blog"]',
    "/fleet/audit": '"Name":"blog"',
    "/fleet/repos": '"Name":"both"',
    "/fleet/stats": "blog_web",
    "/fleet/disk-use": "blog_web",
    "/fleet/stacks/blog/deployments/1": "(hidden) has the name on (hidden), and (hidden) too",
  };
  for (const [path, part] of Object.entries(shown)) {
    const { text } = await made.as("vic")("GET", path + QUERY);
    assert.ok(text.includes(part), `${path} lacks ${part}: ${text}`);
  }
  const { text } = await made.as("dee")("GET", "/fleet/stacks/blog/versions/1");
  assert.equal(JSON.parse(text).File, BLOG);
});

Deno.test("a limited deployer's clashes are refused, and name no other app", async () => {
  using made = await twoApps();
  const limited = personOf(made.store.byName("user", "dee")!);
  const { hideOthers: _, ...unlimited } = limited;
  const files = [
    BLOG.replace("8080:80", "5432:80"),
    BLOG.replace("blog.example.com", '"*.example.com"'),
    BLOG.replace("[default, proxy]", "{ default: {}, proxy: { aliases: [zqalias] } }"),
    BLOG.replace("    ports:", "    container_name: zqcontainer\n    ports:"),
  ];
  for (const File of files) {
    for (const step of ["plan", "deploy"]) {
      const typed = /zq\w+/.exec(File)?.[0];
      const ask = (person: Person) =>
        made.as("dee", person)("POST", `/fleet/stacks/blog/${step}`, { File });
      const whole = await ask(unlimited);
      const narrowed = await ask(limited);
      assert.ok(tells(whole.text, typed), whole.text);
      assert.ok(!tells(narrowed.text, typed), narrowed.text);
      assert.equal(narrowed.status, whole.status);
    }
  }
  const clash = {
    ...specOf("blog_x", "blog"),
    EndpointSpec: { Ports: [{ PublishedPort: 5432, TargetPort: 1 }] },
  };
  const { text } = await made.as("dee")("POST", "/services/create", clash);
  assert.match(text, /5432.*\(hidden\)/);
  const File = BLOG.replace("blog-value", "new-value");
  const deployed = await made.as("dee")("POST", "/fleet/stacks/blog/deploy", { File });
  assert.equal(deployed.status, 200, deployed.text);
  assert.equal((await made.as("dee")("GET", "/networks/zq-lone-net")).status, 200);
  assert.equal((await made.as("max")("GET", "/networks/zq-lone-net")).status, 404);
});

Deno.test("no policy gives a deployer with --hide-others the hosts, where the other apps are", async () => {
  using made = await twoApps();
  await made.root("POST", "/fleet/policy", { HostAccess: "deployers" });
  const spec = specOf("blog_x", "blog", { Mounts: [{ Type: "bind", Source: "/", Target: "/h" }] });
  await made.root("POST", "/fleet/users/dee/update", { HideOthers: true });
  assert.equal((await made.as("dee")("POST", "/services/create", spec)).status, 403);
  await made.root("POST", "/fleet/users/dee/update", { HideOthers: false });
  assert.equal((await made.as("dee")("POST", "/services/create", spec)).status, 201);
});

Deno.test("the live feed of a limited account follows what comes into its sight and leaves it", async () => {
  using made = await twoApps();
  const browser = await made.browserOf("vic");
  const { at } = await (await browser("/live/snapshot")).json();
  const stream = (await browser(`/live/stream?from=${at}`)).body!;
  const change = async (name: string, more: (spec: object) => object) => {
    const { Spec, Version } = made.service(name);
    await made.root("POST", `/services/${name}/update?version=${Version.Index}`, more(Spec));
    for (let step = 0; step < 4; step++) await made.clock.advance(200);
  };
  const { Id: network } = await made.root("POST", "/networks/create", {
    Name: "given",
    Driver: "overlay",
  });
  await change("zqlone", (spec) => ({ ...spec, Labels: { zq: "changed" } }));
  const { TaskTemplate } = made.service("blog_web").Spec;
  await change("blog_web", (spec) => ({
    ...spec,
    TaskTemplate: { ...TaskTemplate, Networks: [{ Target: network }] },
  }));
  await change("blog_web", (spec) => ({ ...spec, Labels: { [STACK_LABEL]: "zqbank" } }));
  await made.root("DELETE", "/fleet/users/vic/sessions");
  await made.clock.advance(5_000);

  const text = await new Response(stream).text();
  const batches = [...text.matchAll(/event: change\ndata: (.*)/g)].map(([, json]) =>
    JSON.parse(json!)
  );
  assert.ok(!tells(text), text);
  // The change of `zqlone` has made no batch.
  assert.equal(batches[0].put.network[0].name, "given");
  assert.deepEqual(batches[1].gone.service, [made.service("blog_web").ID]);
});

Deno.test("on TCP, no request of a limited account reaches the engine itself, also without managers", async () => {
  using made = await twoApps();
  const send = (name: string, target: string) =>
    admit(
      { routes: ROUTES, backend: made.backend, api: made.appOf, name, proven() {} },
      { method: "GET", target, version: "1.1", headers: [], length: 0 },
    ).then(
      async (app) => await (await app(new Request(`http://fleet${target}`))).text(),
      (error: Error) => error.message,
    );
  for (const target of ["/info/", "/v1.41/events/", "/_ping/", "/version/"]) {
    assert.match(await send("vic", target), /vic sees only blog/);
  }
  assert.ok(tells(await send("all", "/events")));
  made.backend.findPerson = () => Promise.reject(new FleetError("unavailable", "no leader"));
  // `all` may have been limited since, and this node has never heard of `max`.
  for (const name of ["all", "vic", "max"]) {
    assert.match(await send(name, "/events"), /nobody can tell what/);
    assert.match(await send(name, "/info"), /^[^z]*"LocalNodeState":"active"/);
  }
});

Deno.test("a limit stays through changes of the role, until other stacks are named", async () => {
  using made = await twoApps();
  const seesBank = async (change: object) => {
    const { text } = await made.as("administrator")("POST", "/fleet/users/dee/update", change);
    return text || (await made.as("dee")("GET", "/services")).text.includes("zqbank");
  };
  assert.equal(await seesBank({ HideOthers: false }), false);
  assert.equal(await seesBank({ Role: "viewer" }), false);
  assert.equal(await seesBank({ HideOthers: false }), true);
  assert.equal(await seesBank({ Stacks: ["blog"] }), false);
  assert.equal(await seesBank({ Role: "deployer", Stacks: ["*"] }), true);
  assert.equal(await seesBank({ HideOthers: true }), true);
  assert.doesNotMatch((await made.as("dee")("GET", "/services")).text, /zqlone/);
  assert.match(String(await seesBank({ Stacks: [] })), /--hide-others needs stacks/);
  assert.match(String(await seesBank({ Role: "administrator", Stacks: ["blog"] })), /all stacks/);
  assert.equal(await seesBank({ Role: "administrator" }), true);
});
