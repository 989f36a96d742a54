/** Which image a service with `build:` runs if nobody asks for a build. */
import { ApiError } from "../../../client/client.ts";
import type { ApiClient } from "../../../client/client.ts";
import { earlierBuild, sameInCluster } from "./earlier_build.ts";
import type { Builder } from "./engines.ts";

export interface EngineImage {
  readonly Id: string;
  readonly Created?: string;
  readonly Metadata?: { readonly LastTagTime?: string };
}

/** Undefined if the engine lacks the image, or the person may not ask the engine. */
export const engineImage = (engine: ApiClient, name: string): Promise<EngineImage | undefined> =>
  engine.get<EngineImage>(`/images/${name}/json`).catch((error) => {
    if (!(error instanceof ApiError)) throw error;
    return undefined;
  });

/**
 * Compares the cluster's image `stored` with the engine's image `local`. A build gives the engine
 * both names, so a difference is the work of `docker build`, `pull`, `tag` or `rmi`.
 */
export async function laterImage(
  builder: Pick<Builder, "client" | "agent">,
  { stored, local }: { readonly stored: string; readonly local: string },
): Promise<"stored" | "local" | "removed"> {
  const [own, built] = await Promise.all(
    [local, stored].map((name) => engineImage(builder.client, name)),
  );
  if (!own) return built ? "removed" : "stored";
  if (own.Id === built?.Id) return "stored";
  const isAfter = (a = "", b = "") => Date.parse(a) > Date.parse(b);
  if (isAfter(own.Created, (await earlierBuild(builder.agent, stored))?.created)) return "local";
  // An image from the cache has an old date. Another engine's later build still goes first.
  const isRetagged = built && isAfter(own.Metadata?.LastTagTime, built.Metadata?.LastTagTime);
  return isRetagged && await sameInCluster(builder, stored) ? "local" : "stored";
}
