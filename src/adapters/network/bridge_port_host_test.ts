import { deepStrictEqual } from "node:assert/strict";
import type { EngineApi } from "../docker/engine.ts";
import { BridgePortHost, portsWithoutHairpin } from "./bridge_port_host.ts";

Deno.test("only containers on fleet's bridges get hairpin mode", () => {
  const listing = JSON.stringify([
    { ifname: "flx-4096", master: "fl-4096", hairpin: false },
    { ifname: "veth1", master: "fl-4096", hairpin: false },
    { ifname: "veth2", master: "fl-4096", hairpin: true },
    { ifname: "veth3", master: "docker0", hairpin: false },
    { ifname: "eth0" },
  ]);
  deepStrictEqual(portsWithoutHairpin(listing), ["veth1"]);
  deepStrictEqual(portsWithoutHairpin(""), []);
});

Deno.test("a container that leaves its bridge starts a check, which frees its address", async () => {
  const abort = new AbortController();
  const engine: EngineApi = {
    socket: "engine",
    version: async () => "1.51",
    async request(_, path) {
      const filters = JSON.parse(new URL(path, "http://engine").searchParams.get("filters")!);
      const event = JSON.stringify({ Type: "network", Action: "disconnect" });
      abort.abort();
      return new Response(filters.event.includes("disconnect") ? `${event}\n` : "");
    },
  };
  let checks = 0;
  await new BridgePortHost(engine).watch(() => checks++, abort.signal);
  // The stream's opening and its end count too.
  deepStrictEqual(checks, 3);
});
