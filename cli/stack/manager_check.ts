import { FleetError } from "../../src/base/errors.ts";
import type { StackPlan } from "../../src/core/stack/plan.ts";
import { hasNewSettings } from "../../src/model/task_levels.ts";
import type { FleetInfo } from "../../src/client/api_types.ts";
import { ApiError } from "../../src/client/client.ts";
import type { ApiClient } from "../../src/client/client.ts";

/**
 * A manager of 0.1.0 ignores new settings: it would open a private port on all addresses.
 * @throws FleetError unavailable
 */
export async function checkKnowsSettings(client: ApiClient, plan: StackPlan): Promise<void> {
  const user = plan.services.find(({ step, spec }) => step !== "none" && hasNewSettings(spec));
  if (!user) return;
  const info = await client.get<FleetInfo | undefined>("/fleet/info").catch((error: unknown) => {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  });
  if (!info?.Version?.startsWith("0.1.")) return;
  throw new FleetError(
    "unavailable",
    `service ${user.name}: fleet ${info.Version} ignores settings such as network_mode, shm_size and the addresses of ports: upgrade the cluster first (fleet upgrade --all)`,
  );
}
