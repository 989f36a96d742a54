/**
 * Provides Deno's executables for both release architectures, so that a machine of either
 * architecture can build fleet for both. The executables come from Deno's npm packages, which are
 * pinned by integrity hash.
 */
import { createHash } from "node:crypto";
import { run } from "./run.ts";

export const ARCHITECTURES = ["x86_64", "aarch64"] as const;
export type Architecture = typeof ARCHITECTURES[number];

/**
 * The version of Deno in the packages below; a new version needs new hashes (`npm view
 * PACKAGE@VERSION dist.integrity`).
 */
export const RUNTIME_VERSION = "2.9.6";
const PACKAGES: Readonly<Record<Architecture, { name: string; integrity: string }>> = {
  x86_64: {
    name: "@deno/linux-x64-glibc",
    integrity:
      "sha512-3md4TKLCuzsLDmfOoC5KN7NAZaxSVkMgm64vg6foD00JBADCpYS2/5QqXfzgnP5ZQz3iLP9vBQJtEgc116OAoQ==",
  },
  aarch64: {
    name: "@deno/linux-arm64-glibc",
    integrity:
      "sha512-poqhoH9B3nYloigEMPT5t8HY+wBeiuea1An5Q7fqgJzP0SYmWsoS/oUnWO/pEiA4ofzIBy1Elt/in58xKtxEoQ==",
  },
};

/**
 * Returns the path of Deno's executable for `arch`. npm downloads it into `cache` the first time.
 * @throws Error if npm fails, or returns a package that does not match the pinned hash
 */
export async function runtimeFor(arch: Architecture, cache: string): Promise<string> {
  const { name, integrity } = PACKAGES[arch];
  const deno = `${cache}/deno-${RUNTIME_VERSION}-${arch}`;
  if (await Deno.stat(deno).then(() => true, () => false)) return deno;
  await Deno.mkdir(cache, { recursive: true });
  const work = await Deno.makeTempDir({ dir: cache, prefix: "runtime-" });
  try {
    await run(["npm", "pack", "--silent", `${name}@${RUNTIME_VERSION}`], {
      cwd: work,
      stdout: "null",
    });
    const [file] = await Array.fromAsync(Deno.readDir(work));
    if (!file) throw new Error(`npm delivered no ${name}@${RUNTIME_VERSION}`);
    checkIntegrity(
      `${name}@${RUNTIME_VERSION}`,
      await Deno.readFile(`${work}/${file.name}`),
      integrity,
    );
    await run(["tar", "-C", work, "-xmzf", `${work}/${file.name}`, "package/deno"]);
    await Deno.chmod(`${work}/package/deno`, 0o755);
    await Deno.rename(`${work}/package/deno`, deno);
  } finally {
    await Deno.remove(work, { recursive: true });
  }
  return deno;
}

/** @throws Error unless `integrity` is the hash of `bytes`, in npm's format */
export function checkIntegrity(name: string, bytes: Uint8Array, integrity: string): void {
  const found = `sha512-${createHash("sha512").update(bytes).digest("base64")}`;
  if (found === integrity) return;
  throw new Error(`${name} is not the pinned package: its hash is ${found}, not ${integrity}`);
}
