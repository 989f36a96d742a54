import assert from "node:assert/strict";
import { ConnectError } from "@/src/client/client.ts";
import { findingsText } from "./findings.ts";
import { unreached } from "./unreached.ts";

Deno.test("doctor advises starting the service only if the local agent is absent", () => {
  const advice = (host: string, reason: string) =>
    findingsText([unreached(host, new ConnectError("no answer", { cause: new Error(reason) }))]);
  assert.match(advice("unix:///a", "Connection refused"), /systemctl start/);
  assert.match(advice("unix:///a", "Permission denied (os error 13)"), /sudo fleet doctor/);
  assert.doesNotMatch(advice("unix:///a", "Permission denied (os error 13)"), /systemctl/);
  assert.doesNotMatch(advice("tcp://h1:2376", "invalid peer certificate"), /systemctl/);
});
