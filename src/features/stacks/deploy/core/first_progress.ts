/** Makes the entries with which a new deployment tracks its services. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Service } from "@/src/model/services/service.ts";
import { firstRunMs, usualRunMs } from "@/src/model/tasks/clean_exits.ts";
import type { DeployCall } from "../../plan/deploy_arguments.model.ts";
import type { Progress } from "../../records/model/stack.ts";

type AwaitedService = Pick<Progress, "Name" | "Changed" | "Held">;

interface Beginning {
  /** The id of the deployment. */
  readonly ID: string;
  readonly call: DeployCall;
  /** The services of the stack's deployment before this one. */
  readonly lastProgress: readonly Progress[];
}

/**
 * The services whose tasks decide whether the deployment succeeds. These are all of its services,
 * unless a safe update gives `restarted`. Then only the changed and the restarted ones count.
 */
export function awaitedServices({ services, restarted }: DeployCall): readonly AwaitedService[] {
  if (!restarted) return services;
  const changed = services.filter(({ Changed }) => Changed).map(({ Name }) => Name);
  return [...new Set([...changed, ...restarted])].map((Name) => ({ Name, Changed: true }));
}

/** The entry of a service in a new deployment. Undefined if the service does not exist. */
export function firstProgress(
  tx: Transaction,
  awaited: AwaitedService,
  beginning: Beginning,
): Progress | undefined {
  const service = tx.byName("service", awaited.Name);
  if (!service) return undefined;
  const specVersion = service.SpecVersion?.Index ?? 0;
  const joined = openEntry(tx, beginning.ID, service.ID, specVersion);
  const MinRunMs = minRunMs(tx, awaited.Name, service, beginning);
  return {
    ...awaited,
    ID: service.ID,
    Spec: specVersion,
    ...(MinRunMs !== undefined && { MinRunMs }),
    ...joined,
    State: "waiting",
  };
}

/** A second `fleet up` of the same version continues the first one's entry for the service. */
function openEntry(
  tx: Transaction,
  deploymentId: string,
  serviceId: string,
  specVersion: number,
): Progress | undefined {
  const deployment = tx.get("deployment", deploymentId);
  if (deployment?.Result !== "deploying") return undefined;
  return deployment.Services.find(({ ID, Spec }) => ID === serviceId && Spec === specVersion);
}

/**
 * How long a task of this service must run so that an exit with code 0 is a normal end. An earlier
 * exit counts as a crash. The first known value wins: the one that a safe update has measured, that
 * of the present tasks, that of the last deployment, and the default for a first run.
 */
function minRunMs(
  tx: Transaction,
  name: string,
  service: Service,
  { call, lastProgress }: Beginning,
): number | undefined {
  // On the way back, the tasks are those of the failed version, so their run times are no measure.
  const isWayBack = Boolean(call.undoesAfter);
  const usualMs = isWayBack ? undefined : usualRunMs(tx, service, tx.nowMs);
  const lastMs = lastProgress.find(({ Name }) => Name === name)?.MinRunMs;
  return call.minRuns?.[name] ?? usualMs ?? lastMs ?? firstRunMs(service);
}
