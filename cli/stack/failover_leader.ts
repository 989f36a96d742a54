/** A failover needs a leader. These steps of `fleet stack failover` find one, or make one. */
import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo, ApiNode } from "@/src/client/api_types.ts";
import type { FailoverPlans } from "@/src/features/volumes/standby/failover_plan.model.ts";
import type { VerbContext } from "../verb.ts";
import { type OneOfTwo, workerText } from "./failover_texts.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 1_000;
/** A manager needs some seconds to notice that the other one has just died. */
const NOTICE_POLLS = 10;
/** A new leader waits longest for a machine that answers without its agent. */
const DOWN_POLLS = 180;

/** @throws FleetError unavailable on a worker, with the ways out */
export async function checkIsManager({ client }: VerbContext): Promise<void> {
  const { Swarm } = await client.get<ApiInfo>("/info");
  if (Swarm?.LocalNodeState !== "active" || Swarm.ControlAvailable) return;
  const managers = (Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr);
  throw new FleetError("unavailable", workerText(managers));
}

/** @throws FleetError unavailable if there is no leader, and this manager cannot become one */
export function readPlans({ client, env }: VerbContext): Promise<FailoverPlans> {
  return poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls >= NOTICE_POLLS) {
      throw new FleetError(
        "unavailable",
        "the cluster has no leader, and other managers may still have one: see fleet recover, and then repeat this command",
      );
    }
    const plans = await client.get<FailoverPlans>("/fleet/failovers");
    return plans.Leader.Kind === "missing" ? AGAIN : plans;
  });
}

/**
 * Makes this manager the only one, and waits until it knows whether the other machine is down.
 * @throws FleetError conflict if the other manager is back; timeout
 */
export async function continueAlone(context: VerbContext, { Own, Lost }: OneOfTwo): Promise<void> {
  const { client, env, print } = context;
  // The person may have thought for a long time.
  const { Leader } = await readPlans(context);
  if (Leader.Kind !== "one-of-two") {
    throw new FleetError("conflict", `${Lost} is back, so nothing was changed: see fleet status`);
  }
  const lost = (await client.get<ApiNode[]>("/nodes"))
    .find(({ ManagerStatus }) => ManagerStatus?.Reachability === "unreachable");
  await client.post("/swarm/init", { body: { ForceNewCluster: true } });
  print(`${Own} is the only manager now, and waits until ${Lost} counts as down`);
  await poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls >= DOWN_POLLS) {
      throw new FleetError(
        "timeout",
        `${Lost} answers again, so its stacks keep their data there: make it a manager again with fleet node promote ${Lost}`,
      );
    }
    const { Status } = await client.get<ApiNode>(`/nodes/${lost?.ID ?? Lost}`);
    if (Status.State !== "down") return AGAIN;
  });
}
