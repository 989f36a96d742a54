import assert from "node:assert/strict";
import type { EngineApi } from "../docker/engine.ts";
import { EngineError } from "../docker/engine_error.ts";
import { cablesOf } from "./cables.ts";
import { Veths } from "./veths.ts";

Deno.test("a container's veth pair is looked up until the container has the MAC address that other nodes expect", async () => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-cables-" });
  const path = Deno.env.get("PATH")!;
  const { signal } = new AbortController();
  const [reported, expected] = ["6a:11:22:33:44:55", "02:42:0a:00:01:05"];
  let failure: Error | undefined;
  const engine = {
    request: (_method: string, path: string) =>
      failure && path.startsWith("/containers/")
        ? Promise.reject(failure)
        : Promise.resolve(Response.json(
          path.startsWith("/networks/")
            ? { Containers: { c1: { MacAddress: reported, IPv4Address: "10.0.1.5/24" } } }
            : { State: { Running: true, Pid: 7 } },
        )),
  } as unknown as EngineApi;
  /** Makes the program `name` print this JSON. */
  const say = (name: string, value: unknown) =>
    Deno.writeTextFile(`${folder}/${name}`, `#!/bin/sh\necho '${JSON.stringify(value)}'\n`, {
      mode: 0o755,
    });
  const inside = (address: string) =>
    say("nsenter", [{ address, link_index: 9, addr_info: [{ local: "10.0.1.5" }] }]);
  try {
    Deno.env.set("PATH", `${folder}:${path}`);
    await Deno.mkdir(`${folder}/veth9`);
    await Deno.writeTextFile(`${folder}/veth9/ifindex`, "9\n");
    await inside(reported);
    const first = await cablesOf(engine, "n1", signal, undefined, new Veths(folder));
    assert.equal(first.get("c1")?.mac, reported);
    await inside(expected);
    const second = await cablesOf(engine, "n1", signal, first, new Veths(folder));
    assert.equal(second.get("c1")?.mac, expected);
    // The veth pair is cached now, so the lookup no longer needs the container's device list.
    await say("nsenter", []);
    assert.deepEqual(await cablesOf(engine, "n1", signal, second, new Veths(folder)), second);
    // Only the engine's answer proves that a container is gone.
    failure = new EngineError(404, "no such container");
    assert.equal((await cablesOf(engine, "n1", signal)).size, 0);
    failure = new Error("the engine restarts");
    await assert.rejects(cablesOf(engine, "n1", signal), failure);
  } finally {
    Deno.env.set("PATH", path);
    await Deno.remove(folder, { recursive: true });
  }
});
