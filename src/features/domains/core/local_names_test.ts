import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Assignment, WebAssignment } from "@/src/model/calls/session.ts";
import { listDomains } from "../model/listed_domain.ts";
import { isLocalName } from "../model/local_names.ts";
import { prefixesOf } from "./local_networks.ts";
import { addWeb, wantedWeb, webReach } from "./web_assignments.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { migrate } from "@/tests/support/migration.ts";

const TaskTemplate = { ContainerSpec: { Image: "app:1" } };
const spec = (Name: string, domains: string): ServiceSpec => ({
  Name,
  Labels: { "fleet.domain": domains, "com.docker.stack.namespace": Name.split("_")[0]! },
  TaskTemplate,
});
const TRAEFIK = {
  Name: "t",
  Labels: { "traefik.http.routers.a.rule": "Host(`t.lan`)" },
  TaskTemplate,
};

function world(): TestCluster {
  const cluster = new TestCluster();
  cluster.addNode("m");
  const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
  cluster.write((tx) => tx.create("cluster", { ID: "c", Spec: {}, RootCA }));
  migrate(cluster);
  return cluster;
}

const create = (cluster: TestCluster, spec: ServiceSpec) =>
  cluster.perform("service.create", { spec });
const open = ({ store }: TestCluster): string[] =>
  listDomains(store, 0).filter(({ Allow }) => !Allow).map(({ Name }) => Name);

Deno.test("a name is local by its ending, or without a dot", () => {
  const local = "nas a.lan *.lan a.local a.b.internal *.home.arpa a.lab a.docker a.fritz.box".split(
    " ",
  );
  const others = ["lan.example.com", "a.house", "*.example.com", "a.box", "a.xn--p1ai"];
  assert.deepEqual([...local, ...others].filter(isLocalName), local);
});

Deno.test("a new local name is closed however it is made", () => {
  const cluster = world();
  create(cluster, spec("a", "a.lan *.a.lan b.lan/x c.lan,to=a.lan o.lan,allow=everybody a.org"));
  create(cluster, TRAEFIK);
  cluster.perform("dashboard.enable", { domain: "fleet.lan" });
  assert.equal(listDomains(cluster.store, 0).length, 8);
  assert.deepEqual(open(cluster), ["a.org", "o.lan"]);
  assert.throws(() => create(cluster, spec("b", "x,allow=everybody,allow=local")), /contradicts/);
});

Deno.test("a warning of a way around a restriction names who can take it", () => {
  const warned = (domains: string) => create(world(), spec("a", domains)).warnings.join();
  assert.equal(warned("a.lan a.org"), "");
  assert.equal(warned("a.lan a.org,allow=private"), "");
  assert.match(warned("a.lan a.org,allow=10.0.0.1"), /but the local networks can/);
  assert.match(warned("a.lan,allow=everybody a.org,allow=local"), /but everybody can/);
});

Deno.test("proxies get the addresses and IPv6 homes of live nodes, and no public IPv4 subnet", () => {
  const cluster = world();
  create(cluster, spec("a", "a.lan,http-only"));
  cluster.settle();
  const reached: string[] = [];
  cluster.store.onApply((all) =>
    reached.push(...all.flatMap((one) => webReach(cluster.store, one)))
  );
  const web = (): WebAssignment => {
    const set = new Map<string, Assignment>();
    addWeb(set, cluster.store, [...cluster.store.tasksOfNode("m")]);
    return [...set.values()].find((item) => item.kind === "web")!.web;
  };
  const Overlay = {
    Subnets: ["192.0.2.0/24", "172.18.0.0/16", "0.0.0.0/1", "198.51.100.7/32"],
    Addr: "203.0.113.5",
    Subnets6: ["2001:db8::/64", "2000::/3", "2001:db8::/64/\n  bind :1"],
  };
  cluster.addNode("w", { Description: { Overlay } });
  const prefixes = ["2001:db8::/64", "203.0.113.5/32"];
  assert.deepEqual(web().prefixes, prefixes);
  assert.deepEqual(web().sites[0]!.Allow, ["private", "100.64.0.0/10"]);
  cluster.setNodeState("w", "unknown");
  cluster.setNodeState("w", "down");
  assert.deepEqual([web().prefixes, reached], [[], ["m", "m"]]);
});

Deno.test("a proxy that ignores allow= gets no task behind such a domain", () => {
  const cluster = world();
  create(
    cluster,
    spec("a", "a.org,http-only a.org/admin,http-only,allow=10.0.0.1 a.lan,http-only"),
  );
  cluster.settle();
  const reached: string[] = [];
  cluster.store.onApply((all) =>
    reached.push(...all.flatMap((one) => webReach(cluster.store, one)))
  );
  const servedBy = (format: number): string[] => {
    cluster.write((tx) => {
      const node = tx.get("node", "m")!;
      const Description = { ...node.Description, Levels: levelsFor(format) };
      tx.update("node", { ...node, Description });
    });
    const { sites } = wantedWeb(cluster.store, "m")!;
    // Without its site, `a.org` would serve the path.
    assert.equal(sites.length, 3);
    return sites.filter(({ serviceId }) => cluster.store.get("service", serviceId))
      .map(({ Host, Path = "" }) => Host + Path).sort();
  };
  assert.deepEqual(servedBy(2), ["a.org"]);
  assert.deepEqual(servedBy(3), ["a.lan", "a.org", "a.org/admin"]);
  assert.deepEqual(reached, ["m", "m"]);
});

Deno.test("a list of all addresses opens a name as allow=everybody does", () => {
  const cluster = world();
  const domains = "a.lan,allow=0.0.0.0/0,allow=::/0 a.org";
  assert.deepEqual(create(cluster, spec("a", domains)).warnings, []);
  create(cluster, spec("b", "b.lan,allow=0.0.0.0/0"));
  assert.deepEqual(open(cluster), ["a.lan", "a.org"]);
});

Deno.test("a node's public address is local also if its traffic takes a tunnel", () => {
  const cluster = world();
  const Overlay = { Addr: "10.8.0.2", InternetAddrs: ["203.0.113.5", "10.0.0.5", "2001:db8::5"] };
  cluster.addNode("w", { Description: { Overlay } });
  assert.deepEqual(prefixesOf(cluster.store.get("node", "w")), [
    "203.0.113.5/32",
    "2001:db8::5/128",
  ]);
});
