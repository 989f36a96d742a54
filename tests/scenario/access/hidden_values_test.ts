import assert from "node:assert/strict";
import { makeTask } from "../../support/make_task.ts";
import { specOf, world } from "./accounts_world.ts";
import { api } from "../cluster_api.ts";

const LOGIN = "ann:$2y$05$ixIVoBtEsTqwVjw2d6jfauwm1jOnXSOTPbd5HK3vNf9lzpGfCW9xe";

/** A cluster with a service that has logins and a password in its spec and in its previous spec. */
async function shop() {
  const made = await world();
  const spec = specOf("shop_web", "shop", {
    Env: ["PASSWORD=hunter2"],
    Labels: { "traefik.http.middlewares.who.basicAuth.users": LOGIN },
  });
  const Labels = { ...spec.Labels, "fleet.domain": "shop.lan", "fleet.domain.logins": LOGIN };
  await made.root("POST", "/services/create", { ...spec, Labels });
  await made.update("administrator", "shop_web", scaled(3));
  const seenBy = (role: string) =>
    Promise.all(
      ["/services", "/v1.41/services/shop_web/"].map(async (path) =>
        (await made.as(role)("GET", path)).text
      ),
    );
  return { ...made, seenBy };
}

const scaled = (Replicas: number) => (spec: object) => ({
  ...spec,
  Mode: { Replicated: { Replicas } },
});

Deno.test("viewers and maintainers do not see the hashes of logins", async () => {
  const { seenBy, update, service } = await shop();
  for (const role of ["viewer", "maintainer", "deployer", "administrator"]) {
    for (const text of await seenBy(role)) {
      assert.match(text, /shop\.lan/);
      assert.equal(text.includes("ixIVo"), ["deployer", "administrator"].includes(role), role);
    }
  }
  const answer = await update("maintainer", "shop_web", scaled(4));
  assert.equal(answer.status, 200, answer.text);
  assert.deepEqual(service("shop_web").Domains?.[0]?.Logins, [LOGIN]);
  assert.doesNotMatch(JSON.stringify(service("shop_web")), /hidden/);
});

Deno.test("a policy keeps the values of environment variables from viewers", async () => {
  const { seenBy, root } = await shop();
  for (const text of await seenBy("viewer")) assert.match(text, /hunter2/);
  await root("POST", "/fleet/policy", { ViewerEnv: "names" });
  for (const text of await seenBy("viewer")) {
    assert.doesNotMatch(text, /hunter2/);
    assert.match(text, /PASSWORD=\(hidden\)/);
  }
  for (const text of await seenBy("maintainer")) assert.match(text, /hunter2/);
});

Deno.test("the engine's events show viewers no hashes, and keep their exact times", async () => {
  const event = (users: string) =>
    `{"Actor":{"Attributes":{"traefik.frontend.auth.basic":"${users}"}},"timeNano":1798452000123456789}\n`;
  const { appOf } = api({
    answer: (target) => target.startsWith("/events") ? new Response(event(LOGIN)) : undefined,
  });
  const app = appOf("vera", { id: "u", name: "vera", role: "viewer" });
  assert.equal(await (await app(new Request("http://fleet/events"))).text(), event("(hidden)"));
});

Deno.test("only administrators see the commands of hooks and of exec in events", async () => {
  const events = ["exec_create: psql pg://a:b@db", "exec_start: psql pg://a:b@db", "exec_die"]
    .map((Action) => `${JSON.stringify({ Action })}\n`);
  const { appOf } = api({
    answer: (target) => target.startsWith("/events") ? new Response(events.join("")) : undefined,
  });
  for (const role of ["viewer", "maintainer", "deployer", "administrator"] as const) {
    const app = appOf("vera", { id: "u", name: "vera", role });
    const seen = await (await app(new Request("http://fleet/events"))).text();
    assert.equal(seen, role === "administrator" ? events.join("") : events[2]);
  }
});

Deno.test("viewers and maintainers do not see what hooks have printed", async () => {
  const { as, write } = await world();
  const Status = { State: "running", HookOutput: { post_start: "your token: t0ps" } } as const;
  const { Version: _, CreatedAt: __, UpdatedAt: ___, ...task } = makeTask("t1", { Status });
  write((tx) => tx.create("task", task));
  for (const role of ["viewer", "maintainer", "deployer", "administrator"]) {
    for (const path of ["/tasks", "/tasks/t1"]) {
      const { text } = await as(role)("GET", path);
      assert.equal(text.includes("t0ps"), ["deployer", "administrator"].includes(role), role);
    }
  }
});
