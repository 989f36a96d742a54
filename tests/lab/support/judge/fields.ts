/** Turns all of `docker inspect` into facts, without what differs between any two containers. */
import type { Fact } from "./differences.ts";
import type { Service } from "./project.ts";

export type Inspection = Readonly<Record<string, unknown>> & { readonly Id: string };

/** These tell of the judge's own probes, and of the time that has passed. */
const PASSING = /^(ExecIDs|State\.(Pid|Health\.(Log|FailingStreak)))$/;
/** Like its id, these differ between two builds of one image. */
const MANIFEST = /^ImageManifestDescriptor\.(mediaType|size|annotations)$/;
/** Compose and the engine fill these lists in any order. */
const UNORDERED = /\.(Env|Binds|ExtraHosts|Ulimits|SecurityOpt|Links|Aliases|DNSNames)$/;
/** In these maps, a key without a value counts. */
const SETS = /\.(Labels|ExposedPorts|Ports|Volumes|Tmpfs|Annotations)$/;

/** Two spellings that the engine reads alike become one. */
const SPELLINGS: readonly (readonly [RegExp, string])[] = [
  [/(?<="(no-new-privileges|apparmor|seccomp|label)):/g, "="],
  [/(?<="Isolation":")default/g, ""],
  [/(?<="HostIp":")0\.0\.0\.0/g, ""],
  [/(?<="\d+)(?=":\{\})/g, "/tcp"],
];
const CHANCE: readonly (readonly [RegExp, string])[] = [
  [/\b[0-9a-f]{64}\b|(?<=["/])[0-9a-f]{12}(?=")/g, "ID"],
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/(?<=")([0-9a-f]{2}:){5}[0-9a-f]{2}(?=")/g, "MAC"],
];

/**
 * Returns a fact for each field with a value, such as `HostConfig.Memory` or `Mounts./data.RW`.
 * @param names words for what belongs to one side, such as `{ PROJECT: "p7" }`
 */
export function fieldFacts(
  service: Service,
  inspection: Inspection,
  names: Readonly<Record<string, string>>,
): Fact[] {
  const own = Object.entries(names).map(([word, name]) =>
    [new RegExp(`(?<![a-z0-9])${RegExp.escape(name)}(?![a-z0-9])`, "g"), word] as const
  );
  const text = [...own, ...SPELLINGS, ...CHANCE].reduce(
    (text, [pattern, word]) => text.replaceAll(pattern, word),
    JSON.stringify(inspection),
  );
  return Object.entries(JSON.parse(text)).flatMap(([key, value]) => leaves(key, value))
    .map(([detail, value]) => ({ aspect: "field", service, detail, value }));
}

/** The engine writes no value as `null`, `""`, `[]`, `{}` or not at all. */
function leaves(path: string, value: unknown): [path: string, value: string][] {
  if (value === null || value === "" || PASSING.test(path) || MANIFEST.test(path)) return [];
  if (typeof value !== "object") return [[path, String(value)]];
  if (!Array.isArray(value)) {
    return Object.entries(value).flatMap(([key, inner]) => {
      const found = leaves(`${path}.${key}`, inner);
      return found.length === 0 && SETS.test(path) ? [[`${path}.${key}`, ""]] : found;
    });
  }
  if (path.endsWith("Mounts")) {
    return value.flatMap((mount) => leaves(`${path}.${mount.Destination ?? mount.Target}`, mount));
  }
  const items = value.map((item) => JSON.stringify(item));
  if (UNORDERED.test(path)) items.sort();
  return items.length === 0 ? [] : [[path, `[${items.join(",")}]`]];
}
