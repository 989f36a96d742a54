/** Finds out whether an empty machine could pull an image. */
import { type EngineApi, engineCall, engineFind } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { openPublic } from "@/src/adapters/registry/public_registry.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { copyOf } from "@/src/model/images/cluster_image.ts";
import { digestIn } from "@/src/model/images/image_digest.ts";
import { pullProblem } from "@/src/model/images/pull_problem.ts";
import { loginInHeader, registryOf } from "@/src/model/images/registry_login.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { ImageOrigin } from "../model/image_calls.ts";

/** Such a registry is another one on each node. */
export const LOOPBACK = /^(localhost|127\.|\[::1\])/;
/** Docker Hub answers for a deleted repository as for a private one, so a refusal counts too. */
const REFUSALS: readonly string[] = ["not-found", "unauthorized"];
const ASK_MS = 10_000;

interface EngineImage {
  readonly Id: string;
  readonly RepoDigests?: readonly string[] | null;
}

/** The engine's image for a spec's name. A digest may also be the id, or name the cluster's copy. */
export async function findInEngine(
  engine: EngineApi,
  image: string,
  signal: AbortSignal,
): Promise<EngineImage | undefined> {
  if (!isImageReference(image)) throw new FleetError("invalid", `${image} is no name of an image`);
  for (const name of [image, copyOf(image), digestIn(image)]) {
    const found = name && await engineFind<EngineImage>(engine, `/images/${name}/json`, signal);
    if (found) return found;
  }
  return undefined;
}

/** `auth` is the value of the header X-Registry-Auth. */
export async function originOf(
  engine: EngineApi,
  image: string,
  auth: string | undefined,
  signal: AbortSignal,
): Promise<ImageOrigin> {
  if (LOOPBACK.test(registryOf(image))) return "gone";
  const here = await findInEngine(engine, image, signal);
  const wasNeverPulled = here !== undefined && !here.RepoDigests?.length;
  if (wasNeverPulled && digestIn(image) === undefined) return "gone";
  const limit = AbortSignal.any([signal, AbortSignal.timeout(ASK_MS)]);
  const origin = await askRegistry(engine, image, auth, limit);
  // Only the engine knows its proxy, its certificates and its kinds of logins.
  return origin === "unknown" ? await askThroughEngine(engine, image, auth, limit) : origin;
}

/** Sends a HEAD request, which does not count towards a registry's limit of pulls. */
async function askRegistry(
  engine: EngineApi,
  image: string,
  auth: string | undefined,
  signal: AbortSignal,
): Promise<ImageOrigin> {
  try {
    const remote = await openPublic(engine, image, loginInHeader(auth), signal);
    await remote.head(digestIn(image) ?? taggedImage(image).split(":").at(-1)!);
    return "served";
  } catch (error) {
    return REFUSALS.includes(kindOf(error)) ? "gone" : "unknown";
  }
}

async function askThroughEngine(
  engine: EngineApi,
  image: string,
  auth: string | undefined,
  signal: AbortSignal,
): Promise<ImageOrigin> {
  const headers: Record<string, string> = auth === undefined ? {} : { "x-registry-auth": auth };
  try {
    await engineCall(engine, "GET", `/distribution/${image}/json`, { headers, signal });
    return "served";
  } catch (error) {
    const isRefused = error instanceof EngineError && REFUSALS.includes(pullProblem(error));
    return isRefused ? "gone" : "unknown";
  }
}
