import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { addressChecks } from "./addresses.ts";
import { nodeChecks } from "./nodes.ts";

Deno.test("the node with the other address family is named", () => {
  const cluster = new TestCluster();
  const add = (Hostname: string, Addr: string) =>
    cluster.addNode(Hostname, { Description: { Hostname, Overlay: { Addr } } });
  add("a", "fd00::1");
  add("b", "fd00::2");
  assert.deepEqual([...addressChecks(cluster.store)], []);
  add("c", "10.0.0.3");
  assert.deepEqual([...addressChecks(cluster.store)].map(({ Subject }) => Subject), ["c"]);
});

Deno.test("a manager that finds an absent node's certificate expired names its own clock", () => {
  const cluster = new TestCluster();
  cluster.addNode("a", { Status: { State: "down" }, CertificateExpiry: "2030-01-01T00:00:00Z" });
  const known = { selfId: "", managers: [], absenceOf: () => undefined };
  const on = (day: string) =>
    JSON.stringify([...nodeChecks(cluster.store, known, Date.parse(day))]);
  assert.doesNotMatch(on("2029-12-01"), /clock/);
  assert.match(on("2030-01-10"), /by this manager's clock.*check the managers' clocks/);
});
