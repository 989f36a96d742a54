import assert from "node:assert/strict";
import { checkServiceDomains, Domain } from "@/src/model/domains/domain.ts";
import { traefikDomains } from "@/src/model/domains/traefik_labels.ts";
import { is } from "valibot";
import { type Dice, fuzzTexts } from "../support/fuzzed_text.ts";

const LABELS = Object.entries({
  "http.routers.r#.rule": "(Host(`a#.lan`, `bü.lan`) || Host(`*.c.lan`)) && PathPrefix(`/x/`)",
  "http.routers.r#.entrypoints": "web,websecure",
  "http.routers.r#.middlewares": "all@docker",
  "http.routers.r#.service": "s",
  "http.routers.r#.tls": "true",
  "http.services.s.loadbalancer.server.port": "8000",
  "http.services.s.loadbalancer.server.scheme": "h2c",
  "http.middlewares.all.chain.middlewares": "who,cut,all,h",
  "http.middlewares.who.basicauth.users": `ann:$2y$05$${"a".repeat(53)}`,
  "http.middlewares.cut.stripprefix.prefixes": "/x/,/x/y",
  "http.middlewares.h.headers.header#": "true",
});
const OLD_RULE = ["frontend.rule", "Host:d.lan,e.lan;PathPrefix:/x"] as const;
const WORDS = [..."()`\"'/,;:.! \0ü", "||", "&&", "Host(`z`)||", ",`z`", ".5", ",h", "__proto__"];

function labels(dice: Dice): Record<string, string> {
  const chosen = [...LABELS, OLD_RULE].filter(() => dice.below(20) > 0)
    .map((pair) =>
      pair.map((text, i) => dice.below(i ? 5 : 40) ? text : dice.mutated(text, WORDS))
    );
  // One change of the cluster has at most 1.5 MiB.
  const room = 1_500_000 / (1 + chosen.filter(([name]) => name!.includes("#")).join().length);
  const routers = Math.min(room, dice.below(50) === 0 ? dice.pick([50, 150, 3_000]) : 2);
  const found: Record<string, string> = {};
  for (const [name = "", value = ""] of chosen) {
    for (let i = 0; i < (name.includes("#") ? routers : 1); i++) {
      found[`traefik.${name.replace("#", `${i}`)}`] = value.replace("#", `${i}`);
    }
  }
  return found;
}

Deno.test("any labels for Traefik quickly give valid domains or short remarks", () =>
  fuzzTexts(300, labels, async (input) => {
    const { domains, remarks } = traefikDomains(input);
    checkServiceDomains(domains);
    for (const domain of domains) assert(is(Domain, domain));
    const said = remarks.join("\n");
    assert(!/call stack|Cannot read|is not a function/.test(said), said.slice(0, 200));
    assert(said.length < 50_000, `remarks of ${said.length} characters`);
  }));
