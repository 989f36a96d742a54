import { FleetError, messageOf } from "../../src/base/errors.ts";
import type { StackPlan } from "../../src/core/stack/plan.ts";
import { hasNetworkSettings } from "../../src/model/endpoint_options.ts";
import type { FleetInfo } from "../api_types.ts";
import { ApiError } from "../client.ts";
import type { ApiClient } from "../client.ts";
import type { VerbContext } from "../verb.ts";

/** A node reports its subnets every 20 seconds. */
const REPORT_MS = 30_000;
const RETRY_MS = 500;

/** A manager of 0.1.0 would open a private port on all addresses. @throws FleetError unavailable */
export async function checkKnowsNetworks(client: ApiClient, plan: StackPlan): Promise<void> {
  const user = plan.services.find(({ step, spec }) =>
    step !== "none" && hasNetworkSettings(spec.TaskTemplate)
  );
  if (!user) return;
  const info = await client.get<FleetInfo | undefined>("/fleet/info").catch((error: unknown) => {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  });
  if (!info?.Version?.startsWith("0.1.")) return;
  throw new FleetError(
    "unavailable",
    `service ${user.name}: fleet ${info.Version} ignores links, fixed addresses and the addresses of ports: upgrade the cluster first (fleet upgrade --all)`,
  );
}

/** Repeats a request until the managers know that a node no longer has the subnet of Compose. */
export async function onceSubnetIsFree<T>(
  { env }: VerbContext,
  send: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const untilMs = env.now() + REPORT_MS;
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (env.now() >= untilMs || !/overlaps with .* itself/.test(messageOf(error))) throw error;
    }
    await env.sleep(RETRY_MS);
    signal.throwIfAborted();
  }
}
