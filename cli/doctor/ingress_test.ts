import assert from "node:assert/strict";
import { matrix, reasons, type Report } from "./ingress.ts";
import { plainText } from "../render/table.ts";

Deno.test("doctor ingress: only tested ports are ok or FAILED, and idle ports have a reason", () => {
  const result = (Service: string, State: Report["Results"][number]["State"], Reason = "") => ({
    NodeID: "n1",
    Service,
    Protocol: "tcp",
    PublishedPort: 80,
    State,
    OK: State !== "failed",
    Reason,
  });
  const report: Report = {
    Skipped: 3,
    Nodes: ["h1", "h2"].map((Name, i) => ({
      ID: `n${i + 1}`,
      Name,
      Addr: "10.0.0.1",
      Mesh: "ipvs",
      Problems: [],
    })),
    Results: [
      result("a", "open"),
      result("b", "failed", "refused"),
      result("c", "idle", "no task of c should run"),
      { ...result("d", "untried", "udp: nothing to add"), Routine: true },
    ],
  };
  const [, first, second] = plainText(matrix(report)).split("\n");
  assert.match(first!, /ok +FAILED +- +not tried$/);
  // The report has no results for h2. In a real report, this happens when the check reaches its
  // limit on the number of ports to test.
  assert.match(second!, /^h2 .*ipvs +not tried +not tried +not tried +not tried$/);
  assert.deepEqual(reasons(report), [
    "h1 80/tcp (b): refused",
    "h1 80/tcp (c): no task of c should run",
  ]);
});
