/** What the proxies get after each change of labels. */
import assert from "node:assert/strict";
import { domainName } from "@/src/model/domains/domain.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { migrate } from "@/tests/support/migration.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { openTo } from "../model/open_to.ts";
import { listDomains, unusedDomains } from "../model/listed_domain.ts";
import { accessMarks, outdatedServices } from "./access_marks.ts";
import { SiteFilter } from "./site_filter.ts";
import { wantedWeb, webReach } from "./web_assignments.ts";

const ANN = "ann:$6$salt$0123456789abcdef";
const BOB = "bob:$6$salt$fedcba9876543210";

function world(): TestCluster {
  const cluster = new TestCluster();
  cluster.addNode("m", { Role: "manager", Description: { Levels: levelsFor(FORMAT) } });
  const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
  cluster.write((tx) => tx.create("cluster", { ID: "c", Spec: {}, RootCA }));
  return cluster;
}

function specOf(Name: string, domains: string, logins?: string): ServiceSpec {
  const Labels = {
    "com.docker.stack.namespace": Name.split("_")[0]!,
    "fleet.domain": domains.split(" ").map((entry) => `${entry},http-only`).join(" "),
    ...(logins !== undefined && { "fleet.domain.logins": logins }),
  };
  return { Name, Labels, TaskTemplate: { ContainerSpec: { Image: "app:1" } } };
}

const idOf = ({ store }: TestCluster, name: string): string => store.byName("service", name)!.ID;

function deploy(cluster: TestCluster, name: string, domains: string, logins?: string): void {
  const spec = specOf(name, domains, logins);
  if (cluster.store.byName("service", name)) cluster.updateService(idOf(cluster, name), () => spec);
  else cluster.perform("service.create", { spec });
}

function remove(cluster: TestCluster, ...names: string[]): void {
  for (const name of names) cluster.perform("service.remove", { id: idOf(cluster, name) });
}

/** For each site of the proxy: its allowed addresses, and the names of its logins. */
function sites(cluster: TestCluster, nodeId = "m"): Record<string, string> {
  cluster.settle();
  return Object.fromEntries(
    wantedWeb(cluster.store, nodeId)!.sites.map((site) => {
      const users = site.Logins?.map((login) => login.split(":")[0]) ?? [];
      return [domainName(site), [...site.Allow ?? [], ...users].join(" ")];
    }),
  );
}

Deno.test("labels that leave protection out open nothing, whatever names they have", () => {
  const cases: [before: string, after: string, expected: Record<string, string>][] = [
    ["a.org,allow=private", "a.org", { "a.org": "private" }],
    ["a.org,allow=private", "b.org", { "b.org": "private" }],
    ["a.org,allow=private", "a.org/x", { "a.org/x": "private" }],
    ["a.org/x,allow=private", "a.org", { "a.org": "private", "a.org/x": "private" }],
    ["a.org,allow=private", "a.org b.org", { "a.org": "private", "b.org": "private" }],
    ["a.org,allow=private o.org", "b.org o.org", { "b.org": "private", "o.org": "" }],
    ["a.org a.org/x,allow=private", "a.org", { "a.org": "", "a.org/x": "private" }],
    ["a.org a.org/x,allow=private", "b.org", { "b.org": "", "b.org/x": "private" }],
    ["a.org,allow=private a.org/hook", "a.org a.org/hook", {
      "a.org": "private",
      "a.org/hook": "",
    }],
    ["*.a.org x.a.org,allow=private", "*.a.org", { "*.a.org": "", "x.a.org": "private" }],
    // These labels know of the protection, so their other names are meant to be open.
    ["a.org,allow=private", "a.org,allow=private o.org", { "a.org": "private", "o.org": "" }],
    ["a.org,allow=private", "b.org,allow=private o.org", { "b.org": "private", "o.org": "" }],
    ["a.org,allow=private", "a.org,allow=everybody", { "a.org": "" }],
  ];
  for (const [before, after, expected] of cases) {
    const cluster = world();
    deploy(cluster, "a_web", before);
    // The second deployment and the renamed app read what the one before has stored.
    for (const name of ["a_web", "a_web", "b_app"]) {
      if (name === "b_app") remove(cluster, "a_web");
      deploy(cluster, name, after);
      assert.deepEqual(sites(cluster), expected, `${before} -> ${after} as ${name}`);
    }
  }
});

Deno.test("services of one host keep their own protection, in any order of their return", () => {
  const hosts: Record<string, string> = { web: "a.org", api: "a.org/api", admin: "a.org/admin" };
  const expected = { "a.org": "ann", "a.org/api": "", "a.org/admin": "bob" };
  for (const stack of ["a", "renamed"]) {
    for (const order of ["web api admin", "api admin web", "admin web api"]) {
      const cluster = world();
      deploy(cluster, "a_web", hosts.web!, ANN);
      deploy(cluster, "a_api", hosts.api!, "");
      deploy(cluster, "a_admin", hosts.admin!, BOB);
      remove(cluster, "a_web", "a_api", "a_admin");
      for (const key of order.split(" ")) deploy(cluster, `${stack}_${key}`, hosts[key]!);
      assert.deepEqual(sites(cluster), expected, `${stack}: ${order}`);
    }
  }
});

Deno.test("a path that gets a service of its own keeps the protection of its domain", () => {
  const cluster = world();
  deploy(cluster, "a_old", "a.org/old");
  deploy(cluster, "a_web", "a.org,allow=private a.org/hook,allow=everybody", ANN);
  // The second deployment reads what the first has stored.
  for (const _ of [1, 2]) {
    deploy(cluster, "a_old", "a.org/old");
    deploy(cluster, "a_api", "a.org/api");
    deploy(cluster, "a_hook", "a.org/hook/git");
    deploy(cluster, "a_shop", "a.org/shop,allow=everybody", "");
    assert.deepEqual(sites(cluster), {
      "a.org": "private ann",
      "a.org/api": "private ann",
      "a.org/hook": "ann",
      "a.org/hook/git": "ann",
      "a.org/old": "",
      "a.org/shop": "",
    });
  }
});

Deno.test("a rollback does not open a local name that its owner has closed again", () => {
  const cluster = world();
  const isOpen = (): boolean => sites(cluster)["a.lan"] === "";
  deploy(cluster, "a_web", "a.lan,allow=everybody");
  deploy(cluster, "a_web", "a.lan,allow=everybody b.org");
  cluster.rollBack(idOf(cluster, "a_web"));
  assert.ok(isOpen());
  deploy(cluster, "a_web", "a.lan");
  cluster.rollBack(idOf(cluster, "a_web"));
  assert.ok(!isOpen());
});

Deno.test("a rollback opens an app at no node that its owner has closed again", () => {
  const cases = [["r", "", ""], ["r,s", "s", "s"], ["all", "s", "s"], ["r", "all", "r"]];
  for (const [old, today, expected] of cases) {
    const cluster = world();
    const specWith = (open = ""): ServiceSpec => ({
      Name: "web",
      Labels: open ? { "fleet.open": open } : {},
      TaskTemplate: { ContainerSpec: { Image: "app:1" } },
    });
    const { id } = cluster.perform("service.create", { spec: specWith(old) });
    cluster.updateService(id, () => specWith(today));
    cluster.rollBack(id);
    assert.deepEqual(cluster.service(id).Spec.Labels, specWith(expected).Labels);
  }
});

Deno.test("a proxy confirms a kept path, although it groups the sites by their hosts", () => {
  const cluster = world();
  deploy(cluster, "a_web", "a.org b.org a.org/admin,allow=private");
  deploy(cluster, "a_web", "a.org b.org");
  cluster.settle();
  const web = wantedWeb(cluster.store, "m")!;
  const marks = accessMarks({ ...web, sites: new SiteFilter().served(web.sites) });
  assert.deepEqual(outdatedServices(cluster.store, "m", ["a_web"], marks), []);
});

Deno.test("an old name comes back with the service's present login", () => {
  const cluster = world();
  deploy(cluster, "a_web", "open.org");
  deploy(cluster, "a_web", "a.org", ANN);
  deploy(cluster, "a_web", "b.org", BOB);
  for (const host of ["a.org", "open.org"]) {
    deploy(cluster, "a_web", host);
    assert.deepEqual(sites(cluster), { [host]: "bob" });
  }
});

Deno.test("a service's rollback neither ends nor replaces protection", () => {
  for (const [domains, logins] of [["a.org,allow=everybody", ""], ["a.org,allow=private", ANN]]) {
    const cluster = world();
    deploy(cluster, "a_web", domains!, logins);
    deploy(cluster, "a_web", "a.org,allow=10.0.0.5", BOB);
    cluster.rollBack(idOf(cluster, "a_web"));
    assert.deepEqual(sites(cluster), { "a.org": "10.0.0.5 bob" });
    // A change of scale sends the stored spec again.
    cluster.updateService(idOf(cluster, "a_web"), (spec) => spec);
    assert.deepEqual(sites(cluster), { "a.org": "10.0.0.5 bob" });
  }
});

Deno.test("a kept path inside a stripped domain reaches the app as the domain's other paths do", () => {
  const cluster = world();
  deploy(cluster, "a_web", "a.org/x,strip a.org/x/admin,allow=private");
  deploy(cluster, "a_web", "a.org/x,strip");
  cluster.settle();
  const [, admin] = wantedWeb(cluster.store, "m")!.sites;
  assert.deepEqual([admin!.Strip, admin!.strippedPath], [undefined, "/x"]);
});

Deno.test("unprotect ends what no label names, for one name", () => {
  const cluster = world();
  const unprotect = (name: string) => cluster.perform("domain.unprotect", { name });
  deploy(cluster, "a_web", "a.org a.org/x,allow=private a.org/y,allow=private b.org", ANN);
  assert.throws(() => unprotect("a.org"), /from the labels of a_web: .*--domain-login '' a_web/);
  deploy(cluster, "a_web", "a.org a.org/x,allow=private b.org");
  unprotect("a.org");
  unprotect("a.org/y");
  const expected = { "a.org": "", "a.org/x": "private", "b.org": "ann" };
  assert.deepEqual(sites(cluster), expected);
  deploy(cluster, "a_web", "a.org a.org/x,allow=private b.org");
  assert.deepEqual(sites(cluster), expected);
  assert.throws(() => unprotect("a.org/x"), /allow=everybody/);
  assert.throws(() => unprotect("a.org"), /is no domain with a login/);
  remove(cluster, "a_web");
  unprotect("b.org");
  assert.deepEqual(unusedDomains(cluster.store, undefined).map(({ Name }) => Name), ["a.org/x"]);
});

Deno.test("the dashboard keeps its allowed addresses under a new name, and over ui disable", () => {
  const cluster = world();
  const allowed = () => listDomains(cluster.store, 0).map(({ Allow }) => Allow);
  cluster.perform("dashboard.enable", { domain: "a.org,allow=private" });
  cluster.perform("dashboard.disable", {});
  for (const domain of ["a.org", "b.org"]) {
    cluster.perform("dashboard.enable", { domain });
    assert.deepEqual(allowed(), [["private"]]);
  }
  const asDeployer = () => cluster.perform("domain.unprotect", { name: "b.org", deployer: {} });
  assert.throws(asDeployer, /no domain with a login or allow= in your stacks/);
  cluster.perform("domain.unprotect", { name: "b.org" });
  assert.deepEqual(allowed(), [undefined]);
});

Deno.test("a rented server offers a public name of an app at home only if the owner has opened it", () => {
  const cluster = world();
  cluster.write((tx) => {
    const Founder = { NodeID: "m", IsPublic: false };
    tx.update("cluster", { ...tx.get("cluster", "c")!, Founder });
  });
  const Overlay = { InternetAddrs: ["203.0.113.5"] };
  cluster.addNode("r", { Description: { Hostname: "r", Levels: levelsFor(FORMAT), Overlay } });
  deploy(cluster, "a_web", "home.org open.org,allow=everybody signed.org");
  const certificate = { signer: "public", chain: "C", key: "K", until: "" } as const;
  cluster.perform("certificate.put", { name: "signed.org", ...certificate });
  const closedAt = (nodeId: string): string[] =>
    Object.entries(sites(cluster, nodeId)).filter(([, allowed]) => allowed).map(([name]) => name);
  assert.deepEqual([closedAt("m"), closedAt("r")], [[], ["home.org"]]);
  assert.deepEqual(openTo(listDomains(cluster.store, 0)[0]!), [
    "everybody",
    "at r only local networks",
  ]);

  // With a DNS hook, an authority signs names that the internet does not reach.
  cluster.perform("web.update", { settings: { DnsHook: "/bin/hook" } });
  assert.deepEqual(closedAt("r"), ["home.org", "signed.org"]);
  cluster.updateService(
    idOf(cluster, "a_web"),
    (spec) => ({ ...spec, Labels: { ...spec.Labels, "fleet.open": "r" } }),
  );
  assert.deepEqual(closedAt("r"), []);
});

/** The app runs on `m`, whose firewall blocks these clients at port 80. `spare` has no rules. */
function behindFirewall(...Clients: string[]): TestCluster {
  const cluster = world();
  deploy(cluster, "a_web", "a.org");
  cluster.settle();
  cluster.addNode("spare", { Description: { Levels: levelsFor(FORMAT) } });
  cluster.settle();
  const reached: string[] = [];
  cluster.store.onApply((all) =>
    reached.push(...all.flatMap((one) => webReach(cluster.store, one)))
  );
  const Overlay = { Blocked: [{ Ports: ["tcp/80"], Clients }] };
  cluster.updateNode("m", (node) => ({ ...node, Description: { ...node.Description, Overlay } }));
  assert.ok(reached.splice(0).includes("spare"));
  const task = cluster.tasks(idOf(cluster, "a_web"))[0]!;
  const Status = { ...task.Status, State: "running" } as const;
  cluster.write((tx) => tx.update("task", { ...task, NodeID: "m", Status }));
  assert.ok(reached.includes("spare"));
  return cluster;
}

const blockedAt = ({ store }: TestCluster, nodeId: string): readonly string[] | undefined =>
  wantedWeb(store, nodeId)!.sites[0]!.blocked;

Deno.test("the firewall of an app's machine holds for its domains at other nodes", () => {
  const cluster = behindFirewall(
    "10.0.0.0-10.0.0.255",
    "198.51.100.7",
    "203.0.113.0-203.0.113.191",
    "2001:db8::-2001:db8::ff",
  );
  const subnets = ["2001:db8::/120", "203.0.113.0/25", "203.0.113.128/26"];
  assert.deepEqual([blockedAt(cluster, "m"), blockedAt(cluster, "spare")], [undefined, subnets]);
  cluster.updateService(
    idOf(cluster, "a_web"),
    (spec) => ({ ...spec, Labels: { ...spec.Labels, "fleet.open": "spare" } }),
  );
  assert.equal(blockedAt(cluster, "spare"), undefined);
});

Deno.test("a closed machine does not close a name that the internet reaches through another", () => {
  const certificate = { name: "a.org", signer: "public", chain: "C", key: "K", until: "" } as const;
  for (const [clients, staysBlocked] of [["0.0.0.0/0", false], ["0.0.0.0/1", true]] as const) {
    const cluster = behindFirewall(clients);
    assert.ok(blockedAt(cluster, "spare"));
    cluster.perform("certificate.put", certificate);
    assert.equal(blockedAt(cluster, "spare") !== undefined, staysBlocked);
  }
});

Deno.test("the upgrade records the protection of present and of removed services", () => {
  const cluster = world();
  deploy(cluster, "a_web", "a.org,allow=private", ANN);
  cluster.perform("dashboard.enable", { domain: "ui.org,allow=private" });
  cluster.write((tx) => {
    for (const { ID } of [...tx.all("protection")]) tx.remove("protection", ID);
    tx.update("cluster", { ...tx.get("cluster", "c")!, Levels: levelsFor(7) });
    const { Labels = {} } = specOf("old_web", "a.org old.org", BOB);
    const rest = { ContainerLabels: {}, IsWithdrawn: false, Proxies: {} };
    tx.create("carryover", { ID: "old_web", Stack: "old", Labels, ...rest });
  });
  migrate(cluster);
  deploy(cluster, "a_web", "a.org");
  deploy(cluster, "new_web", "old.org");
  cluster.perform("dashboard.disable", {});
  assert.deepEqual(sites(cluster), { "a.org": "private ann", "old.org": "bob" });
  assert.deepEqual(unusedDomains(cluster.store, undefined).map(({ Name }) => Name), ["ui.org"]);
});
