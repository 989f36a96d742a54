import { messageOf } from "@/src/base/errors.ts";
import { isPullLimit, withRunningImage } from "@/src/model/images/pull_limit.ts";
import { type Distribution, LOOKUP_MS, pinnedSpec } from "@/src/model/images/pinned_image.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { registryAuth } from "../registry_auth.ts";
import type { VerbContext } from "../verb.ts";

/** A slow registry must not hold up the command. The leader may try two logins first. */
const LOOKUP_TIMEOUT_MS = 2 * LOOKUP_MS.leader + LOOKUP_MS.engine;

/**
 * Pins the image to the digest that the registry reports, and restricts placement to the platforms
 * that the image supports. If the registry does not answer, prints a warning and returns the spec
 * unchanged.
 * @throws FleetError conflict at the registry's limit, unless `running` has the same tag
 */
export async function pinImage(
  context: VerbContext,
  spec: ServiceSpec,
  running?: ServiceSpec,
): Promise<ServiceSpec> {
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
    if (isPullLimit(messageOf(error))) {
      const kept = withRunningImage(spec, running);
      context.warn(kept.warning);
      return kept.spec;
    }
    context.warn(
      `image ${image} could not be resolved to a digest by its registry (${messageOf(error)}): ` +
        `each node uses ${image} as it finds it, so versions may differ.`,
    );
    return spec;
  }
  return pinnedSpec(spec, image, found);
}
