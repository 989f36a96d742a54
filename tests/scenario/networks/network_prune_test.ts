/**
 * Tests `POST /networks/prune`. It deletes unused networks of the cluster and of the engine, but
 * not an engine network that backs a cluster network.
 */
import assert from "node:assert/strict";
import { Transaction } from "@/src/core/store/transaction.ts";
import { api } from "../cluster_api.ts";

Deno.test("unused networks are pruned, on every node and in the cluster", async () => {
  const { app, store, asked } = api();
  const post = async (path: string, body?: unknown) => {
    const init = body === undefined
      ? {}
      : { body: JSON.stringify(body), headers: { "content-type": "application/json" } };
    const response = await app(
      new Request(`http://fleet/v1.41${path}`, { method: "POST", ...init }),
    );
    return { status: response.status, body: await response.json() as Record<string, unknown> };
  };
  const create = async (Name: string, more: Record<string, unknown> = {}) => {
    const { status, body } = await post("/networks/create", { Name, Driver: "overlay", ...more });
    assert.equal(status, 201, JSON.stringify(body));
    return String(body["Id"]);
  };
  const names = () => [...store.all("network")].map(({ Spec }) => Spec.Name).sort();
  const predefined = names();
  const used = await create("used");
  await create("lonely");
  await create("kept", { Labels: { keep: "yes" } });
  await create("mesh", { Ingress: true });
  await post("/services/create", {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: "busybox" }, Networks: [{ Target: used }] },
  });
  const prune = async (filters: Record<string, string[]>) =>
    await post(`/networks/prune?filters=${encodeURIComponent(JSON.stringify(filters))}`);
  assert.deepEqual((await prune({ until: ["2020-01-01T00:00:00Z"] })).body, {
    NetworksDeleted: null,
  });
  assert.deepEqual((await prune({ "label!": ["keep"] })).body, { NetworksDeleted: ["lonely"] });
  assert.deepEqual(names(), [...predefined, "kept", "mesh", "used"].sort());
  assert.deepEqual((await prune({ label: ["keep=yes"], until: ["1s"] })).body, {
    NetworksDeleted: ["kept"],
  });
  const filters = JSON.parse(new URL(asked.at(-1)!, "http://e").searchParams.get("filters")!);
  assert.deepEqual(filters, {
    label: ["keep=yes"],
    until: ["1s"],
    "label!": ["io.fleet.network"],
  });
  assert.equal((await prune({ nonsense: ["x"] })).status, 400);
});

Deno.test("networks with an unwanted label, and parts of cluster networks, are not pruned", async () => {
  const own = { Scope: "local", Created: "2026-01-01T00:00:00Z" };
  const networks = [
    { ...own, Id: "plain", Name: "plain", Labels: {} },
    { ...own, Id: "busy", Name: "busy", Labels: null },
    { ...own, Id: "kept", Name: "kept", Labels: { keep: "" } },
    { ...own, Id: "part", Name: "mesh", Labels: { "io.fleet.network": "n1" } },
    { ...own, Id: "new", Name: "new", Labels: {}, Created: "2026-03-01T00:00:00Z" },
    { ...own, Id: "base", Name: "base", Labels: {}, ConfigOnly: true },
  ];
  const answer = (target: string) =>
    target.endsWith("/networks/busy")
      ? Response.json({ message: "network busy has active endpoints" }, { status: 403 })
      : undefined;
  for (const worker of [false, true]) {
    const { app, asked } = api({ worker, networks, answer });
    // fleet deletes the networks one by one instead of calling the engine's prune. The client has
    // sent one `label!` filter, and protecting the cluster's networks would take a second one. With
    // two such filters, the engine would spare only networks that have both labels.
    const filters = encodeURIComponent('{"label!":["keep"],"until":["2026-02-01T00:00:00Z"]}');
    const response = await app(
      new Request(`http://fleet/v1.41/networks/prune?filters=${filters}`, { method: "POST" }),
    );
    assert.deepEqual(await response.json(), { NetworksDeleted: ["plain"] });
    assert.deepEqual(asked.filter((target) => /networks\/\w/.test(target)), [
      "/v1.41/networks/plain",
      "/v1.41/networks/busy",
    ]);
  }
});

Deno.test("a network is not dangling while a container outside services is on it", async () => {
  const { app, store } = api();
  const request = (path: string, init?: RequestInit) =>
    app(new Request(`http://fleet/v1.41${path}`, init));
  for (const Name of ["box", "free"]) {
    const body = JSON.stringify({ Name, Driver: "overlay", Attachable: true });
    const headers = { "content-type": "application/json" };
    await request("/networks/create", { method: "POST", body, headers });
  }
  const tx = new Transaction(store, 0);
  tx.create("task", {
    ID: "place",
    NodeID: "node1",
    Spec: { NetworkAttachmentSpec: {}, Runtime: "attachment" },
    Status: { State: "running" },
    DesiredState: "running",
    NetworksAttachments: [{ NetworkID: store.byName("network", "box")!.ID }],
  });
  store.apply(store.index + 1, tx.changes());
  const list = async (value: string) => {
    const filters = encodeURIComponent(JSON.stringify({ dangling: [value] }));
    const response = await request(`/networks?filters=${filters}`);
    return (await response.json() as { Name: string }[]).map(({ Name }) => Name);
  };
  assert.deepEqual(await list("true"), ["free"]);
  assert.deepEqual(await list("false"), ["box"]);
});
