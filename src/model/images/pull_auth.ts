/** The registry login that a service's spec carries to the nodes. */
import type { ServiceSpec } from "../services/service_spec.ts";

/**
 * Sets the spec's pull credentials to `auth`, or removes them. The workers get the credentials with
 * the spec, but the API never shows them.
 */
export function withAuth(spec: ServiceSpec, auth: string | undefined): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container) return spec;
  const { PullOptions: _, ...rest } = container;
  return {
    ...spec,
    TaskTemplate: {
      ...spec.TaskTemplate,
      ContainerSpec: auth ? { ...rest, PullOptions: { RegistryAuth: auth } } : rest,
    },
  };
}
