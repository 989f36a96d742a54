import assert from "node:assert/strict";
import { node, NOW, service, storeWith, task } from "@/tests/support/problem_state.ts";
import { type Answers, servedOf } from "./served.ts";

const OPEN = [{ Address: "", Port: 80 }];
const TAKEN = "nginx (pid 7) has port 80 on node h1";
const proxy = (NodeID: string, State = "running", status = {}) =>
  task(State, status, {
    ...{ ServiceID: "proxy", NodeID },
    ...(State === "rejected" && { DesiredState: "shutdown" }),
  });

function seen(answers: Partial<Answers>, ...proxies: object[]) {
  const store = storeWith({
    cluster: [{ ID: "c", Spec: {}, Web: { ServiceID: "proxy" } }],
    node: [node("1"), node("2")],
    service: [
      service("proxy"),
      service("web", {}, {
        Domains: [{ Host: "a.lan", Port: 80, Plain: true }],
        Endpoint: { Ports: [{ PublishedPort: 8080, TargetPort: 80 }] },
      }),
    ],
    task: [task("running"), ...proxies],
  });
  const all = { sockets: [OPEN], proxies: new Map(), ...answers };
  const { Ports, Domains, Shut } = servedOf(store, store.get("service", "web")!, all, NOW);
  return { port: Ports[0]!, domain: Domains[0]!, Shut };
}

Deno.test("a port is served only if the program listens where visitors arrive", () => {
  const state = (...sockets: Answers["sockets"]) => seen({ sockets }).port.State;
  assert.equal(state(OPEN), "served");
  assert.equal(state([]), "pending");
  assert.equal(state([{ Address: "[::1]", Port: 80 }]), "closed");
  assert.equal(state(undefined), "unchecked");
  assert.match(seen({ sockets: [[{ Address: "", Port: 3000 }]] }).port.Why!, /only on 3000/);
});

Deno.test("a domain is served only where a proxy answers and knows it", () => {
  const proxies = new Map([["2", ["web"]]]);
  assert.deepEqual(seen({ proxies }, proxy("2")).domain, { Name: "a.lan", State: "served" });
  assert.equal(seen({ proxies, sockets: [[]] }, proxy("2")).domain.State, "pending");
  for (const state of ["preparing", "running"]) {
    const { State, IsNew } = seen({}, proxy("2", state)).domain;
    assert.deepEqual([State, IsNew], ["pending", true]);
  }
  const refused = [proxy("1", "ready"), proxy("1", "rejected", { Err: TAKEN })];
  const Why = `the proxy does not start: ${TAKEN}`;
  assert.deepEqual(seen({}, ...refused).domain, { Name: "a.lan", State: "closed", Why });
  assert.deepEqual(
    seen({ proxies }, proxy("2"), ...refused).domain,
    { Name: "a.lan", State: "served", Why, On: ["h2"] },
  );
});

Deno.test("a domain is new until each proxy has it", () => {
  const proxies = new Map([["1", ["none"]], ["2", ["web"]]]);
  const { On, IsNew } = seen({ proxies }, proxy("1"), proxy("2")).domain;
  assert.deepEqual([On, IsNew], [["h2"], true]);
});

Deno.test("a proxy whose image no node can pull is explained once", () => {
  const refused = ["1", "2"].flatMap((node) => [
    proxy(node, "ready"),
    proxy(node, "rejected", { Err: `no answer at port 5000${node}`, Fault: { Pull: true } }),
  ]);
  const { Why } = seen({}, ...refused).domain;
  assert.equal(Why, "the proxy does not start: no answer at port 50001");
});

Deno.test("the closed port of a domain is named, also while no proxy runs", () => {
  assert.equal(seen({}).Shut, undefined);
  assert.equal(seen({ sockets: [undefined] }).Shut, undefined);
  const { Domain, Why, Failure } = seen({ sockets: [[{ Address: "", Port: 3000 }]] }).Shut!;
  assert.deepEqual([Domain, Failure], ["a.lan", undefined]);
  assert.match(Why, /only on 3000/);
});
