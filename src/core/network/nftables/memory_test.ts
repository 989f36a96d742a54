import { match, strictEqual } from "node:assert/strict";
import { desiredState } from "../desired.ts";
import { nftMemoryRules } from "./memory.ts";
import { nftScript } from "./patch.ts";

const network = (vni: number) => ({
  name: `net${vni}`,
  vni,
  port: 4789,
  subnet: "10.0.0.0/24",
  gateway: "10.0.0.2",
  internal: false,
  peers: [],
});
const script = (...vnis: number[]) =>
  nftScript(nftMemoryRules(desiredState(
    {
      networks: new Map(vnis.map((vni) => [`n${vni}`, network(vni)])),
      endpoints: new Map(),
      services: new Map(),
    },
    { nodeId: "n1", dataPathAddr: "192.168.1.1", dataPathMtu: 1500, apiPort: 2377 },
  )));

Deno.test("conntrack drops finished connections to tasks early, on all of the node's networks", () => {
  match(
    script(4096, 4097),
    /\{ "fl-4096", "fl-4097" \}[^]*oifname @bridges .* ct timeout set "brief"/,
  );
  // Running the script twice does not duplicate the rule.
  match(script(4096), /flush table inet fleet\n[^]*ct timeout set/);
});

Deno.test("a node without networks has no rules for conntrack timeouts", () => {
  strictEqual(script(), "table inet fleet\ndelete table inet fleet\n");
});
