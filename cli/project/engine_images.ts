/** The images of the connected node's engine, which are the ones that Docker Compose would run. */
import { taggedImage } from "../../src/model/tagged_image.ts";
import { ApiError } from "../../src/client/client.ts";
import { registryAuth } from "../registry_auth.ts";
import type { VerbContext } from "../verb.ts";

export interface EngineImage {
  readonly RepoDigests?: readonly string[] | null;
  readonly Config?: { readonly Volumes?: Readonly<Record<string, unknown>> | null };
}

const PULL_TIMEOUT_MS = 30 * 60_000;

function refused(error: unknown): undefined {
  if (!(error instanceof ApiError)) throw error;
}

/** Undefined if the engine lacks the image, or the person may not use the engine. */
export function engineImage(
  { client }: VerbContext,
  image: string,
): Promise<EngineImage | undefined> {
  return client.get<EngineImage>(`/images/${image}/json`).catch(refused);
}

/** The image of a container. @throws ApiError if the engine fails, because the version is then unknown */
export function containerImage(
  { client }: VerbContext,
  id: string,
): Promise<EngineImage | undefined> {
  return client.get<EngineImage>(`/images/${id}/json`).catch((error) => {
    if (error instanceof ApiError && error.status < 500) return undefined;
    throw error;
  });
}

/** Undefined if the pull fails. The task's node then tries with the cluster's logins, and reports. */
export async function pullImage(
  context: VerbContext,
  image: string,
  platform?: string,
): Promise<EngineImage | undefined> {
  const response = await context.client.request("POST", "/images/create", {
    query: { fromImage: taggedImage(image), platform },
    headers: { "X-Registry-Auth": await registryAuth(context.env, image) },
    signal: AbortSignal.timeout(PULL_TIMEOUT_MS),
  }).catch(refused);
  await response?.body?.pipeTo(new WritableStream());
  return await engineImage(context, image);
}

/** The digest under which the image's own registry has served it. */
export function digestOf(image: string, found: EngineImage | undefined): string | undefined {
  const repository = image.replace(/:[^/:]+$/, "").replace(/^(docker\.io\/)?(library\/)?/, "");
  return found?.RepoDigests?.find((each) => each.startsWith(`${repository}@`))?.split("@")[1];
}
