import { deepStrictEqual } from "node:assert/strict";
import { portsWithoutHairpin } from "./bridge_port_host.ts";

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
