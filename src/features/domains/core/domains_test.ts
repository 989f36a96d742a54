import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { listDomains } from "../model/listed_domain.ts";
import { planCertificates } from "./certificate_plan.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { addWeb } from "./web_assignments.ts";
import { openTo } from "../model/open_to.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const TASK = { ContainerSpec: { Image: "app:1" } };
const spec = (Name: string, Labels: Record<string, string>, more = {}) => ({
  Name,
  Labels,
  TaskTemplate: TASK,
  ...more,
});
const TRAEFIK = { "traefik.http.routers.a.rule": "Host(`a.lan`)" };
const published = (port: number, Protocol: "tcp" | "udp" = "tcp") => ({
  EndpointSpec: { Ports: [{ TargetPort: port, PublishedPort: port, Protocol }] },
});

function world(): TestCluster {
  const cluster = new TestCluster();
  cluster.addNode("n1", { Description: { Hostname: "n1", Levels: levelsFor(FORMAT) } });
  const JoinTokens = { Worker: "", Manager: "" };
  cluster.write((tx) =>
    tx.create("cluster", { ID: "c", Spec: {}, RootCA: { CACert: "", JoinTokens } })
  );
  return cluster;
}
const names = (cluster: TestCluster) =>
  [...cluster.store.all("service")].map(({ Spec }) => Spec.Name);
const domainsOf = (cluster: TestCluster, name: string) =>
  cluster.store.byName("service", name)?.Domains?.map(({ Host }) => Host);

Deno.test("the first domain creates the proxy, and a name belongs to one service", () => {
  const cluster = world();
  cluster.perform("service.create", { spec: spec("web", {}) });
  assert.deepEqual(names(cluster), ["web"]);
  cluster.perform("service.create", { spec: spec("a", { "fleet.domain": "a.lan" }) });
  cluster.perform("service.create", { spec: spec("b", { "fleet.domain": "b.lan" }) });
  assert.deepEqual(names(cluster).sort(), ["a", "b", "fleet-proxy", "web"]);
  assert.throws(
    () => cluster.perform("service.create", { spec: spec("c", { "fleet.domain": "a.lan:9" }) }),
    /a\.lan leads to service a already: remove it there first/,
  );
  assert.throws(
    () => cluster.perform("service.create", { spec: spec("d", {}, published(443)) }),
    /port '443' is already in use by service 'fleet-proxy'/,
  );
});

Deno.test("if another service has port 80, a domain is refused with that service's name", () => {
  const cluster = world();
  cluster.perform("service.create", {
    spec: spec("old", {}, published(80)),
  });
  assert.throws(
    () => cluster.perform("service.create", { spec: spec("a", { "fleet.domain": "a.lan" }) }),
    /port '80' is already in use by service 'old'/,
  );
});

Deno.test("labels for Traefik give a service a domain only while no Traefik runs", () => {
  const cluster = world();
  cluster.perform("service.create", {
    spec: { Name: "t", TaskTemplate: { ContainerSpec: { Image: "traefik:v3" } } },
  });
  cluster.perform("service.create", { spec: spec("a", TRAEFIK) });
  assert.equal(domainsOf(cluster, "a"), undefined);
  cluster.perform("service.remove", { id: cluster.store.byName("service", "t")!.ID });
  cluster.perform("service.create", { spec: spec("b", TRAEFIK) });
  assert.deepEqual(domainsOf(cluster, "b"), ["a.lan"]);
  const { warnings } = cluster.perform("service.create", { spec: spec("c", TRAEFIK) });
  assert.deepEqual(warnings, ["a.lan leads to service b already"]);
});

Deno.test("a service can take port 80 from a proxy that only labels for Traefik have created", () => {
  const cluster = world();
  cluster.perform("service.create", { spec: spec("a", TRAEFIK) });
  assert.deepEqual(names(cluster).sort(), ["a", "fleet-proxy"]);
  cluster.perform("service.create", { spec: spec("t", {}, published(80)) });
  assert.deepEqual([names(cluster).sort(), domainsOf(cluster, "a")], [["a", "t"], undefined]);
});

Deno.test("Traefik's own labels create no proxy beside it", () => {
  const cluster = world();
  const TaskTemplate = { ContainerSpec: { Image: "traefik:v3" } };
  cluster.perform("service.create", {
    spec: spec("t", TRAEFIK, { ...published(80), TaskTemplate }),
  });
  assert.deepEqual(names(cluster), ["t"]);
});

Deno.test("a port of HTTP/3 or of a VPN leaves the proxy as it is", () => {
  const cluster = world();
  cluster.perform("service.create", { spec: spec("a", TRAEFIK) });
  cluster.perform("service.create", { spec: spec("vpn", {}, published(443, "udp")) });
  cluster.perform("service.create", {
    spec: spec("b", { "traefik.http.routers.b.rule": "Host(`b.lan`)" }),
  });
  assert.deepEqual([domainsOf(cluster, "a"), domainsOf(cluster, "b")], [["a.lan"], ["b.lan"]]);
});

Deno.test("a service can exchange its port 80 for a domain, but not have both", () => {
  for (const labels of [{ "fleet.domain": "a.lan" }, TRAEFIK]) {
    const cluster = world();
    const { id } = cluster.perform("service.create", { spec: spec("a", {}, published(80)) });
    const version = cluster.store.get("service", id)!.Version.Index;
    cluster.perform("service.update", { id, version, spec: spec("a", labels) });
    assert.deepEqual(domainsOf(cluster, "a"), ["a.lan"]);
  }
  assert.throws(
    () => {
      const both = spec("a", { "fleet.domain": "a.lan" }, published(80));
      world().perform("service.create", { spec: both });
    },
    /port '80' is already in use by service 'fleet-proxy'/,
  );
});

Deno.test("a service that exchanged its port 80 for the only domain can take the port back", () => {
  for (const labels of [{ "fleet.domain": "a.lan" }, TRAEFIK]) {
    for (const back of ["rollback", "update"]) {
      const cluster = world();
      const before = spec("a", {}, published(80));
      const { id } = cluster.perform("service.create", { spec: before });
      const update = (args: { spec: typeof before; rollback?: "previous" }) => {
        const version = cluster.store.get("service", id)!.Version.Index;
        cluster.perform("service.update", { id, version, ...args });
      };
      update({ spec: spec("a", labels) });
      assert.deepEqual(names(cluster).sort(), ["a", "fleet-proxy"]);
      update({ spec: before, ...(back === "rollback" ? { rollback: "previous" } : {}) });
      assert.deepEqual([names(cluster), domainsOf(cluster, "a")], [["a"], undefined]);
    }
  }
});

Deno.test("a service that cannot have a domain is created, and its labels for Traefik are ignored with a warning", () => {
  const cluster = world();
  cluster.write((tx) =>
    tx.create("network", { ID: "h", Spec: { Name: "host", Driver: { Name: "host" } } })
  );
  const onHost = { TaskTemplate: { ...TASK, Networks: [{ Target: "h" }] } };
  const { warnings } = cluster.perform("service.create", { spec: spec("a", TRAEFIK, onHost) });
  assert.match(
    warnings.join(),
    /labels for Traefik are ignored; a service on network host or none/,
  );
  const own = spec("b", { "fleet.domain": "b.lan" }, onHost);
  assert.throws(
    () => cluster.perform("service.create", { spec: own }),
    /on network host or none cannot/,
  );
});

Deno.test("a domain is removed with its label, and returns with a rollback", () => {
  const cluster = world();
  const { id } = cluster.perform("service.create", {
    spec: spec("a", { "fleet.domain": "a.lan" }),
  });
  const update = (args: object) => {
    const { Version, Spec } = cluster.store.get("service", id)!;
    cluster.perform("service.update", { id, version: Version.Index, spec: Spec, ...args });
  };
  update({ spec: spec("a", {}) });
  assert.equal(domainsOf(cluster, "a"), undefined);
  update({ rollback: "previous" });
  assert.deepEqual(domainsOf(cluster, "a"), ["a.lan"]);
});

Deno.test("a host gets the cluster's certificate until it has a public one, and keeps one that a user supplied", async () => {
  const cluster = world();
  const labels = { "fleet.domain": "a.lan b.example.com c.example.com,http-only" };
  cluster.perform("service.create", { spec: spec("a", labels) });
  await cluster.settleWithAgents();
  const now = Date.now();
  const plan = () => {
    const { sign, order } = planCertificates(cluster.store, now);
    return { sign, order };
  };
  const put = (name: string, signer: "cluster" | "public", renewAt: number) =>
    cluster.perform("certificate.put", {
      ...{ name, signer, chain: "C", key: "K" },
      until: new Date(now + 7e9).toISOString(),
      renewAt: new Date(renewAt).toISOString(),
    });
  const problems = () => listDomains(cluster.store, now).map(({ Problem = "" }) => Problem);
  assert.deepEqual(plan(), { sign: ["a.lan", "b.example.com"], order: ["b.example.com"] });
  for (const name of ["a.lan", "b.example.com"]) put(name, "cluster", now + 1e9);
  assert.deepEqual(plan(), { sign: [], order: ["b.example.com"] });
  assert.equal(planCertificates(cluster.store, now - 9e9).sign.length, 2, "the clock was ahead");
  const reason = () => listDomains(cluster.store, now)[1]!.Reason;
  assert.equal(reason(), "certificate-pending");
  cluster.perform("certificate.failed", { name: "b.example.com", problem: "nobody\nanswers" });
  assert.equal(reason(), undefined);
  assert.match(problems()[1]!, /^nobody.answers$/);
  put("b.example.com", "public", now + 1e9);
  assert.deepEqual(plan(), { sign: [], order: [] });
  assert.match(problems()[1]!, /^no task of service a runs/);
  put("b.example.com", "public", now - 1);
  assert.deepEqual(plan().order, ["b.example.com"]);
  cluster.perform("web.update", { settings: { Authority: "cluster" } });
  assert.deepEqual(plan(), { sign: ["b.example.com"], order: [] });
});

Deno.test("the proxy reaches the tasks of a service that gets its first domain during an update", async () => {
  const cluster = world();
  const of = (Image: string, Labels = {}) =>
    spec("a", Labels, { TaskTemplate: { ContainerSpec: { Image } } });
  cluster.addService(of("app:1"));
  await cluster.settleWithAgents();
  cluster.updateService("a", () => of("app:2"));
  await cluster.settleWithAgents();
  assert.equal(cluster.service("a").UpdateStatus?.State, "updating");
  cluster.updateService("a", () => of("app:2", { "fleet.domain": "a.lan" }));
  await cluster.advance(60_000);
  const mesh = cluster.store.byName("network", "ingress")?.ID;
  const networks = cluster.tasks("a").at(-1)?.NetworksAttachments;
  assert.deepEqual(networks?.map(({ NetworkID }) => NetworkID), [mesh]);
  // Adding the domain does not change the rollback target, which is still the spec from before the
  // update.
  assert.equal(cluster.service("a").PreviousSpec?.TaskTemplate?.ContainerSpec?.Image, "app:1");
});

Deno.test("stored domains that are bad are reported, and reach no proxy", () => {
  const cluster = world();
  cluster.perform("service.create", { spec: spec("a", { "fleet.domain": "a.lan" }) });
  const login = `ann:$2y$05$${"a".repeat(53)}`;
  const Domains = [
    { Host: "a.lan", Logins: [login, `\0${login}`] },
    { Host: "b.lan", Logins: [`\0${login}`] },
    { Host: "c.lan", Path: `/${"x".repeat(70_000)}` },
  ].map((domain) => ({ ...domain, Port: 80, Plain: true }));
  cluster.write((tx) => tx.update("service", { ...tx.byName("service", "a")!, Domains }));
  const ServiceID = cluster.store.byName("service", "fleet-proxy")!.ID;
  const task = { ServiceID, NodeID: "n1", DesiredState: "running", Status: { State: "running" } };
  const set = new Map<string, Assignment>();
  addWeb(set, cluster.store, [task as Task]);
  const sites = [...set.values()].flatMap((item) => item.kind === "web" ? item.web.sites : []);
  assert.deepEqual(sites.map(({ Host, Logins }) => [Host, Logins]), [["a.lan", [login]]]);
  const problems = listDomains(cluster.store, 0).map(({ Problem }) => Problem).join();
  assert.match(problems, /none of its logins is valid.*its path is too long/);
});

Deno.test("trusted proxies are addresses or subnets, and an empty list removes them", () => {
  const cluster = world();
  const trust = (...TrustedProxies: string[]) => {
    cluster.perform("web.update", { settings: { TrustedProxies } });
    return cluster.store.get("cluster", "c")!.Web?.TrustedProxies;
  };
  assert.deepEqual(trust("10.0.0.1", "fd00::/64", "10.0.0.1"), ["10.0.0.1", "fd00::/64"]);
  for (const bad of ["", "a.lan", "10.0.0.0/33", ":::", "10.0.0.1\n", "::1\n", "0.0.0.0/0"]) {
    assert.throws(() => trust(bad), { kind: "invalid" }, bad);
  }
  assert.equal(trust(), undefined);
});

Deno.test("the list says who may open each domain", () => {
  const cluster = world();
  const domains = "a.org,http-only a.org/admin,http-only,allow=private b.org,http-only";
  cluster.perform("service.create", { spec: spec("a", { "fleet.domain": domains }) });
  const listed = listDomains(cluster.store, 0).flatMap(openTo);
  assert.deepEqual(listed, ["everybody", "private addresses", "everybody"]);
});

function holdWebPorts(cluster: TestCluster, id: string, WebPortUser?: string): void {
  cluster.write((tx) => {
    const { Description: { WebPortUser: _, ...rest } = {}, ...node } = tx.get("node", id)!;
    tx.update("node", { ...node, Description: { ...rest, ...(WebPortUser && { WebPortUser }) } });
  });
}

Deno.test("labels for Traefik take no port that a plain container has, and the routers are named", () => {
  const cluster = world();
  holdWebPorts(cluster, "n1", "container traefik");
  const { id, warnings } = cluster.perform("service.create", { spec: spec("wiki", TRAEFIK) });
  assert.deepEqual(names(cluster), ["wiki"]);
  assert.match(warnings.join(), /router a of wiki.*container traefik on n1 has port 80 or 443/);
  holdWebPorts(cluster, "n1");
  const version = cluster.store.get("service", id)!.Version.Index;
  const next = cluster.perform("service.update", { id, version, spec: spec("wiki", TRAEFIK) });
  assert.deepEqual(domainsOf(cluster, "wiki"), ["a.lan"]);
  assert.match(next.warnings.join(), /opens ports 80 and 443 on every node/);
});

Deno.test("a proxy for labels alone keeps off a node whose plain container has its ports", () => {
  const cluster = world();
  cluster.perform("service.create", { spec: spec("a", TRAEFIK) });
  cluster.addNode("n2", { Description: { Hostname: "n2", Levels: levelsFor(FORMAT) } });
  holdWebPorts(cluster, "n2", "container traefik");
  const { ID } = cluster.store.byName("service", "fleet-proxy")!;
  const statusOn = (node: string) => {
    cluster.settle();
    return [...cluster.store.tasksOfService(ID)].find(({ NodeID }) => NodeID === node)!.Status;
  };
  assert.match(statusOn("n2").Err!, /container traefik on n2 has port 80 or 443/);
  assert.notEqual(statusOn("n1").State, "pending");
  // The running proxy still serves further labels.
  cluster.perform("service.create", {
    spec: spec("b", { "traefik.http.routers.b.rule": "Host(`b.lan`)" }),
  });
  assert.deepEqual(domainsOf(cluster, "b"), ["b.lan"]);
  cluster.perform("service.create", { spec: spec("c", { "fleet.domain": "c.lan" }) });
  assert.notEqual(statusOn("n2").State, "pending");
});

Deno.test("each router that is not served is named", () => {
  const warningsOf = (labels: Record<string, string>, cluster = world()) =>
    cluster.perform("service.create", { spec: spec("x", labels) }).warnings.join("\n");
  const tcp = { "traefik.tcp.routers.ssh.rule": "HostSNI(`*`)" };
  assert.match(warningsOf(tcp), /router ssh is not served: .*only HTTP/);
  assert.match(warningsOf({ "traefik.http.routers.b.tls": "true" }), /router b .*has no rule/);
  const odd = { ...TRAEFIK, "traefik.http.routers.b.rule": "Method(`GET`)" };
  assert.match(warningsOf(odd), /router a is not served either/);
  const taken = world();
  taken.perform("service.create", { spec: spec("nginx", {}, published(80)) });
  assert.match(warningsOf(TRAEFIK, taken), /router a of x.*service nginx has port 80 or 443/);
});

Deno.test("a warning names the open domain that leads to the pages of a restricted one", () => {
  const cases: [domains: string, open?: string][] = [
    ["nas.a.org,allow=private *.a.org", "*.a.org"],
    ["a.org,allow=private b.org", "b.org"],
    ["a.org/admin,allow=private a.org b.org", "b.org"],
    ["a.org,allow=private a.org/open,strip", "a.org/open"],
    ["a.org/admin,allow=private a.org/open,strip", "a.org/open"],
    ["a.org/admin,strip,allow=private a.org", "a.org"],
    ["a.org/admin,allow=private b.org/admin/users", "b.org/admin/users"],
    ["a.org/admin,allow=private a.org"],
    ["a.org,allow=private a.org/hook b.org/share"],
    ["a.org/admin,allow=private b.org/administration"],
    ["a.org:81,allow=private b.org:82"],
    ["a.org,allow=private www.a.org,to=a.org"],
    ["a.org,allow=private b.org,allow=203.0.113.7"],
  ];
  for (const [domains, open] of cases) {
    const cluster = world();
    const { warnings } = cluster.perform("service.create", {
      spec: spec("a", { "fleet.domain": domains }),
    });
    const named = warnings.map((one) => /everybody can open .* through (\S+):/.exec(one)?.[1]);
    assert.deepEqual(named, open ? [open] : [], domains);
  }
});
