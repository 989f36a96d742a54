import assert from "node:assert/strict";
import { programsOf } from "../../base/programs.ts";
import { requireRoot, requireTools } from "./requirements.ts";
import { needing } from "@/tests/support/needs.ts";

Deno.test("a lab without root is refused with this reason", () => {
  requireRoot(0);
  assert.throws(() => requireRoot(1000), {
    kind: "forbidden",
    message: /belongs to root.*sudo -s/,
  });
});

needing("root").test("a lab names all missing programs with their packages", () => {
  requireTools([]);
  const lacking = programsOf("agent", "lab").filter(({ name }) => /^(nft|docker)$/.test(name));
  assert.throws(() => requireTools(lacking), {
    kind: "unavailable",
    message:
      /^a lab needs nft \(package nftables\), docker \(package docker.*\); install it first$/,
  });
});
