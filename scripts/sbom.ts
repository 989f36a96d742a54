/** Generates a release's software bill of materials in CycloneDX 1.5 format, for scanners. */

interface Lock {
  readonly npm?: Readonly<
    Record<string, { readonly integrity?: string; readonly dependencies?: readonly string[] }>
  >;
  readonly workspace?: { readonly dependencies?: readonly string[] };
}

/** Packages for tests and builds. The executable contains neither them nor their dependencies. */
const DEVELOPMENT = ["axe-core", "dockerode", "fast-check", "playwright-core", "terser"];

/**
 * Builds a CycloneDX document that lists Deno and the packages in the lock file, with their pinned
 * checksums. The packages in {@link DEVELOPMENT} are left out.
 */
export function softwareBillOfMaterials(version: string, lock: Lock, deno: string): object {
  const libraries = releasedPackages(lock).map((key) => {
    // Drop the peer dependencies, which follow an underscore in the key.
    const [id = ""] = key.split("_");
    const at = id.lastIndexOf("@");
    const [name, release] = [id.slice(0, at), id.slice(at + 1)];
    const [algorithm, value = ""] = (lock.npm?.[key]?.integrity ?? "").split("-", 2);
    return {
      type: "library",
      name,
      version: release,
      purl: `pkg:npm/${name.replace("@", "%40")}@${release}`,
      ...(algorithm === "sha512" ? { hashes: [{ alg: "SHA-512", content: hex(value) }] } : {}),
    };
  });
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { type: "application", name: "fleet", version } },
    components: [{ type: "platform", name: "deno", version: deno }, ...libraries],
  };
}

/** Returns the sorted lock file keys of the program's direct and transitive dependencies. */
function releasedPackages({ npm = {}, workspace }: Lock): string[] {
  const keys = Object.keys(npm);
  const direct = (workspace?.dependencies ?? []).map((specifier) => specifier.replace("npm:", ""));
  const found = new Set<string>();
  const add = (wanted: string): void => {
    // `wanted` includes a version only if the lock file has several versions of the package.
    const key = keys.find((key) =>
      key === wanted || key.startsWith(`${wanted}@`) || key.startsWith(`${wanted}_`)
    );
    if (key === undefined) throw new Error(`deno.lock lacks ${wanted}: run "deno install"`);
    if (found.has(key)) return;
    found.add(key);
    npm[key]?.dependencies?.forEach(add);
  };
  direct.filter((id) => !DEVELOPMENT.includes(id.slice(0, id.lastIndexOf("@")))).forEach(add);
  return [...found].sort();
}

function hex(base64: string): string {
  return [...atob(base64)].map((char) => char.charCodeAt(0).toString(16).padStart(2, "0")).join("");
}
