/** Tests undocumented behaviour of Docker on which its clients rely. */
import assert from "node:assert/strict";
import { api } from "../cluster_api.ts";

const call = async (app: (request: Request) => Promise<Response>, target: string, body?: unknown) =>
  await app(
    new Request(`http://fleet${target}`, {
      ...(body === undefined ? {} : {
        method: "POST",
        body: JSON.stringify(body),
        headers: { "content-type": "application/json" },
      }),
    }),
  );

Deno.test("docker ps --filter is-task asks the engine for the label that tasks have", async () => {
  const { app, asked } = api();
  const filters = encodeURIComponent('{"is-task":{"true":true},"name":["a"]}');
  await call(app, `/v1.41/containers/json?all=1&filters=${filters}`);
  const target = new URL(asked.at(-1)!, "http://engine");
  assert.equal(target.pathname, "/v1.41/containers/json");
  assert.equal(target.searchParams.get("all"), "1");
  assert.deepEqual(JSON.parse(target.searchParams.get("filters")!), {
    name: ["a"],
    label: ["com.docker.swarm.task.id"],
  });
});

Deno.test("docker ps -n lists stopped containers too, also without those of tasks", async () => {
  const { app, asked } = api();
  const filters = encodeURIComponent('{"is-task":["false"]}');
  for (const [limit, all] of [[3, "1"], [-1, null]]) {
    await call(app, `/v1.41/containers/json?limit=${limit}&filters=${filters}`);
    const target = asked.findLast((one) => one.includes("/containers/json"))!;
    assert.equal(new URL(target, "http://engine").searchParams.get("all"), all);
  }
});

Deno.test("an update of a manager must name a valid role and availability", async () => {
  const { app, store } = api();
  const before = store.index;
  for (
    const [body, field] of [
      [{ Labels: { a: "b" } }, "Role"],
      [{ Role: "manager", Availability: "asleep" }, "Availability"],
      [{ Role: "emperor", Availability: "active" }, "Role"],
    ] as const
  ) {
    const response = await call(app, "/v1.41/nodes/node1/update?version=1", body);
    assert.equal(response.status, 400);
    assert.match((await response.json()).message, new RegExp(`^invalid ${field}: "`));
  }
  assert.equal(store.index, before);
});

Deno.test("a service from a stack is shown with the defaults that its client left out", async () => {
  const { app } = api();
  const created = await call(app, "/v1.41/services/create", {
    Name: "shop_web",
    TaskTemplate: { ContainerSpec: { Image: "x" }, RestartPolicy: {}, Placement: {} },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
    UpdateConfig: { Parallelism: 2 },
  });
  const { ID } = await created.json();
  const { Spec, Endpoint } = await (await call(app, `/v1.41/services/${ID}`)).json();
  const endpoint = {
    Mode: "vip",
    Ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: "ingress" }],
  };
  assert.deepEqual(Spec.EndpointSpec, endpoint);
  assert.deepEqual(Endpoint.Spec, endpoint);
  assert.deepEqual(Spec.Mode, { Replicated: { Replicas: 1 } });
  assert.deepEqual(Spec.TaskTemplate.RestartPolicy, { Condition: "any", MaxAttempts: 0 });
  assert.deepEqual(Spec.UpdateConfig, {
    Parallelism: 2,
    FailureAction: "pause",
    MaxFailureRatio: 0,
    Order: "stop-first",
  });
});

Deno.test("a service may ask for a named resource and mount a volume at a relative path", async () => {
  const { app } = api();
  const response = await call(app, "/v1.41/services/create", {
    Name: "web",
    TaskTemplate: {
      ContainerSpec: { Image: "x", Mounts: [{ Type: "volume", Source: "v", Target: "data" }] },
      Resources: {
        Reservations: { GenericResources: [{ NamedResourceSpec: { Kind: "GPU", Value: "u1" } }] },
      },
    },
  });
  assert.equal(response.status, 201);
  assert.match((await response.json()).Warnings[0], /"data": its path in containers/);
});

Deno.test("an object must have all labels that a list is filtered by", async () => {
  const { app } = api();
  const create = async (path: string, name: string, Labels: Record<string, string>, more = {}) => {
    const response = await call(app, `/v1.41/${path}/create`, { Name: name, Labels, ...more });
    assert.equal(response.status, 201);
  };
  const kinds = {
    services: { TaskTemplate: { ContainerSpec: { Image: "x" } } },
    secrets: { Data: "eA==" },
    configs: { Data: "eA==" },
    networks: { Driver: "overlay" },
  };
  const filters = encodeURIComponent('{"label":{"stack=shop":true,"tier=test":true}}');
  for (const [kind, more] of Object.entries(kinds)) {
    await create(kind, "live", { stack: "shop", tier: "live" }, more);
    await create(kind, "test", { stack: "shop", tier: "test" }, more);
    const found = await (await call(app, `/v1.41/${kind}?filters=${filters}`)).json();
    const names = found.map((one: { Name?: string; Spec?: { Name: string } }) =>
      one.Name ?? one.Spec?.Name
    );
    assert.deepEqual(names, ["test"], kind);
  }
});

Deno.test("containers on a cluster network are no tasks unless a client asks for them", async () => {
  const { app, backend } = api();
  const network = { Name: "back", Driver: "overlay", Attachable: true };
  const { Id } = await (await call(app, "/v1.41/networks/create", network)).json();
  const args = { networkId: Id, nodeId: "node1", aliases: [], name: "debug" };
  const { taskId } = await backend.call("network.attach", args);
  const listed = async (filters: object) => {
    const query = encodeURIComponent(JSON.stringify(filters));
    const tasks = await (await call(app, `/v1.41/tasks?filters=${query}`)).json();
    return tasks.map(({ ID }: { ID: string }) => ID);
  };
  assert.deepEqual(await listed({}), []);
  assert.deepEqual(await listed({ node: ["node1"], runtime: ["container"] }), []);
  assert.deepEqual(await listed({ runtime: ["attachment"] }), [taskId]);
});

Deno.test("networks are found by a part of their name, or by a pattern with ^ and $", async () => {
  const { app } = api();
  for (const Name of ["web", "web2", "shop_web"]) {
    await call(app, "/v1.41/networks/create", { Name, Driver: "overlay" });
  }
  for (
    const [name, expected] of [
      ["web", ["web", "web2", "shop_web"]],
      ["^web$", ["web"]],
      ["^web", ["web", "web2"]],
      ["web$", ["web", "shop_web"]],
      ["^shop_.*$", ["shop_web"]],
      ["^we$", []],
    ] as const
  ) {
    const filters = encodeURIComponent(JSON.stringify({ name: [name] }));
    const found = await (await call(app, `/v1.41/networks?filters=${filters}`)).json();
    assert.deepEqual(found.map(({ Name }: { Name: string }) => Name), expected, name);
  }
});

Deno.test("a network of this node and one of the cluster cannot have the same name", async () => {
  const own = { Name: "own", Labels: {} };
  const part = { Name: "part", Labels: { "io.fleet.network": "n1" } };
  const { app, asked, store } = api({
    answer: (target) =>
      target.endsWith("/networks/own")
        ? Response.json(own)
        : target.endsWith("/networks/part")
        ? Response.json(part)
        : undefined,
  });
  const create = async (Name: string, Driver: string) => {
    const response = await call(app, "/v1.41/networks/create", { Name, Driver });
    await response.body?.cancel();
    return response.status;
  };
  assert.equal(await create("back", "overlay"), 201);
  assert.equal(await create("back", "bridge"), 409);
  assert.ok(!asked.some((target) => target.endsWith("/networks/create")));
  assert.equal(await create("own", "overlay"), 409);
  assert.equal(store.byName("network", "own"), undefined);
  // The engine has a local network `part`, left over from a removed cluster network. A new cluster
  // network can still reuse the name.
  assert.equal(await create("part", "overlay"), 201);
  await create("other", "bridge");
  assert.ok(asked.some((target) => target.endsWith("/networks/create")));
});

Deno.test("a manager creates networks of the cluster while its engine is stopped", async () => {
  const { app, store } = api({
    answer: () => {
      throw new Error("no engine answers");
    },
  });
  const response = await call(app, "/v1.41/networks/create", { Name: "back", Driver: "overlay" });
  assert.equal(response.status, 201);
  assert.ok(store.byName("network", "back"));
});
