import assert from "node:assert/strict";
import { realInterfaces } from "./real_interfaces.ts";

Deno.test("the machine's own address towards a host is the source address of its connections to the host", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.2", port: 0 });
  const { port } = listener.addr;
  assert.equal(await realInterfaces.towards(`127.0.0.2:${port}`), "127.0.0.1");
  listener.close();
  assert.equal(await realInterfaces.towards(`127.0.0.2:${port}`), undefined);
});
