/**
 * Tests that a deployer, who is limited to certain stacks, cannot change resources that all stacks
 * share.
 */
import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { specOf, withContainer, world } from "../access/accounts_world.ts";

Deno.test("only administrators touch the secrets of Git repositories", async () => {
  const { root, as } = await world();
  // An account from an older version, in which deployers were not limited to stacks.
  const free = as("free", { id: "u", name: "free", role: "deployer" });
  const secret = (Name: string) => ({ Name, Labels: { [STACK_LABEL]: "shop" }, Data: btoa("x") });
  const Labels = { "fleet.stacks": "*" };
  const { ID } = await root("POST", "/secrets/create", { ...secret("shop.repo-token"), Labels });
  const File = { Name: "s", UID: "0", GID: "0", Mode: 256 };
  const Secrets = [{ SecretID: ID, SecretName: "shop.repo-token", File }];
  const [guess, version] = [{ Data: btoa("x") }, "?version=1"];
  for (const [name, send] of [["free", free], ["deployer", as("deployer")]] as const) {
    for (
      const [method, path, body] of [
        ["POST", "/services/create", specOf("shop_x", "shop", { Secrets })],
        ["POST", "/secrets/create", secret("shop.repo-hook")],
        ["POST", "/secrets/create", secret("shop.repo-age.v1")],
        ["POST", `/secrets/${ID}/update${version}`, { Name: "shop.repo-token", Labels: {} }],
        ["POST", `/fleet/secrets/${ID}/rotate${version}`, guess],
        ["POST", `/fleet/secrets/${ID}/compare`, guess],
        ["DELETE", `/secrets/${ID}`, undefined],
      ] as const
    ) {
      const { status, text } = await send(method, path, body);
      assert.equal(status, 403, `${name}: ${method} ${path}: ${text}`);
      assert.match(text, /belongs to a Git repository: only administrators/);
    }
    assert.equal((await send("POST", "/secrets/create", secret(`shop.${name}`))).status, 201);
  }
});

Deno.test("a deployer cannot take over schedules or domains of other stacks by an image or a port", async () => {
  const { root, as, service, update } = await world();
  const labels = { "traefik.http.routers.a.rule": "Host(`a.example.com`)" };
  const blog = specOf("blog_web", "blog");
  await root("POST", "/services/create", { ...blog, Labels: { ...blog.Labels, ...labels } });
  const deployer = as("deployer");
  const create = async (name: string, more: object, container = {}) => {
    const spec = { ...specOf(name, "shop", container), ...more };
    const { status, text } = await deployer("POST", "/services/create", spec);
    return status === 201 ? "" : JSON.parse(text).message;
  };
  const Ports = [{ TargetPort: 80, PublishedPort: 80 }];
  const stopped = { Mode: { Replicated: { Replicas: 0 } } };
  const cron = { Image: "docker.io/ann/swarm-cronjob:1" };
  // A deployer cannot create a swarm-cronjob service even with zero replicas, because the deployer
  // could scale the service up later.
  assert.match(await create("shop_cron", stopped, cron), /schedules of all stacks: only admin/);
  const taken = /takes the domains of blog_web.* away: publish other ports, or ask an admin/;
  assert.match(await create("shop_proxy", {}, { Image: "traefik:v3" }), taken);
  assert.match(await create("shop_web", { EndpointSpec: { Ports } }), taken);
  assert.deepEqual(service("blog_web").Domains?.map(({ Host }) => Host), ["a.example.com"]);
  const at8080 = { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] } };
  assert.equal(await create("shop_web", at8080), "");
  assert.equal((await update("deployer", "shop_web", (s) => withContainer(s, cron))).status, 403);
  // If an administrator has created a service with the swarm-cronjob image, a deployer may still
  // change the service's other settings.
  await root("POST", "/services/create", specOf("shop_jobs", "shop", cron));
  const env = (spec: ServiceSpec) => withContainer(spec, { Env: ["B=1"] });
  assert.equal((await update("deployer", "shop_jobs", env)).status, 200);
});
