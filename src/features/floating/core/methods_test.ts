import assert from "node:assert/strict";
import { CONTROL_NOW, controlContext } from "@/tests/support/control_context.ts";
import { MAX_MEMBERS, type Member } from "../model/floating.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { stoppedSpec } from "@/src/model/services/stopped.ts";
import { appAddress, visitorsAdvice } from "../model/app_address.ts";
import { followedBy } from "../model/followed.ts";
import { cloudIn } from "./lan.ts";
import { checkSights, methods } from "./methods.ts";
import { problems } from "./problems.ts";
import { addFloating, floatingReach } from "./members.ts";

const name = "192.168.1.250";

function cluster(count: number) {
  const context = controlContext();
  for (let i = 1; i <= count; i++) {
    const Description = {
      Overlay: { Addr: `192.168.1.${i}`, Subnets: ["192.168.1.0/24"] },
    };
    context.tx.create("node", {
      ID: `n${i}`,
      Spec: {},
      Role: "worker",
      Status: { State: "ready" },
      Description,
    });
  }
  const add = (name: string, ...nodes: string[]) => {
    methods["floating.add"](context, { name, nodes });
    return context.tx.get("floating", name)!.Members.map(({ NodeID }) => NodeID);
  };
  return { context, add };
}

Deno.test("an address that cannot float is refused with the reason", () => {
  const { add } = cluster(2);
  for (const text of ["", "fd00::1", "127.0.0.2", `${name}/24`]) {
    assert.throws(() => add(text), /give a free IPv4 address/);
  }
  for (const text of ["192.168.1.255", "10.0.0.5"]) {
    assert.throws(() => add(text), /no node is on a LAN/);
  }
  assert.throws(() => add("192.168.1.2"), /address of node n2/);
  const inCloud = [{ node: "n1", Cloud: cloudIn("Amazon EC2\n,t3.micro\n")! }];
  assert.throws(() => checkSights(name, inCloud, false), /n1 runs at Amazon EC2/);
  checkSights(name, inCloud, true);
  assert.equal(cloudIn("Microsoft Corporation,Virtual Machine"), undefined);
  assert.throws(() => checkSights(name, [{ node: "n1", Problem: "no ARP" }], true), /n1: no ARP/);
});

Deno.test("few nodes watch an address, and a person can choose them", () => {
  const { add } = cluster(30);
  assert.deepEqual(add(name, "n9"), ["n9"]);
  assert.equal(add(name).length, MAX_MEMBERS);
  assert(add(name).includes("n9"));
});

Deno.test("the nodes' reports become problems", () => {
  const { context, add } = cluster(2);
  add(name);
  const kinds = (...reports: Omit<Member, "NodeID">[]) => {
    const members = reports.map((report, i) => ({ NodeID: `n${i + 1}`, ...report }));
    methods["floating.seen"](context, { name, members });
    return [...problems(context.tx, CONTROL_NOW + 60_000)].map((one) =>
      "Kind" in one ? one.Kind : one.Sentence
    ).join();
  };
  const holds = { Holds: true };
  assert.equal(kinds(holds, { Holds: false }), "n1 holds it, and n2 can take it over");
  assert.equal(kinds(holds, holds), "floating-split");
  assert.equal(kinds(), "floating-unheld");
  assert.equal(kinds({ Stranger: "02:00:00:00:00:09" }), "floating-taken");
  assert.equal(kinds(holds, { Problem: "no link" }), "floating-alone,floating-unable");
});

Deno.test("an address follows the ports that need their task's node, and its own first", () => {
  const { tx } = cluster(1).context;
  const publish = (ID: string, PublishMode: "host" | "ingress", source: string, at?: string) => {
    const Ports = [{ PublishedPort: 53, TargetPort: 53, PublishMode }];
    const ContainerSpec = { Labels: at ? { "fleet.ports": `${at}:53:53` } : {} };
    const Labels = { "fleet.source": source };
    const Spec = { Name: ID, Labels, TaskTemplate: { ContainerSpec }, EndpointSpec: { Ports } };
    tx.create("service", { ID, Spec, Endpoint: { Ports } });
  };
  publish("web", "ingress", "masquerade");
  publish("game", "host", "masquerade");
  publish("mail", "ingress", "node-local");
  publish("private", "host", "masquerade", "127.0.0.1");
  publish("dns", "ingress", "node-local", "192.168.1.251");
  const followed = (address: string) => followedBy(tx, address).map(({ ID }) => ID).join();
  assert.equal(followed(name), "game,mail");
  assert.equal(followed("192.168.1.251"), "dns");
});

Deno.test("a member with fleet.mesh=local must run the services that the others forward to", () => {
  const { context: { tx }, add } = cluster(2);
  const Ports = [{ PublishedPort: 80, TargetPort: 80 }];
  tx.create("service", { ID: "web", Spec: { Name: "web" }, Endpoint: { Ports } });
  add(name);
  const told = (id: string): unknown => {
    const set = new Map();
    addFloating(set, tx, id);
    const { follows, forwards } = set.get(`floating/${name}`);
    return follows ?? forwards;
  };
  assert.deepEqual(["n1", "n2"].map(told), [undefined, undefined]);
  const previous = tx.get("node", "n1")!;
  const object = { ...previous, Spec: { Labels: { "fleet.mesh": "local" } } };
  tx.update("node", object);
  assert.deepEqual(["n1", "n2"].map(told), [["web"], 1]);
  for (
    const change of [{ table: "node", object, previous }, {
      table: "service",
      object: tx.get("service", "web"),
    }]
  ) {
    assert.deepEqual(floatingReach(tx, change as never), ["n1", "n2"]);
  }
});

/** Two nodes, of which `n1` holds the address. */
function homeLab() {
  const { context, add } = cluster(2);
  const { tx } = context;
  add(name);
  const members = [{ NodeID: "n1", Holds: true }, { NodeID: "n2", Holds: false }];
  methods["floating.seen"](context, { name, members });
  const run = (ID: string, port: number, NodeID: string, more: Partial<ServiceSpec> = {}): void => {
    const Ports = [{ PublishedPort: port, TargetPort: port }];
    const Labels = { "io.fleet.rules": "compose", ...more.Labels };
    const Spec = { Name: ID, EndpointSpec: { Ports }, ...more, Labels };
    tx.create("service", { ID, Spec, Endpoint: { Ports } });
    const Status = { State: "running" } as const;
    tx.create("task", { ID, ServiceID: ID, NodeID, Spec: {}, DesiredState: "running", Status });
  };
  const follows = (): string | undefined => {
    const set = new Map();
    addFloating(set, tx, "n1");
    return set.get(`floating/${name}`).follows?.join();
  };
  return { tx, run, follows };
}

Deno.test("an address follows one plain container: that with 443, 80, or the lowest port", () => {
  const { tx, run, follows } = homeLab();
  run("balanced", 21, "n1", { Mode: { Replicated: { Replicas: 2 } } });
  run("stopped", 22, "n1", stoppedSpec({ Mode: { Replicated: { Replicas: 1 } } }));
  assert.equal(follows(), undefined);
  for (const [id, port] of Object.entries({ shop: 8080, dns: 53, http: 80, https: 443 })) {
    run(id, port, "n2");
    assert.equal(follows(), id);
  }
  const proxy = tx.get("service", "https")!;
  tx.update("service", { ...proxy, Spec: stoppedSpec(proxy.Spec)! });
  assert.equal(follows(), "https", "also while it is stopped");
  assert.deepEqual(floatingReach(tx, { table: "service", object: proxy } as never), ["n1", "n2"]);
});

Deno.test("a port that answers only on its node counts more than a plain container", () => {
  const { run, follows } = homeLab();
  run("proxy", 443, "n2");
  run("mail", 25, "n1");
  assert.equal(follows(), "mail,mail,proxy");
});

Deno.test("the doctor says when the holder hides the visitors of a proxy", () => {
  const { tx, run } = homeLab();
  const found = () =>
    [...problems(tx, CONTROL_NOW + 60_000)].map(({ Sentence }) => Sentence).join();
  run("shop", 8080, "n2");
  assert.equal(found(), "n1 holds it, and n2 can take it over");
  run("proxy", 443, "n2");
  assert.match(found(), /^n1 holds it, and does not run proxy, which therefore/);
});

Deno.test("messages name the floating address if it leads to the app", () => {
  const { tx, run } = homeLab();
  const n2 = tx.get("node", "n2")!;
  tx.update("node", { ...n2, Status: { ...n2.Status, Addr: "192.168.1.2" } });
  const addressOf = (id: string) => appAddress(tx, [tx.get("service", id)!]);
  run("proxy", 443, "n1");
  run("shop", 8080, "n2");
  assert.equal(addressOf("shop"), `http://${name}:8080`);
  assert.match(visitorsAdvice(tx, "proxy", n2, ["proxy"])!, /192.168.1.250 follows it to n2/);
  assert.equal(visitorsAdvice(tx, "shop", n2, ["shop"]), undefined);
  run("mail", 25, "n2");
  assert.equal(addressOf("mail"), "192.168.1.2:25");
  assert.equal(visitorsAdvice(tx, "proxy", tx.get("node", "n1")!, ["proxy"]), undefined);
});

Deno.test("an app's address is one that a browser opens, if it has one", () => {
  const { tx, run } = homeLab();
  const ports = { dns: 53, database: 5432, web: 8080, admin: 9000 };
  for (const [id, port] of Object.entries(ports)) run(id, port, "n1");
  const addressOf = (...ids: string[]) => appAddress(tx, ids.map((id) => tx.get("service", id)!));
  assert.equal(addressOf("dns", "admin", "database", "web"), `http://${name}:8080`);
  assert.equal(addressOf("database", "dns"), `${name}:53`);
});

Deno.test("a move sends the router to one machine only if there is no floating address", () => {
  const { tx, run } = homeLab();
  run("proxy", 443, "n1");
  run("shop", 8080, "n1");
  const Publishing = { Ports: [{ PublishedPort: 8080, TargetPort: 8080 }] };
  tx.update("task", { ...tx.get("task", "shop")!, Publishing });
  const advice = (service: string) =>
    visitorsAdvice(tx, service, tx.get("node", "n2")!, [service])!;
  assert.doesNotMatch(advice("proxy") + advice("shop"), /router/);
  assert.match(advice("shop"), /sees the clients' addresses only while n2 holds that address/);
  tx.remove("floating", name);
  assert.match(advice("shop"), /point your router to /);
});
