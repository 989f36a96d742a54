import { messageOf } from "../../src/base/errors.ts";
import { isPullLimit, pullLimitError } from "../../src/model/pull_limit.ts";
import { pinnedSpec } from "../../src/model/pinned_image.ts";
import type { Distribution } from "../../src/model/pinned_image.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { registryAuth } from "../registry_auth.ts";
import type { VerbContext } from "../verb.ts";

/** Time limit for a lookup, so that a slow registry does not hold up the command. */
const LOOKUP_TIMEOUT_MS = 10_000;

/**
 * Pins the image to the digest that the registry reports, and restricts placement to the platforms
 * that the image supports. If the registry does not answer, prints a warning and returns the spec
 * unchanged.
 * @throws FleetError conflict at the registry's limit
 */
export async function pinImage(context: VerbContext, spec: ServiceSpec): Promise<ServiceSpec> {
  const image = spec.TaskTemplate?.ContainerSpec?.Image ?? "";
  if (image.includes("@") || image === "") return spec;
  let found: Distribution;
  try {
    // Do not escape the image: the engine's route needs its slashes, and an image reference is safe
    // in a path.
    found = await context.client.get<Distribution>(`/distribution/${image}/json`, {
      headers: { "X-Registry-Auth": await registryAuth(context.env, image) },
      signal: AbortSignal.timeout(LOOKUP_TIMEOUT_MS),
    });
  } catch (error) {
    if (isPullLimit(messageOf(error))) throw pullLimitError(image);
    context.warn(
      `image ${image} could not be resolved to a digest by its registry (${messageOf(error)}): ` +
        `each node uses ${image} as it finds it, so versions may differ.`,
    );
    return spec;
  }
  return pinnedSpec(spec, image, found);
}
