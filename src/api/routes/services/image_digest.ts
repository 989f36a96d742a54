import type { Context } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { isImageReference } from "../../../model/images/image_reference.ts";
import { type Distribution, LOOKUP_MS, pinnedSpec } from "../../../model/images/pinned_image.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { isPullLimit, withRunningImage } from "../../../model/images/pull_limit.ts";
import { apiPath } from "../../front/route_choice.ts";
import type { FeatureParts } from "../parts.ts";
import type { EngineFetch } from "../../engine_fetch.ts";
import { askWithLogins, type LookupLogins } from "./lookup_logins.ts";
import { looseBoolean } from "../query.ts";

/** Starting with this minor API version, clients pin images to a digest themselves. */
const CLIENTS_PIN_FROM = 30;

/**
 * Pins the service's image to its current digest. As in Docker, this is done for clients that are
 * too old to pin images themselves. Any client can also ask for pinning with `?resolveImage=true`.
 * The registry is asked with the credentials from `logins`. If the digest cannot be found, the spec
 * stays unchanged, and a warning explains the consequences.
 * @throws FleetError conflict at the registry's limit, unless `running` has the same tag
 */
export async function pinImage(
  context: Context,
  engine: EngineFetch,
  spec: ServiceSpec,
  logins: LookupLogins,
  running?: ServiceSpec,
): Promise<{ spec: ServiceSpec; warnings: string[] }> {
  const image = spec.TaskTemplate?.ContainerSpec?.Image ?? "";
  const unpinned = image !== "" && !image.includes("@") && isImageReference(image);
  if (!unpinned || !isWanted(context)) return { spec, warnings: [] };
  try {
    const found = await distribution(engine, image, logins, context.req.raw.signal);
    return { spec: pinnedSpec(spec, image, found), warnings: [] };
  } catch (error) {
    context.req.raw.signal.throwIfAborted();
    const why = error instanceof Error ? error.message : String(error);
    if (isPullLimit(why)) {
      const kept = withRunningImage(spec, running);
      return { spec: kept.spec, warnings: [kept.warning] };
    }
    return {
      spec,
      warnings: [
        `image ${image} could not be accessed on a registry to record its digest (${why}). ` +
        `Each node will access ${image} independently, possibly leading to different nodes ` +
        "running different versions of the image.",
      ],
    };
  }
}

/** Lets the leader look tags up where it can, because each lookup of the engine counts as a pull. */
export function withLeadersLookups(
  engine: EngineFetch,
  leader: FeatureParts["publicImages"],
): EngineFetch {
  if (!leader) return engine;
  return async (target, init) => {
    const image = /^\/distribution\/(.+)\/json$/.exec(apiPath(target))?.[1];
    const { headers, signal = new AbortController().signal } = init;
    const answer = image && await leader.lookUp(image, headers?.["x-registry-auth"], signal);
    return answer || await engine(target, init);
  };
}

function isWanted(context: Context): boolean {
  if (looseBoolean(context, "resolveImage")) return true;
  const minor = /\/v1\.(\d+)\//.exec(context.req.url)?.[1];
  return minor !== undefined && Number(minor) < CLIENTS_PIN_FROM;
}

/** Asks the image's registry for its digest and platforms. @throws FleetError unavailable */
export async function distribution(
  engine: EngineFetch,
  image: string,
  logins: LookupLogins,
  signal: AbortSignal,
): Promise<Distribution> {
  const limit = () =>
    AbortSignal.any([signal, AbortSignal.timeout(LOOKUP_MS.leader + LOOKUP_MS.engine)]);
  // The reference is not encoded: all its characters are valid in a path, and the engine's route
  // needs its slashes.
  const target = `/distribution/${image}/json`;
  const response = await askWithLogins(
    image,
    logins,
    (headers) => engine(target, { method: "GET", negotiated: true, headers, signal: limit() }),
  );
  const body = await response.json() as Distribution & { message?: string };
  if (response.ok) return body;
  throw new FleetError("unavailable", body.message ?? `status ${response.status}`);
}
