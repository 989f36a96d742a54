import { obj, str } from "@/src/model/json.ts";
import { callTable } from "@/src/model/calls/node_call.ts";
import { Sight } from "./floating.ts";

const sight = { jsonBytes: 1_024, args: obj({ address: str }), answer: Sight };

export const FLOATING_CALLS = callTable({
  "floating": { ...sight, timeoutMs: 2_000 },
  "floating-check": { ...sight, timeoutMs: 10_000 },
});
