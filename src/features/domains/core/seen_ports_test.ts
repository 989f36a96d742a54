import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { type SeenTask, withSeenPorts } from "./seen_ports.ts";

const task = (Exposed: number[], ports: number[], Address = "", ageMs = 60_000): SeenTask => ({
  Exposed,
  Listening: ports.map((Port) => ({ Address, Port })),
  address: "10.0.0.4",
  ageMs,
});

function world(Labels: Record<string, string>) {
  const cluster = new TestCluster();
  const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
  cluster.write((tx) => tx.create("cluster", { ID: "c", Spec: {}, RootCA }));
  const spec = { Name: "a", Labels, TaskTemplate: { ContainerSpec: { Image: "app:1" } } };
  const { id } = cluster.perform("service.create", { spec });
  const service = () => cluster.store.get("service", id)!;
  const ports = () => service().Domains!.map(({ Port }) => Port);
  const see = (...tasks: SeenTask[]) => {
    cluster.perform("web.ports", { id, tasks });
    assert.equal(withSeenPorts(service(), tasks), undefined, "a second look writes nothing");
    return ports();
  };
  const update = (more = {}) => {
    const next = { ...spec, TaskTemplate: { ContainerSpec: { Image: "app:2" } } };
    cluster.perform("service.update", {
      id,
      version: service().Version.Index,
      spec: next,
      ...more,
    });
    return ports();
  };
  return { service, see, update };
}

Deno.test("a domain without a port uses the image's one port, unless a task listens on 80", () => {
  const { see, update } = world({ "fleet.domain": "a.lan b.lan:80" });
  assert.deepEqual(see(task([9000], [], "", 0)), [80, 80]);
  assert.deepEqual(see(task([9000], [80, 9000])), [80, 80]);
  assert.deepEqual(see(task([22, 3000], [22, 3000])), [80, 80]);
  assert.deepEqual(see(task([70000], [70000])), [80, 80]);
  assert.deepEqual(see(task([3000], [3000], "", 0)), [3000, 80]);
  assert.deepEqual([update(), update({ rollback: "previous" })], [[3000, 80], [3000, 80]]);
  assert.deepEqual(see(task([4000], [], "", 0), task([3000], [3000])), [3000, 80]);
  assert.deepEqual(see(task([4000], [4000], "", 0)), [4000, 80]);
});

Deno.test("labels for Traefik need no port, and can ask for sticky sessions", () => {
  const { see, service } = world({
    "traefik.http.routers.a.rule": "Host(`a.lan`)",
    "traefik.http.services.a.loadBalancer.sticky.cookie": "true",
  });
  see(task([3000], [3000]));
  assert.deepEqual(service().Domains, [{ Host: "a.lan", Port: 3000, Sticky: true }]);
});

Deno.test("a port is closed if a started task does not listen there for the proxy", () => {
  const { see, service } = world({ "fleet.domain": "a.lan:8000 www.a.lan,to=a.lan" });
  const after = (one: SeenTask) => (see(one), service().SeenPorts);
  assert.equal(after(task([], [], "", 0)), undefined);
  assert.deepEqual(after(task([], [3000, 22])), { Closed: [8000], Listening: ["22", "3000"] });
  assert.deepEqual(after(task([], [8000], "10.0.1.9"))?.Listening, ["10.0.1.9:8000"]);
  assert.equal(after(task([], [8000], "10.0.0.4")), undefined);
});
