/** The question of `join` and `machine add` about ports at public addresses. */
import { PUBLIC_PORTS, type PublicPorts } from "@/src/model/ports/node_mesh.ts";
import { offer } from "../confirm.ts";
import { choice } from "../spec/values.ts";
import type { VerbContext } from "../verb.ts";

export const PUBLIC_PORTS_FLAG = [
  "--public-ports <word>",
  "close or keep the ports that public nodes offer for tasks elsewhere (a terminal asks)",
  choice(...PUBLIC_PORTS),
] as const;

/** Returns undefined if there is nothing to ask. @throws FleetError canceled */
export async function askPublicPorts(
  { env, warn }: VerbContext,
  offers: readonly string[],
): Promise<PublicPorts | undefined> {
  if (offers.length === 0) return undefined;
  for (const sentence of offers) warn(`Warning: ${sentence}`);
  const question = "Close these ports? Domains and the ports of a node's own tasks stay open.";
  return await offer(env, question) ? "close" : "keep";
}
