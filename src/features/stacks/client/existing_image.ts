/** Which image a service with `build:` runs if nobody asks for a build. */
import { ApiError, ignoreMissing } from "../../../client/client.ts";
import type { ApiClient } from "../../../client/client.ts";
import type { ListedImage } from "../../images/model/image.ts";
import { earlierBuild, sameInCluster } from "./earlier_build.ts";
import type { Builder } from "./engines.ts";

export interface EngineImage {
  readonly Id: string;
  readonly Created?: string;
  readonly Metadata?: { readonly LastTagTime?: string };
}

export interface ImageNames {
  /** In the cluster, with a tag. */
  readonly stored: string;
  /** In the engine. */
  readonly local: string;
  /** The digest of `stored` that the service runs, with its name. */
  readonly running: string | undefined;
}

const isAfter = (a = "", b = ""): boolean => Date.parse(a) > Date.parse(b);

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
  if (isAfter(own.Created, (await earlierBuild(builder.agent, stored))?.created)) return "local";
  // An image from the cache has an old date. Another engine's later build still goes first.
  const isRetagged = built && isAfter(own.Metadata?.LastTagTime, built.Metadata?.LastTagTime);
  return isRetagged && await sameInCluster(builder, stored) ? "local" : "stored";
}

/**
 * All projects with the same `image:` store their builds under one tag. As with Docker Compose, they
 * share an image only through the engine. Undefined if the stored image counts for this project.
 * @param services the names of the project's services in the cluster
 */
export async function insteadOfForeign(
  cluster: ApiClient,
  builder: Pick<Builder, "client" | "agent">,
  { stored, local, running }: ImageNames,
  { digest, services }: { readonly digest: string; readonly services: readonly string[] },
): Promise<"local" | "running" | "removed" | undefined> {
  if (running?.endsWith(digest)) return undefined;
  const all = (await cluster.get<ListedImage[]>("/fleet/images"))
    .filter(({ Name }) => stored.startsWith(`${Name}:`));
  const isOwn = ({ Services }: ListedImage): boolean =>
    Services.some((one) => services.includes(one));
  const used = all.find(({ Digest, Services }) => Digest === digest && Services.length > 0);
  // An image that nothing has run yet is the next build of a project that has had this name.
  if (used ? isOwn(used) : all.some(isOwn)) return undefined;
  let own: EngineImage | undefined;
  try {
    own = await builder.client.get<EngineImage>(`/images/${local}/json`).catch(ignoreMissing);
  } catch (error) {
    // A deployer may neither ask the engine nor build.
    if (error instanceof ApiError) return undefined;
    throw error;
  }
  if (!running) return own ? used && "local" : "removed";
  const { created } = await earlierBuild(builder.agent, running) ?? {};
  return isAfter(own?.Created, created) ? "local" : "running";
}
