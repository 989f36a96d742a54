/** The engine's containers and events as clients see them: the cluster's ids, and what was asked. */
import assert from "node:assert/strict";
import { isFleetRoute } from "@/src/api/front/route_choice.ts";
import { withClusterContainers } from "@/src/api/routes/containers/cluster_containers.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { makeTask } from "../../support/make_task.ts";
import { api } from "../cluster_api.ts";

const ENGINE_ID = "e".repeat(64);
const HOST_ID = "f".repeat(64);
const BIG = "9223372036854775807";

/** A cluster with the network `back`. Its engine keeps one container as it was created. */
async function cluster(events: readonly string[] = []) {
  let created = "";
  let id = "";
  const container = () => {
    const { Labels = {}, HostConfig = {} } = JSON.parse(created || "{}");
    const Networks = { back: { NetworkID: ENGINE_ID, Gateway: "10.0.0.1" } };
    return { Labels, HostConfig, NetworkSettings: { Networks } };
  };
  const answer = (target: string, { body }: { body?: string }): Response | undefined => {
    const { pathname } = new URL(target, "http://engine");
    if (pathname === "/containers/create") {
      created = body!;
      return Response.json({ Id: "c1" }, { status: 201 });
    }
    if (pathname === "/containers/json") return Response.json([container()]);
    if (pathname === "/system/df") return Response.json({ Containers: [container()] });
    if (pathname === "/containers/c1/json") {
      const { Labels, ...rest } = container();
      const text = JSON.stringify({ ...rest, Config: { Labels } });
      const headers = { "content-type": "application/json" };
      return new Response(`{"SizeRw":${BIG},${text.slice(1)}`, { headers });
    }
    if (pathname === "/events") return new Response(events.map((line) => `${line}\n`).join(""));
    if (pathname === `/networks/${HOST_ID}`) return Response.json({ Id: HOST_ID, Name: "host" });
    if (pathname !== "/networks") return undefined;
    const Labels = { "io.fleet.network": id };
    return Response.json([{ Id: ENGINE_ID, Name: "back", Driver: "bridge", Labels }]);
  };
  const attachments = {
    find: (name: string) =>
      Promise.resolve(name === "back" || name === id ? { id, name: "back" } : undefined),
    attach: () => Promise.resolve({ taskId: "t1", address: "10.0.0.9", gateway: "10.0.0.1" }),
  };
  const { app, asked, store } = api({ answer, backend: { attachments } as never });
  const text = async (target: string, body?: string) => {
    const init = { method: "POST", body: body!, headers: { "content-type": "application/json" } };
    assert.ok(isFleetRoute(body ? "POST" : "GET", target), `${target} passes fleet by`);
    const response = await app(new Request(`http://fleet${target}`, body ? init : {}));
    assert.ok(response.ok, await response.clone().text());
    return await response.text();
  };
  const call = async (target: string, body?: unknown) =>
    JSON.parse(await text(target, body === undefined ? undefined : JSON.stringify(body)));
  id = (await call("/networks/create", { Name: "back", Driver: "overlay" })).Id;
  const setCreated = (body: unknown) => created = JSON.stringify(body);
  return { id, text, call, asked, store, created: () => created, setCreated };
}

const filtered = (path: string, filters: object) =>
  `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`;

Deno.test("a container's network has the id of the list of networks on every route", async () => {
  const { id, call, asked } = await cluster();
  const containers = [
    (await call("/containers/json"))[0],
    (await call(filtered("/containers/json", { "is-task": ["false"] })))[0],
    await call("/containers/c1/json"),
    (await call("/system/df")).Containers[0],
  ];
  for (const { NetworkSettings } of containers) {
    assert.equal(NetworkSettings.Networks.back.NetworkID, id);
  }
  assert.equal(asked.filter((target) => target === "/networks").length, 1, "the id is remembered");
});

Deno.test("the filter network takes the cluster's id, also a short one", async () => {
  const { id, call, asked } = await cluster();
  await call(filtered("/containers/json", { network: { [id.slice(0, 12)]: true } }));
  const sent = new URL(asked.findLast((target) => target.includes("filters"))!, "http://engine");
  assert.ok(JSON.parse(sent.searchParams.get("filters")!).network.includes("back"));
});

Deno.test("the engine's events have the cluster's id, can be filtered by it, and keep their time", async () => {
  const event = (Type: string, ID: string, Attributes: object) =>
    `${JSON.stringify({ Type, Actor: { ID, Attributes } }).slice(0, -1)},"timeNano":${BIG}}`;
  const { id, text, asked } = await cluster([
    event("network", ENGINE_ID, { name: "back", type: "bridge" }),
    event("container", "c1", { name: "web", "io.fleet.attachment.t1": "" }),
  ]);
  const connected = `${event("network", id, { name: "back", type: "overlay" })}\n`;
  assert.equal(await text("/events"), `${connected}${event("container", "c1", { name: "web" })}\n`);
  assert.equal(await text(filtered("/events", { network: [id] })), connected);
  assert.ok(!asked.some((target) => target.includes(id)), "the engine would match nothing");
});

Deno.test("a container is created with the settings of its network, by any mix of name and id", async () => {
  const { id, call, created } = await cluster();
  for (const [NetworkMode, key] of [[id, "back"], ["back", id], [id, id], ["back", "back"]]) {
    // Watchtower and Portainer send back the endpoint that they have inspected.
    const EndpointsConfig = { [key!]: { Aliases: ["db"], NetworkID: id } };
    await call("/containers/create", {
      HostConfig: { NetworkMode },
      NetworkingConfig: { EndpointsConfig },
    });
    const { HostConfig, NetworkingConfig } = JSON.parse(created());
    assert.equal(HostConfig.NetworkMode, "back");
    assert.deepEqual(NetworkingConfig.EndpointsConfig, {
      back: { Aliases: ["db"], IPAMConfig: { IPv4Address: "10.0.0.9" } },
    });
  }
});

Deno.test("a service takes a short id of a network, and the engine's id of host", async () => {
  const { id, call, store } = await cluster();
  const host = store.byName("network", "host")!.ID;
  for (const [Name, Target, stored] of [["a", id.slice(0, -1), id], ["b", HOST_ID, host]]) {
    const TaskTemplate = { ContainerSpec: { Image: "x" }, Networks: [{ Target }] };
    await call("/services/create", { Name, TaskTemplate });
    assert.deepEqual(store.byName("service", Name!)!.Spec.TaskTemplate!.Networks, [
      { Target: stored },
    ]);
  }
});

Deno.test("inspect and the list show the labels, name servers and network mode of the request", async () => {
  const { id, call, created } = await cluster();
  for (const Dns of [[], ["192.0.2.1", "127.0.0.11"]]) {
    const HostConfig = { NetworkMode: id, Dns };
    await call("/containers/create", { Labels: { a: "b" }, HostConfig });
    assert.equal(JSON.parse(created()).HostConfig.Dns[0], "10.0.0.1");
    const inspected = await call("/containers/c1/json");
    assert.deepEqual(inspected.Config.Labels, { a: "b" });
    assert.deepEqual(inspected.HostConfig, HostConfig);
    assert.deepEqual((await call("/containers/json"))[0].Labels, { a: "b" });
  }
});

Deno.test("a container of 0.5.0 shows neither fleet's name server nor its label", async () => {
  const { call, setCreated } = await cluster();
  setCreated({
    Labels: { "io.fleet.attachment.t1": "" },
    HostConfig: { Dns: ["10.0.0.1", "192.0.2.1"] },
  });
  const { Config, HostConfig } = await call("/containers/c1/json");
  assert.deepEqual(Config.Labels, {});
  assert.deepEqual(HostConfig.Dns, ["192.0.2.1"]);
});

Deno.test("a container that has the labels from a committed image shows its own settings", async () => {
  const { call, created, setCreated } = await cluster();
  await call("/containers/create", { HostConfig: { NetworkMode: "back", Dns: ["192.0.2.1"] } });
  const HostConfig = { NetworkMode: "bridge", Dns: ["192.0.2.2"] };
  setCreated({ Labels: JSON.parse(created()).Labels, HostConfig });
  assert.deepEqual((await call("/containers/c1/json")).HostConfig, HostConfig);
});

Deno.test("a label that fleet has not written spoils no answer, and hides no host network", async () => {
  const { call, setCreated } = await cluster();
  for (
    const [NetworkMode, asked] of [
      ["bridge", { NetworkMode: 5 }],
      ["bridge", { Dns: ["no address"] }],
      ["bridge", null],
      ["host", { NetworkMode: "bridge", Dns: [] }],
    ]
  ) {
    const HostConfig = { NetworkMode, Dns: [] };
    const record = JSON.stringify({ asked, given: HostConfig });
    setCreated({ Labels: { "io.fleet.asked": record }, HostConfig });
    assert.deepEqual((await call("/containers/json"))[0].HostConfig, HostConfig);
  }
});

Deno.test("numbers of 64 bits pass to and from the engine with all digits", async () => {
  const { text, created } = await cluster();
  await text("/containers/create", `{"HostConfig":{"NetworkMode":"back","PidsLimit":${BIG}}}`);
  assert.ok(created().includes(`"PidsLimit":${BIG}`));
  assert.ok((await text("/containers/c1/json")).includes(`"SizeRw":${BIG}`));
});

Deno.test("a container of another node has its task's ports, and all ports once its node has answered", async () => {
  const Ports = {
    "80/tcp": [{ HostIp: "0.0.0.0", HostPort: "8080" }],
    "9100/tcp": null,
    "99999/tcp": null,
  };
  let isReachable = false;
  const exchange = () => {
    if (!isReachable) return Promise.reject(new Error("the node is silent"));
    const body = Response.json({ NetworkSettings: { Ports } }).body!;
    return Promise.resolve(
      answerConnection({ status: 200, contentType: "application/json", body }),
    );
  };
  const { app, backend, write } = api({ answer: () => Response.json([]), backend: { exchange } });
  const task = makeTask("t1", {
    NodeID: "node2",
    ServiceID: "s1",
    DesiredState: "running",
    Status: { State: "running", ContainerStatus: { ContainerID: "c".repeat(64) } },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080, PublishMode: "host" }] },
  });
  write((tx) => tx.create("task", task));
  const socket = withClusterContainers(app, backend, () => ({}));
  const ports = async () =>
    (await (await socket(new Request("http://fleet/containers/json"))).json())[0].Ports;
  const published = { PrivatePort: 80, PublicPort: 8080, Type: "tcp" };
  assert.deepEqual(await ports(), [published]);
  isReachable = true;
  const all = [{ IP: "0.0.0.0", ...published }, { PrivatePort: 9100, Type: "tcp" }];
  assert.deepEqual(await ports(), all);
  isReachable = false;
  assert.deepEqual(await ports(), all);
});
