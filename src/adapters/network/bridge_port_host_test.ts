import { deepStrictEqual } from "node:assert/strict";
import type { EngineApi } from "../docker/engine.ts";
import { BridgePortHost, portsWithoutHairpin } from "./bridge_port_host.ts";
import { Veths } from "./veths.ts";

Deno.test("only containers on fleet's bridges get hairpin mode, and a port that has it is read again only at an audit", () => {
  const root = Deno.makeTempDirSync();
  try {
    const ports = {
      "flx-4096": "fl-4096 0",
      veth1: "fl-4096 0",
      veth2: "fl-4096 1",
      veth3: "docker0 0",
    };
    for (const [device, state] of Object.entries(ports)) {
      const [bridge, hairpin] = state.split(" ");
      Deno.mkdirSync(`${root}/${device}/brport`, { recursive: true });
      Deno.symlinkSync(`../${bridge}`, `${root}/${device}/master`);
      Deno.writeTextFileSync(`${root}/${device}/brport/hairpin_mode`, `${hairpin}\n`);
    }
    Deno.mkdirSync(`${root}/veth4`);
    const veths = new Veths(root);
    deepStrictEqual(portsWithoutHairpin(veths), ["veth1"]);
    Deno.symlinkSync("../fl-4096", `${root}/veth4/master`);
    Deno.mkdirSync(`${root}/veth4/brport`);
    for (const [device, mode] of [["veth1", "1"], ["veth2", "0"], ["veth4", "0"]] as const) {
      Deno.writeTextFileSync(`${root}/${device}/brport/hairpin_mode`, mode);
    }
    deepStrictEqual(portsWithoutHairpin(veths), ["veth4"]);
    veths.forget();
    deepStrictEqual(portsWithoutHairpin(veths), ["veth2", "veth4"]);
  } finally {
    Deno.removeSync(root, { recursive: true });
  }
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
