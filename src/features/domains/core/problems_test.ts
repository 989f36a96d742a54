import assert from "node:assert/strict";
import { ago, checked, service, task } from "@/tests/support/problem_state.ts";

Deno.test("the command for a wildcard domain can be pasted into a shell", () => {
  const certificate = [{ ID: "c", Spec: { Name: "*.example.com" }, Problem: "no certificate" }];
  const web = service("web", {}, { Domains: [{ Host: "*.example.com", Port: 80 }] });
  const { problems } = checked({ certificate, service: [web] });
  assert.equal(
    problems.find(({ Kind }) => Kind === "domain-certificate")?.WayOut,
    "after fixing it: fleet domain retry '*.example.com'",
  );
  assert.deepEqual(checked({ certificate }).ways, [], "a removed domain has no problem");
});

Deno.test("a domain that waits for a task or a certificate is a notice, like the closed port of a start", () => {
  let web: object = { SeenPorts: { Closed: [80] } };
  const found = (Plain: boolean, ...tasks: object[]) => {
    const Domains = [{ Host: "a.example.com", Port: 80, Plain }];
    const { problems } = checked({
      cluster: [{ ID: "c", Spec: {}, Web: { ServiceID: "proxy" } }],
      service: [service("proxy"), service("web", {}, { Domains, ...web })],
      task: [task("running", {}, { ServiceID: "proxy" }), ...tasks],
    });
    return problems.filter(({ Subject }) => Subject === "domain a.example.com")
      .map(({ Severity, Kind }) => `${Severity} ${Kind}`);
  };
  assert.deepEqual(found(true), ["notice domain-unserved"]);
  assert.deepEqual(found(false), ["notice domain-unserved"]);
  const old = (Message = "started") => task("running", { Timestamp: ago(601), Message });
  assert.deepEqual(found(true, task("running")), ["notice domain-port"]);
  assert.deepEqual(found(true, old("health: starting")), ["notice domain-port"]);
  assert.deepEqual(found(true, old()), ["warning domain-port"]);
  web = { ...web, Hold: "closed" };
  assert.deepEqual(found(true, old()), ["notice domain-port"]);
  web = { SeenPorts: { Closed: [80], Listening: ["127.0.0.1:80"] } };
  assert.deepEqual(found(true, task("running")), ["warning domain-port"]);
});
