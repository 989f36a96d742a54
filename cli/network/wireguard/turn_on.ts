import { FleetError, withCause } from "@/src/base/errors.ts";
import type { VerbContext } from "../../verb.ts";
import { type End, tunnelEnds, tunnelSettings } from "./ends.ts";
import { AGAIN, poll } from "../../poll.ts";

/** Long enough to try each address of a node. Large clusters probe more slowly. */
const TRIAL_MS = 45_000;
const TRIAL_MS_PER_NODE = 1_000;
const POLL_MS = 500;

/**
 * Lets the nodes try the tunnel, and moves the traffic there once every pair has a path.
 * @throws FleetError unavailable after a failed trial, which leaves the cluster as it was
 */
export async function turnWireguardOn(
  { client, env, print }: VerbContext,
  body: {
    readonly Port?: number | undefined;
    readonly Subnet?: string | undefined;
    readonly Mtu?: number | undefined;
  } = {},
): Promise<void> {
  // A trial that fleet has begun by itself must outlast this one.
  const isOwnTrial = !await tunnelSettings(client);
  await client.request("POST", "/fleet/wireguard", { body });
  const { Carries, Port, Mtu = 0 } = await tunnelSettings(client) ?? {};
  if (Carries && body.Mtu === undefined) return print("WireGuard is on already.");
  if (Carries) {
    return print(Mtu ? `WireGuard's MTU is at most ${Mtu}.` : "The nodes choose WireGuard's MTU.");
  }
  await poll(env, { everyMs: POLL_MS }, async (polls) => {
    const ends = await tunnelEnds(client);
    const broken = ends.find(({ Problem }) => Problem);
    const why = broken ? `${broken.name}: ${broken.Problem}` : obstacle(ends);
    if (!why) return;
    if (broken || polls * POLL_MS >= TRIAL_MS + ends.length * TRIAL_MS_PER_NODE) {
      if (isOwnTrial) await client.request("DELETE", "/fleet/wireguard");
      throw new FleetError(
        "unavailable",
        `${withCause("WireGuard stays off", why)}; then run fleet network wireguard on`,
      );
    }
    return AGAIN;
  });
  await client.request("POST", "/fleet/wireguard", { body: { ...body, Carries: true } });
  print(`WireGuard is on. Keep UDP port ${Port} open on at least one node that all others reach.`);
}

function obstacle(ends: readonly End[]): string | undefined {
  const late = ends.find(({ Driver }) => !Driver);
  if (late) {
    return `${late.name} has no tunnel (${late.silence ?? "no reason given"}): see fleet doctor`;
  }
  for (const { id, name, Routes = [], Port } of ends) {
    const reached = new Set(
      Routes.filter(({ Path }) => Path !== "none").map(({ NodeID }) => NodeID),
    );
    const other = ends.find((end) => end.id !== id && !reached.has(end.id));
    if (other) {
      return `${name} has no path to ${other.name}: open UDP port ${Port} on a node that both reach`;
    }
  }
  return undefined;
}
