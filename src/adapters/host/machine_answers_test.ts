import assert from "node:assert/strict";
import { machineAnswers } from "./machine_answers.ts";

Deno.test("a machine answers by a refused connection, and by no ping that does not count", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  listener.close();
  const answersAt = (ports: number[]) =>
    machineAnswers({ address: "127.0.0.1", ports, pings: false }, new AbortController().signal);
  assert.equal(await answersAt([listener.addr.port]), true);
  assert.equal(await answersAt([]), false);
});
