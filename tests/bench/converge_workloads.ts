import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Manager } from "@/src/roles/manager/manager.ts";

/** An update replaces a tenth of a service's tasks at a time. */
const UPDATE_STEPS = 10;

/** The services of a simulated cluster. Their tasks grow in proportion to the nodes. */
export interface Workload {
  readonly services: number;
  readonly replicas: number;
  /** Whether each service has its own network and secret. */
  readonly asStacks: boolean;
}

export const WORKLOADS = {
  /** The services become larger. Each node has 20 tasks. */
  services: (nodes: number): Workload => ({ services: 20, replicas: nodes, asStacks: false }),
  /** The services become more. Each node has 5 tasks, and knows the others on their networks. */
  stacks: (nodes: number): Workload => ({
    services: Math.ceil(nodes / 2),
    replicas: 10,
    asStacks: true,
  }),
} as const;

export type WorkloadName = keyof typeof WORKLOADS;

/** Creates what the service `Name` needs if it is a stack. */
export async function createNetworkAndSecret({ control }: Manager, Name: string): Promise<void> {
  await control.performHere("network.create", { spec: { Name } });
  await control.performHere("secret.create", { spec: { Name, Data: btoa(Name) } });
}

export async function createService(
  { control, store }: Manager,
  Name: string,
  { replicas, asStacks }: Workload,
): Promise<void> {
  let TaskTemplate: ServiceSpec["TaskTemplate"] = { ContainerSpec: { Image: "good:1" } };
  if (asStacks) {
    const File = { Name: "password", UID: "0", GID: "0", Mode: 0o444 };
    const Secrets = [{ SecretID: store.byName("secret", Name)!.ID, SecretName: Name, File }];
    TaskTemplate = {
      ContainerSpec: { ...TaskTemplate.ContainerSpec, Secrets },
      Networks: [{ Target: Name }],
    };
  }
  const spec = {
    Name,
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate,
    UpdateConfig: { Parallelism: Math.ceil(replicas / UPDATE_STEPS) },
  };
  await control.performHere("service.create", { spec });
}

export async function changeImage(leader: Manager, name: string, Image: string): Promise<void> {
  const { ID: id, Version, Spec } = leader.store.byName("service", name)!;
  const ContainerSpec = { ...Spec.TaskTemplate?.ContainerSpec, Image };
  const spec = { ...Spec, TaskTemplate: { ...Spec.TaskTemplate, ContainerSpec } };
  await leader.control.performHere("service.update", { id, version: Version.Index, spec });
}
