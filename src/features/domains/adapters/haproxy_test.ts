import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { Haproxy } from "./haproxy.ts";

/** Fakes the socket of an HAProxy process that runs an older configuration. */
async function serve(listener: Deno.UnixListener): Promise<void> {
  for await (const connection of listener) {
    const buffer = new Uint8Array(1_000);
    const length = await connection.read(buffer);
    const asked = new TextDecoder().decode(buffer.subarray(0, length ?? 0));
    const answer = asked === "show info\n" ? "Description: old\n" : "1\n# be_name srv_name\n";
    await connection.write(new TextEncoder().encode(answer));
    connection.close();
  }
}

Deno.test("a configuration is checked again if the check itself failed, and not if HAProxy refused it", async () => {
  const folder = await Deno.makeTempDir();
  const listener = Deno.listen({ transport: "unix", path: `${folder}/ctl` });
  const served = serve(listener);
  let [checks, output, ExitCode] = [0, "", 137];
  const engine: EngineApi = {
    socket: "/engine.sock",
    version: () => Promise.resolve("1.44"),
    request: (_method, path) => {
      if (path.endsWith("/start")) checks++;
      return Promise.resolve(
        path.endsWith("/start") ? new Response(output) : Response.json({ Id: "e", ExitCode }),
      );
    },
  };
  const proxy = new Haproxy({ engine, folderOf: () => folder, hasIPv6: () => false });
  const { signal } = new AbortController();
  const apply = () =>
    proxy.apply(
      { taskId: "t", containerId: "c" },
      { web: { proxy: "p", sites: [] }, certificates: new Map(), servers: new Map() },
      signal,
    );
  try {
    await assert.rejects(apply(), /could not be checked: code 137/);
    [output, ExitCode] = ["[ALERT]  (8) : config : unknown keyword 'x'", 1];
    await assert.rejects(apply(), /refuses the new one: unknown keyword 'x'/);
    await assert.rejects(apply(), /refuses the new one: unknown keyword 'x'/);
    assert.equal(checks, 2);
    await assert.rejects(proxy.inUse({ taskId: "t", containerId: "c" }), /not known/);
  } finally {
    listener.close();
    await served.catch(() => {});
    await Deno.remove(folder, { recursive: true });
  }
});
