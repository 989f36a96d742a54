import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { dashboardOf } from "@/src/model/cluster/dashboard.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { clusterOf } from "@/src/model/view.ts";
import { dashboardDomain } from "../model/listed_domain.ts";
import { addWeb } from "./web_assignments.ts";

function world() {
  const cluster = new TestCluster();
  const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
  cluster.write((tx) => tx.create("cluster", { ID: "c", Spec: {}, RootCA }));
  cluster.addNode("m", {
    Role: "manager",
    ManagerAddr: "10.1.0.1:2377",
  });
  cluster.addNode("w");
  const enable = (args: { port?: number; domain?: string } = {}) =>
    cluster.perform("dashboard.enable", args);
  const create = (Name: string, more: ServiceSpec) =>
    cluster.perform("service.create", {
      spec: { Name, TaskTemplate: { ContainerSpec: { Image: "app:1" } }, ...more },
    });
  return { cluster, enable, create };
}

const publishing = (PublishedPort: number): ServiceSpec => ({
  EndpointSpec: { Ports: [{ PublishedPort, TargetPort: 80 }] },
});

Deno.test("the dashboard shares neither its port nor its name with a service", () => {
  const { cluster, enable, create } = world();
  create("etcd", publishing(2380));
  assert.throws(() => enable(), /published by service etcd/);
  for (const port of [0, 443, 2377, 30000, 65536]) assert.throws(() => enable({ port }), /--port/);
  enable({ port: 8443, domain: "Fleet.lan" });
  assert.throws(() => create("a", publishing(8443)), /is the dashboard's/);
  assert.throws(() => create("a", publishing(443)), /in use by service 'fleet-proxy'/);
  assert.throws(() => create("a", { Labels: { "fleet.domain": "fleet.lan/a" } }), /the dashboard/);
  create("shop", { Labels: { "fleet.domain": "shop.lan/a" } });
  assert.throws(() => enable({ domain: "shop.lan" }), /service shop/);
  assert.throws(() => enable({ domain: "*.lan" }), /one name/);
  enable();
  assert.deepEqual(dashboardOf(cluster.store), { Port: 8443, Domain: "fleet.lan" });
  enable({ domain: "" });
  assert.deepEqual(dashboardOf(cluster.store), { Port: 8443 });
});

Deno.test("a worker gets neither the dashboard's domain nor its key", () => {
  const { cluster, enable } = world();
  enable({ domain: "fleet.lan" });
  cluster.perform("certificate.put", {
    name: "fleet.lan",
    signer: "cluster",
    chain: "C",
    key: "KEY",
    until: "",
  });
  const sentTo = (NodeID: string) => {
    const set = new Map<string, Assignment>();
    const { ServiceID } = clusterOf(cluster.store)!.Web!;
    addWeb(set, cluster.store, [
      { NodeID, ServiceID, DesiredState: "running", Status: { State: "running" } } as Task,
    ]);
    return JSON.stringify([...set.values()]);
  };
  assert.match(sentTo("m"), /fleet\.lan.*KEY/);
  assert.doesNotMatch(sentTo("w"), /fleet\.lan|KEY/);
});

Deno.test("the dashboard's domain allows only some addresses, until it allows everybody", () => {
  const { cluster, enable } = world();
  const domain = "fleet.lan,allow=private,allow=100.64.0.0/10";
  assert.throws(() => enable({ domain: "fleet.lan,allow=home" }), /"home" is not an address/);
  for (const odd of ["fleet.lan,http-only", "fleet.lan/ui", "fleet.lan:80"]) {
    assert.throws(() => enable({ domain: odd }), /only a name and allow=/);
  }
  enable({ domain });
  enable({ port: 8443 });
  const certificate = { signer: "cluster", chain: "C", key: "K", until: "" } as const;
  cluster.perform("certificate.put", { name: "fleet.lan", ...certificate });
  const allowed = () => {
    const set = new Map<string, Assignment>();
    const { ServiceID } = clusterOf(cluster.store)!.Web!;
    const task = { NodeID: "m", ServiceID, DesiredState: "running", Status: { State: "running" } };
    addWeb(set, cluster.store, [task as Task]);
    const [site] = [...set.values()].flatMap((item) => item.kind === "web" ? item.web.sites : []);
    assert.deepEqual(dashboardDomain(cluster.store, 0)?.Allow, site!.Allow);
    return site!.Allow;
  };
  assert.deepEqual(allowed(), ["private", "100.64.0.0/10"]);
  enable({ domain: "fleet.lan" });
  assert.deepEqual(allowed(), ["private", "100.64.0.0/10"]);
  enable({ domain: "fleet.lan,allow=everybody" });
  assert.equal(allowed(), undefined);
});
