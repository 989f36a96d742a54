import { FleetError, messageOf } from "../../base/errors.ts";
import { applyPlan } from "../../core/stack/apply_plan.ts";
import { pruneProblem } from "../../core/stack/plan.ts";
import type { ServicePlan } from "../../core/stack/plan.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import type { Backend } from "../backend.ts";
import { keepProject } from "./kept_project.ts";
import type { PlanOptions } from "./plan.ts";
import { prepareStack } from "./plan.ts";
import { idsIn } from "./refusals.ts";
import { keepFile, versionsOf } from "./versions.ts";
import { hasEntries } from "../../model/stack_project.ts";

/**
 * Calls the API on behalf of the user who sent the current request.
 * @throws FleetError with the API's message
 */
export type Ask = <T>(method: string, path: string, body?: unknown) => Promise<T>;

export interface StackDeployment extends PlanOptions {
  readonly stack: string;
  readonly text: string;
  /** Whether services that are no longer in the file are removed. */
  readonly prune: boolean;
  readonly author: string;
  /**
   * The stack's newest stored version when the user opened the file; 0 if there was none. If the
   * stack has a newer version now, the deployment is refused.
   */
  readonly after?: number | undefined;
}

export interface DeployedStack {
  /** The version number of the stored compose file. */
  readonly Version: number;
  readonly Services: readonly DeployedService[];
  readonly Warnings: readonly string[];
}

export interface DeployedService {
  readonly ID: string;
  readonly Name: string;
  readonly Changed: boolean;
}

/**
 * Deploys a compose file as `fleet stack deploy` does, and stores the file. Returns when all
 * services are created or updated, without waiting for their tasks.
 * @throws FleetError before any change: invalid or forbidden if a part of the file cannot be
 * deployed, conflict if the stack has a newer version than `after`
 */
export async function deployStack(
  backend: Backend,
  ask: Ask,
  { stack, text, prune, author, after, ...options }: StackDeployment,
  signal: AbortSignal,
): Promise<DeployedStack> {
  const { plan, files, missing, refused, notes, project } = await prepareStack(
    backend,
    stack,
    text,
    options,
  );
  if (refused.length > 0) throw new FleetError("forbidden", refused.join("; "));
  if (missing.length > 0) throw new FleetError("invalid", missing.join("; "));
  const problem = prune ? pruneProblem(stack, plan) : undefined;
  if (problem !== undefined) throw new FleetError("invalid", problem);
  if (after !== undefined) await checkNewest(backend, stack, after);
  const Warnings: string[] = [];
  const kept = {
    stack,
    text,
    author,
    reader: options.reader,
    project: project && await keepProject(backend, { stack, project }, signal),
    isClean: project !== undefined && hasEntries(project),
  };
  const Services = await applyPlan<DeployedService>({ stack, plan, files, prune }, {
    send: async ({ method, path, body }) =>
      (await ask<{ ID?: string } | undefined>(method, path, body))?.ID,
    idsOf: async (specs) => (await backend.read((view) => idsIn(view, specs))).value,
    async putService(service, spec) {
      const { id, warnings } = await applyService(ask, service, spec);
      Warnings.push(...warnings);
      return { ID: id, Name: service.name, Changed: service.step !== "none" };
    },
  }).catch(async (error: unknown) => {
    const log = { Warnings: [...notes, ...Warnings], Reason: messageOf(error) };
    // The first error is the one to report, and often has the same cause.
    await keepFile(backend, { ...kept, log }, signal).catch(() => {});
    throw error;
  });
  const log = { Warnings: [...notes, ...Warnings] };
  // Store the file last, so that a file that failed to deploy is never offered for a rollback.
  const Version = await keepFile(backend, { ...kept, log, services: Services }, signal);
  return { Version, Services, Warnings };
}

/** @throws FleetError conflict if someone has deployed a version newer than version `after` */
async function checkNewest(backend: Backend, stack: string, after: number): Promise<void> {
  const { value: [newest] } = await backend.read((view) => versionsOf(view, stack));
  if ((newest?.Version ?? 0) <= after) return;
  throw new FleetError(
    "conflict",
    `${newest!.Author} has deployed version ${
      newest!.Version
    } of ${stack} since you opened this: look at what changes, and deploy again`,
  );
}

/** Sends a service unless it is unchanged. The API resolves the image if the plan asks for it. */
async function applyService(
  ask: Ask,
  { current, step, resolveImage }: ServicePlan,
  spec: ServiceSpec,
): Promise<{ readonly id: string; readonly warnings: readonly string[] }> {
  if (current && step === "none") return { id: current.ID, warnings: [] };
  const path = current
    ? `/services/${current.ID}/update?version=${current.Version.Index}&registryAuthFrom=spec&`
    : "/services/create?";
  const { ID = current?.ID ?? "", Warnings } = await ask<
    { ID?: string; Warnings?: readonly string[] | null }
  >("POST", `${path}resolveImage=${resolveImage}`, spec);
  return { id: ID, warnings: Warnings ?? [] };
}
