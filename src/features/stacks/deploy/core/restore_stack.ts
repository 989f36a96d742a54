/**
 * The steps of a stack's restore that stop, remove and create its services. Each step shares an
 * entry of the Raft log with the job's own record.
 */
import { rememberAddresses } from "@/src/core/control/former_addresses.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import { pastOf, restorePast } from "@/src/core/orchestrator/past.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { failedIn, type PastTask } from "@/src/model/tasks/past_task.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { type ServicesToRestore, versionInUse } from "../../versions/model/stack_lookups.ts";
import { addProtection } from "@/src/core/control/protections.ts";
import { replayedSpecs } from "../../protection/model/stack_guards.ts";
import { carryOverRemoved } from "../../protection/core/carryovers.ts";
import { withOneOffs } from "../../records/core/stack_services.ts";
import { imageOf } from "../../images/core/spec_image.ts";
import { copyIds, NO_ORIGINALS, withoutSecretFiles } from "@/src/model/project_files/originals.ts";
import { isPlain } from "@/src/model/containers/plain.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";

interface StackRestorer {
  /**
   * Puts holds on the stack's services, and removes its one-off containers, which cannot start
   * again. Returns which tasks were running and which had ended.
   */
  stop(context: ControlContext, name: string): PastTask[];
  /** Takes the holds off the stack's services. */
  release(tx: Transaction, name: string): void;
  /** Takes the holds off, and starts the tasks that were running according to `past`. */
  resume(context: ControlContext, name: string, past: readonly PastTask[]): void;
  /** Removes the services, and keeps the networks. */
  takeDown(context: ControlContext, name: string): void;
  /** Removes the services at once and without a deployment, in a cluster fresh from a backup. */
  drop(tx: Transaction, name: string): void;
  /** Creates the services. Returns the number of the new version, if there is one. */
  revive(
    context: ControlContext,
    name: string,
    author: string,
    revival: ServicesToRestore,
  ): number | undefined;
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly stackRestorer?: StackRestorer;
  }
}

function release(tx: Transaction, name: string): void {
  for (const { Hold, ...service } of withOneOffs(tx, name)) {
    if (Hold) tx.update("service", service);
  }
}

function resume(
  { tx, nowMs, newId }: ControlContext,
  name: string,
  past: readonly PastTask[],
): void {
  release(tx, name);
  // Tasks that had ended in `past` do not run again. `isRewound` would repeat work done since then.
  const changes = restorePast({ view: tx, nowMs, newId }, withOneOffs(tx, name), {
    past,
    isRewound: false,
  });
  for (const change of changes) tx.perform(change);
}

function stop(context: ControlContext, name: string): PastTask[] {
  const services = withOneOffs(context.tx, name);
  for (const service of services) {
    if (service.OneOff) perform(context, "service.remove", { id: service.ID });
    else context.tx.update("service", { ...service, Hold: "stopped" });
  }
  return pastOf(context.tx, services);
}

function takeDown(context: ControlContext, name: string): void {
  release(context.tx, name);
  const services = withOneOffs(context.tx, name).map(({ ID }) => ID);
  if (services.length === 0) return;
  perform(context, "stack.down", { name, services, networks: [], isForRestore: true });
}

function drop(tx: Transaction, name: string): void {
  for (const service of withOneOffs(tx, name)) {
    // Remembers the service's guards and proxy variables for its next deployment.
    carryOverRemoved(tx, service);
    rememberAddresses(tx, service);
    tx.remove("service", service.ID);
  }
}

function revive(
  context: ControlContext,
  name: string,
  author: string,
  revival: ServicesToRestore,
): number | undefined {
  const { tx } = context;
  const { specs, version, data, past, protections = [] } = revival;
  for (const protection of protections) addProtection(tx, protection);
  // The restored services keep today's "protection": their logins and allowed addresses.
  const writes = replayedSpecs(tx, name, specs)
    .map(({ spec }) => ({ method: "service.create", args: { spec } } as const));
  let number: number | undefined;
  if (version) {
    // The deployment waits for `services`, but not for the `others`, which had failed before.
    const others = [...new Set(failedIn(past))];
    const services = specs
      .map(({ Name = "" }) => ({ Name, Changed: true }))
      .filter(({ Name }) => !others.includes(Name));
    // A clone's first version brings back no earlier one, and its folder has that version's files.
    const clone = cloneOf(tx, name);
    const edits = clone ? {} : imageEdits(tx, name, specs);
    const originals = originalsOf(revival);
    const order = { name, author, services, others, writes, data, edits, originals, version };
    const cause = clone ? {} : { cause: "restore" } as const;
    // A person's clone has the goal of a plain `fleet up`. Restores and proofs must be stable.
    const goal = clone && !clone.IsProof ? { job: { Goal: "healthy" } } as const : {};
    number = perform(context, "stack.deploy", { ...order, ...cause, ...goal }).number;
  } else {
    perform(context, "stack.write", { name, writes });
  }
  resume(context, name, past);
  return number;
}

/**
 * Notes each image that differs from the deployed one as an edit. The images are the backup's, and
 * the person's files may name older ones.
 */
function imageEdits(
  tx: Transaction,
  stack: string,
  specs: readonly ServiceSpec[],
): Record<string, string[]> {
  const deployed = versionInUse(tx, stack)?.Parts?.Services ?? [];
  const isDeployed = (spec: ServiceSpec) =>
    deployed.some(({ Name, Image }) => Name === spec.Name && Image === imageOf(spec));
  return Object.fromEntries(
    specs.map((spec) => [spec.Name ?? "", isDeployed(spec) ? [] : ["Image"]]),
  );
}

/**
 * The originals of each service that has stored copies of its project's files. These are the files
 * that the restore has written into the project's folder, which the service may mount instead of
 * the copies. A service without any stays on its copies.
 */
function originalsOf({ specs, written, keptSecrets = [] }: ServicesToRestore) {
  // Only a "plain" container, which is made as Compose would make it, can mount originals.
  const withCopies = specs.filter((spec) =>
    isPlain(spec) && copyIds(spec.TaskTemplate?.ContainerSpec).size > 0
  );
  return Object.fromEntries(
    withCopies.map(({ Name = "", TaskTemplate }) => {
      const originals = { ...NO_ORIGINALS, ...written?.[Name] };
      return [Name, withoutSecretFiles(originals, TaskTemplate?.ContainerSpec, keptSecrets)];
    }),
  );
}

export const stackRestorer: StackRestorer = { stop, release, resume, takeDown, drop, revive };
