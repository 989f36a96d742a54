/**
 * Turns a plan into writes. To "rotate" a secret or config is to replace it with one that has new
 * data.
 */
import type { FileRequest } from "@/src/core/stack/convert/convert_files.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { FileStep, ServicePlan, StackPlan } from "@/src/core/stack/plan/plan.ts";
import { inPortOrder } from "@/src/core/stack/plan/port_order.ts";
import { referencesOf, withIds } from "@/src/core/stack/plan/references.ts";
import type { NetworkSpec } from "@/src/model/networks/network.ts";
import type { View } from "@/src/model/view.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Write } from "../write.model.ts";
import { restartsInPlace } from "@/src/model/containers/kept_containers.ts";

/** A secret or config in a compose file, and what a deployment does with it. */
export interface PlannedFile extends FileRequest {
  /** Set if a secret keeps its data, because a person has replaced the value that its file has. */
  readonly isReplaced?: true;
  readonly step: FileStep;
  /** In base64. Absent if a driver stores the data, or if the request does not have it. */
  readonly data?: string;
  /** The object that has this name in the cluster. */
  readonly current?: { readonly ID: string; readonly Version: { readonly Index: number } };
}

/** The labels that a deployment of `stack` gives to a secret or config. */
export const fileLabels = (stack: string, { entry }: FileRequest): Record<string, string> => ({
  ...entry.labels,
  [STACK_LABEL]: stack,
});

/**
 * The changes in Docker's order: removals, networks, secrets and configs, services. `gone` has the
 * services to remove.
 */
export function writesOf(
  stack: string,
  { gone, services }: Pick<StackPlan, "gone" | "services">,
  { networks, files, except = [] }: {
    readonly networks: readonly NetworkSpec[];
    readonly files: readonly PlannedFile[];
    /** The ids of services outside the plan that keep their old secrets and configs. */
    readonly except?: readonly string[];
  },
): Write[] {
  // A rotation also updates the services that use the file. It must skip the planned services,
  // because their own writes follow, and expect them to be unchanged since the plan.
  const notRotated = [...except, ...services.flatMap(({ current }) => current?.ID ?? [])];
  return [
    ...gone.map(({ ID: id }): Write => ({ method: "service.remove", args: { id } })),
    ...networks.map((spec): Write => ({ method: "network.create", args: { spec } })),
    ...files.flatMap((file) => fileWrite(stack, file, notRotated) ?? []),
    // A service that releases a port or a domain comes before the service that claims it.
    ...inPortOrder(services).flatMap((service) => serviceWrite(service) ?? []),
  ];
}

/** The write for one service. Undefined if it stays as it is. */
function serviceWrite({ step, current, spec, isRestart }: ServicePlan): Write | undefined {
  if (!current) return { method: "service.create", args: { spec } };
  if (step === "none") return undefined;
  const args = { id: current.ID, version: current.Version.Index, spec };
  // A task that restarts in its own container must stop before it can start.
  const keepsContainer = isRestart && restartsInPlace(spec);
  return {
    method: "service.update",
    args: keepsContainer ? { ...args, order: "stop-first" } : args,
  };
}

/**
 * The write for one secret or config. Undefined if it stays as it is.
 * @param except the ids of the services that a rotation must not update, such as those that the
 * deployment updates itself
 */
function fileWrite(stack: string, file: PlannedFile, except: string[]): Write | undefined {
  const { kind, name: Name, entry, step, data, current } = file;
  const Labels = fileLabels(stack, file);
  if (!current) {
    const spec = {
      Name,
      Labels,
      ...(data !== undefined && { Data: data }),
      ...(entry.driver && { Driver: { Name: entry.driver, Options: entry.driver_opts ?? {} } }),
      ...(entry.template_driver && { Templating: { Name: entry.template_driver } }),
    };
    return { method: `${kind}.create`, args: { spec } };
  }
  const object = { id: current.ID, version: current.Version.Index };
  if (step === "none") return undefined;
  return step === "labels"
    ? { method: `${kind}.update`, args: { ...object, spec: { Name, Labels } } }
    : { method: `${kind}.rotate`, args: { ...object, data: data!, labels: Labels, except } };
}

/** Gives a service the ids that its secrets and configs have after the earlier writes. */
export function withCurrentIds(view: View, write: Write): Write {
  if (write.method !== "service.create" && write.method !== "service.update") return write;
  const uses = referencesOf(write.args.spec);
  const ids = (kind: "secret" | "config") =>
    Object.fromEntries(uses[`${kind}s`].map((name) => [name, view.byName(kind, name)?.ID ?? ""]));
  const spec = withIds(write.args.spec, {
    networks: {},
    secrets: ids("secret"),
    configs: ids("config"),
  });
  return { ...write, args: { ...write.args, spec } } as Write;
}

/** The specs that these writes give to services. */
export const specsOf = ({ writes }: { readonly writes: readonly Write[] }): ServiceSpec[] =>
  writes.flatMap((write) =>
    write.method === "service.create" || write.method === "service.update" ? [write.args.spec] : []
  );
