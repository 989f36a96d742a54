/**
 * The two effects of the check for newer images: it opens an image's repository in its registry,
 * and it filters tags with the regular expressions from a service's labels, under a time limit.
 */
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { openPublic } from "@/src/adapters/registry/public_registry.ts";
import { loginInHeader } from "@/src/model/images/registry_login.ts";
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import type { TagFilter } from "./core/watched_services.ts";

/** The time limit. A person's regular expression can take years, and would block the leader. */
const MATCH_MS = 100;
/** The script runs in a context of its own, because only that can be stopped at a time limit. */
const MATCH = `{
  const included = include.map((pattern) => new RegExp(pattern));
  const excluded = exclude.map((pattern) => new RegExp(pattern));
  const matches = (patterns, tag) => patterns.some((pattern) => pattern.test(tag));
  tags.filter((tag) => (included.length === 0 || matches(included, tag)) && !matches(excluded, tag));
}`;

type ClusterLogin = (
  image: string,
  signal: AbortSignal,
) => Promise<{ readonly auth: string } | undefined>;

/** Reaches registries with the engine's settings. */
export function registriesOf(engine: EngineApi, clusterLogin: ClusterLogin) {
  return {
    /** `auth` is a service's X-Registry-Auth. Without it, the cluster's login is used. */
    async open(
      image: string,
      auth: string | undefined,
      signal: AbortSignal,
    ): Promise<RemoteRepository> {
      const login = loginInHeader(auth) ?? loginInHeader((await clusterLogin(image, signal))?.auth);
      return await openPublic(engine, image, login, signal);
    },
    /** The tags that pass the filter. Undefined if a pattern is invalid or too slow. */
    async match(
      tags: readonly string[],
      filter: TagFilter,
    ): Promise<readonly string[] | undefined> {
      const { runInNewContext } = await import("node:vm");
      try {
        return [...runInNewContext(MATCH, { tags, ...filter }, { timeout: MATCH_MS })];
      } catch {
        return undefined;
      }
    },
  };
}
