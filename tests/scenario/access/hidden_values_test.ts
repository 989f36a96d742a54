import assert from "node:assert/strict";
import { makeTask } from "../../support/make_task.ts";
import { SECRET_ENV_LABEL } from "@/src/model/access/hidden_values.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { specOf, withContainer, world } from "./accounts_world.ts";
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

Deno.test("the policy of 0.7.0 shows viewers no values, and cannot be set again", async () => {
  const { seenBy, root, as, write } = await shop();
  write((tx) => {
    const cluster = tx.get("cluster", "cluster1")!;
    tx.update("cluster", { ...cluster, Policy: { ViewerEnv: "values" } });
  });
  for (const text of await seenBy("viewer")) assert.match(text, /PASSWORD=\(hidden\)/);
  await root("POST", "/fleet/policy", await root("GET", "/fleet/policy"));
  const { text } = await as("administrator")("POST", "/fleet/policy", { ViewerEnv: "values" });
  assert.match(text, /viewers never see values/);
});

Deno.test("a maintainer scales a service whose values are all hidden", async () => {
  const { root, update, service } = await world();
  const DriverConfig = { Options: { o: "password=a" } };
  const spec = specOf("shop_web", "shop", {
    Env: ["A=1", "A=2", "EMPTY=", "BARE"],
    Command: ["sh", "-c"],
    Args: ["run", "--pass", "a"],
    Healthcheck: { Test: ["CMD", "ping", "a"] },
    Labels: { widget: "a" },
    Mounts: [{ Type: "volume", Source: "v", Target: "/v", VolumeOptions: { DriverConfig } }],
  });
  await root("POST", "/services/create", spec);
  const before = (await root("GET", "/services/shop_web")).Spec.TaskTemplate;
  assert.equal((await update("maintainer", "shop_web", scaled(4))).status, 200);
  assert.deepEqual((await root("GET", "/services/shop_web")).Spec.TaskTemplate, before);
  assert.equal(service("shop_web").Spec.Mode?.Replicated?.Replicas, 4);
});

Deno.test("a viewer's copy of a spec creates no service with the placeholder as its command", async () => {
  const { root, as } = await world();
  await root("POST", "/services/create", specOf("web", "", { Args: ["--pass", "a"] }));
  const { Spec } = JSON.parse((await as("viewer")("GET", "/services/web")).text);
  const { text } = await as("administrator")("POST", "/services/create", { ...Spec, Name: "copy" });
  assert.match(text, /the command of copy was copied as \(hidden\): give its real value/);
});

Deno.test("a filter confirms no guess of a hidden label", async () => {
  const start = { Action: "start", Actor: { Attributes: { pin: "1234" } } };
  const { root, as } = await world({
    answer: (target) =>
      target.startsWith("/events") ? new Response(`${JSON.stringify(start)}\n`) : undefined,
  });
  await root("POST", "/services/create", { ...specOf("web", ""), Labels: { pin: "1234" } });
  for (const path of ["/services", "/events"]) {
    const finds = async (role: string, label: string) =>
      (await as(role)("GET", `${path}?filters={"label":["${label}"]}`)).text.includes("pin");
    assert.ok(await finds("administrator", "pin=1234"), path);
    assert.ok(await finds("viewer", "pin"), path);
    assert.ok(!await finds("viewer", "pin=1234"), path);
  }
});

Deno.test("a variable that was marked later is hidden in the previous spec too", async () => {
  const { seenBy, update } = await shop();
  const marked = (spec: ServiceSpec) =>
    withContainer(spec, { Labels: { [SECRET_ENV_LABEL]: "PASSWORD" } });
  await update("administrator", "shop_web", marked);
  for (const text of await seenBy("deployer")) assert.doesNotMatch(text, /hunter2/);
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
  const { Name, Labels } = specOf("shop_web", "shop");
  const Status = { State: "running", HookOutput: { post_start: "your token: t0ps" } } as const;
  const { Version: _, CreatedAt: __, UpdatedAt: ___, ...task } = makeTask("t1", {
    Status,
    ServiceAnnotations: { Name, Labels },
  });
  write((tx) => tx.create("task", task));
  for (const role of ["viewer", "maintainer", "deployer", "administrator"]) {
    for (const path of ["/tasks", "/tasks/t1"]) {
      const { text } = await as(role)("GET", path);
      assert.equal(text.includes("t0ps"), ["deployer", "administrator"].includes(role), role);
    }
  }
});
