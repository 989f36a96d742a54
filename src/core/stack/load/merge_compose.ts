/**
 * Merges compose files as Docker Compose does. It starts from the result of `merge.ts`, and
 * corrects the keys that Compose treats differently.
 */
import { mergeFiles, mergeMaps, mergeServices } from "./merge.ts";
import { filterValues } from "../../../base/records.ts";
import type { FileUse, ServiceEntry, StackFile } from "../stack_file.ts";

/** A later declaration adds to the earlier one, so that a volume keeps its `name`, for example. */
export function mergeComposeFiles(files: readonly StackFile[]): StackFile {
  return files.reduce((base, over) => ({
    ...mergeFiles([base, over]),
    services: mergeMaps(base.services, over.services, mergeComposeServices),
    networks: mergeDeeply(base.networks, over.networks),
    volumes: mergeDeeply(base.volumes, over.volumes),
  }));
}

/** Lists in which Compose keeps each value once. */
const UNIQUE_LISTS = [
  "cap_add",
  "cap_drop",
  "dns",
  "dns_opt",
  "dns_search",
  "extra_hosts",
] as const;

export function mergeComposeServices(base: ServiceEntry, over: ServiceEntry): ServiceEntry {
  const merged = mergeServices(base, over);
  for (const key of UNIQUE_LISTS) {
    if (merged[key]) merged[key] = [...new Set(merged[key])];
  }
  if (merged.secrets) merged.secrets = mergeByTarget("/run/secrets/", base.secrets, over.secrets);
  if (merged.configs) merged.configs = mergeByTarget("/", base.configs, over.configs);
  if (base.networks && over.networks) merged.networks = mergeDeeply(base.networks, over.networks);
  if (base.build && merged.build) {
    // `mergeServices` has already chosen the Dockerfile.
    const { dockerfile: _file, dockerfile_inline: _inline, ...earlier } = base.build;
    merged.build = mergeDeeply(earlier, merged.build);
  }
  return merged;
}

/** A later secret or config replaces the one at the same path. Relative paths are in `folder`. */
function mergeByTarget(folder: string, base: FileUse[] = [], over: FileUse[] = []): FileUse[] {
  const pathOf = ({ source, target = source }: FileUse) =>
    target.startsWith("/") ? target : folder + target;
  return [...new Map([...base, ...over].map((use) => [pathOf(use), use])).values()];
}

/** Merges mappings key by key, and joins lists of texts. Other values are replaced. */
function mergeDeeply<T>(base: T, over: T): T {
  if (Array.isArray(base) && Array.isArray(over)) {
    return typeof base[0] === "string" ? [...new Set([...base, ...over])] as T : over;
  }
  return isMapping(base) && isMapping(over)
    ? mergeMaps<unknown>(base, over, mergeDeeply) as T
    : over;
}

const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null;

/** Drops the secrets and configs that no service uses: Compose does not open their files. */
export function withoutUnusedFiles(file: StackFile): StackFile {
  const services = Object.values(file.services);
  // `bases` are inactive services whose images other builds need, so only their builds count.
  const builds = [...services, ...Object.values(file.bases ?? {})].map((entry) => entry.build);
  const usedSecrets = new Set([
    ...services.flatMap((entry) => sourcesOf(entry.secrets)),
    ...builds.flatMap((build) => sourcesOf(build?.secrets)),
  ]);
  const usedConfigs = new Set(
    services.flatMap((entry) => [...sourcesOf(entry.configs), entry.credential_spec?.config]),
  );
  return {
    ...file,
    secrets: filterValues(file.secrets, (_, key) => usedSecrets.has(key)),
    configs: filterValues(file.configs, (_, key) => usedConfigs.has(key)),
  };
}

const sourcesOf = (uses: readonly FileUse[] = []): string[] => uses.map((use) => use.source);
