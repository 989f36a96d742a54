import type { ServiceSpec } from "../../model/service_spec.ts";
import type { FileRequest } from "./convert_files.ts";
import { STACK_LABEL } from "./naming.ts";
import type { FileStep, ServicePlan, StackPlan } from "./plan.ts";
import { inPortOrder } from "./port_order.ts";
import { withIds } from "./references.ts";
import type { ResolvedReferences } from "./references.ts";

/** A secret or config in a compose file, and what a deployment does with it. */
export interface PlannedFile extends FileRequest {
  readonly step: FileStep;
  /** Base64-encoded. Absent if a driver stores the data, or if the caller cannot read the data. */
  readonly data?: string;
  /** Id and version of the object that has this name in the cluster; absent if there is none. */
  readonly current?: { readonly ID: string; readonly Version: { readonly Index: number } };
}

export interface Deployment {
  readonly stack: string;
  readonly plan: StackPlan;
  readonly files: readonly PlannedFile[];
  /** Whether services that are no longer in the file are removed. */
  readonly prune: boolean;
}

/** One request of a deployment to the API. */
export interface StackRequest {
  readonly method: "POST" | "DELETE";
  /** The path with its query. */
  readonly path: string;
  readonly body?: unknown;
  /** The line that reports the request to the user. A change of labels has no line. */
  readonly progress?: string;
}

/** The effects of a deployment. `Result` describes a service after its deployment. */
export interface StackWriter<Result> {
  /** Sends a request, and returns the id of the created object if the answer has one. */
  send(request: StackRequest): Promise<string | undefined>;
  /**
   * Returns the ids of all secrets and configs that `specs` use. `known` has the ids of the stack's
   * own secrets and configs.
   */
  idsOf(specs: readonly ServiceSpec[], known: ResolvedReferences): Promise<ResolvedReferences>;
  /** Creates or updates a service. Also called for unchanged services. `spec` has all ids. */
  putService(service: ServicePlan, spec: ServiceSpec): Promise<Result>;
}

/**
 * Applies a plan in Docker's order: prune, networks, secrets, configs, services. Stops at the first
 * failure, and undoes nothing.
 * @returns the result for each service, in the order of deployment
 */
export async function applyPlan<Result>(
  { stack, plan, files, prune }: Deployment,
  writer: StackWriter<Result>,
): Promise<Result[]> {
  for (const { ID, Spec } of prune ? plan.gone : []) {
    const progress = `Removing service ${Spec.Name}`;
    await writer.send({ method: "DELETE", path: `/services/${ID}`, progress });
  }
  for (const body of plan.createNetworks) {
    const progress = `Creating network ${body.Name}`;
    await writer.send({ method: "POST", path: "/networks/create", body, progress });
  }
  const ownServices = plan.services.flatMap(({ current }) => current ? [current.ID] : []);
  const known = { networks: {}, secrets: {}, configs: {} };
  for (const file of files) {
    const request = fileRequest(stack, file, ownServices);
    const id = (request && await writer.send(request)) ?? file.current?.ID;
    const kind = `${file.kind}s` as const;
    known[kind] = { ...known[kind], [file.name]: id };
  }
  const ids = await writer.idsOf(plan.services.map(({ spec }) => spec), known);
  const results: Result[] = [];
  for (const service of inPortOrder(plan.services)) {
    results.push(await writer.putService(service, withIds(service.spec, ids)));
  }
  return results;
}

/** The labels that a deployment of `stack` gives to a secret or config. */
function fileLabels(stack: string, { entry }: FileRequest): Record<string, string> {
  return { ...entry.labels, [STACK_LABEL]: stack };
}

/** Whether a secret or config with the labels `now` needs no change of labels. */
export function hasFileLabels(
  stack: string,
  file: FileRequest,
  now: Readonly<Record<string, string>>,
): boolean {
  const labels = fileLabels(stack, file);
  return Object.keys({ ...now, ...labels }).every((key) => now[key] === labels[key]);
}

/** The request that creates a secret or config, or replaces its labels or data. */
function fileRequest(
  stack: string,
  file: PlannedFile,
  ownServices: readonly string[],
): StackRequest | undefined {
  const { kind, name, entry, step, data, current } = file;
  const Labels = fileLabels(stack, file);
  const content = data === undefined ? {} : { Data: data };
  switch (step) {
    case "none":
      return undefined;
    case "create":
      return {
        method: "POST",
        path: `/${kind}s/create`,
        body: {
          Name: name,
          Labels,
          ...content,
          ...(entry.driver === undefined
            ? {}
            : { Driver: { Name: entry.driver, Options: entry.driver_opts ?? {} } }),
          ...(entry.template_driver === undefined
            ? {}
            : { Templating: { Name: entry.template_driver } }),
        },
        progress: `Creating ${kind} ${name}`,
      };
    case "labels":
      return {
        method: "POST",
        path: `/${kind}s/${current!.ID}/update?version=${current!.Version.Index}`,
        body: { Name: name, Labels },
      };
    case "rotate":
      // The managers switch every service that uses this secret or config to the new version.
      // `Except` excludes the stack's own services, which the deployment updates later.
      return {
        method: "POST",
        path: `/fleet/${kind}s/${current!.ID}/rotate?version=${current!.Version.Index}`,
        body: { ...content, Labels, Except: ownServices },
        progress: `Updating ${kind} ${name} (new version)`,
      };
  }
}
