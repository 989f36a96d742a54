import type { MeshKind } from "@/src/core/network/balancing/balancer.ts";
import { ipvsLine, ipvsServices, parseIpvs, planIpvs } from "@/src/core/network/balancing/ipvs.ts";
import type { DesiredState } from "@/src/core/network/desired.ts";
import { nftBridgeRules } from "@/src/core/network/nftables/bridge.ts";
import { nftScript } from "@/src/core/network/nftables/patch.ts";
import { nftRuleset } from "@/src/core/network/nftables/ruleset.ts";
import type { VirtualMachine } from "./virtual_machine.ts";

/** Loads the services of IPVS and the rules of nftables, as an agent would. */
export async function enforce(machine: VirtualMachine, mesh: MeshKind, desired: DesiredState) {
  const had = parseIpvs(await machine.must("ipvsadm -Sn"));
  const lines = planIpvs(mesh === "ipvs" ? ipvsServices(desired) : [], had).map(ipvsLine);
  await machine.must(`ipvsadm -R <<'END'\n${lines.join("\n")}\nEND`);
  await machine.must(
    `nft -f - <<'END'\n${nftScript(nftRuleset(desired, mesh))}${
      nftScript(nftBridgeRules(desired))
    }\nEND`,
  );
}
