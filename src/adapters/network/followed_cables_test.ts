import assert from "node:assert/strict";
import type { EngineApi } from "../docker/engine.ts";
import { FollowedCables } from "./followed_cables.ts";
import { Veths } from "./veths.ts";

Deno.test("after an event, the engine is asked about that container alone", async () => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-cables-" });
  const path = Deno.env.get("PATH")!;
  const { signal } = new AbortController();
  // Container `n` has the process `n`, the device `vethn` and the address 10.0.0.n.
  const running = new Set(["1"]);
  const mac = (n: string) => `02:42:0a:00:00:0${n}`;
  const asked = new Set<string>();
  let isAway = false;
  const engine = {
    async request(_method: string, path: string) {
      if (isAway) throw new Error("the engine restarts");
      const [, kind, n = ""] = path.split("/");
      asked.add(n);
      const mesh = { MacAddress: mac(n), IPAddress: `10.0.0.${n}`, IPPrefixLen: 24 };
      const all = [...running].map((
        n,
      ) => [n, { MacAddress: mac(n), IPv4Address: `10.0.0.${n}/24` }]);
      return Response.json(
        kind === "networks" ? { Containers: Object.fromEntries(all) } : {
          State: { Running: running.has(n), Pid: n },
          NetworkSettings: { Networks: running.has(n) ? { mesh } : {} },
        },
      );
    },
  } as unknown as EngineApi;
  const cables = new FollowedCables(engine, new Veths(folder));
  const read = async () => {
    asked.clear();
    const found = await cables.read("mesh", signal);
    return `${found.map(({ device, address }) => `${device} ${address}`)}; asked ${[...asked]}`;
  };
  const tell = (Action: string, container: string, name = "mesh") =>
    cables.note({ Action, Actor: { ID: container, Attributes: { container, name } } });
  try {
    Deno.env.set("PATH", `${folder}:${path}`);
    const link = `echo "[{\\"address\\": \\"${mac("$2")}\\", \\"link_index\\": $2}]"`;
    await Deno.writeTextFile(`${folder}/nsenter`, `#!/bin/sh\n${link}\n`, { mode: 0o755 });
    for (const n of ["1", "2"]) {
      await Deno.mkdir(`${folder}/veth${n}`);
      await Deno.writeTextFile(`${folder}/veth${n}/ifindex`, n);
    }
    assert.equal(await read(), "veth1 10.0.0.1/24; asked mesh,1");
    tell("connect", "2");
    tell("connect", "3", "another network");
    tell("start", "3");
    assert.equal(await read(), "veth1 10.0.0.1/24; asked 2");
    running.add("2");
    tell("start", "2");
    assert.equal(await read(), "veth1 10.0.0.1/24,veth2 10.0.0.2/24; asked 2");
    running.delete("1");
    tell("disconnect", "1");
    assert.equal(await read(), "veth2 10.0.0.2/24; asked 1");
    tell("connect", "1");
    isAway = true;
    await assert.rejects(read());
    isAway = false;
    assert.equal(await read(), "veth2 10.0.0.2/24; asked mesh");
  } finally {
    Deno.env.set("PATH", path);
    await Deno.remove(folder, { recursive: true });
  }
});
