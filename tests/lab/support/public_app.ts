/** An image as Docker Hub has them, and what its pulls have cost. */
import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { CountedRegistry } from "../../support/counted_registry.ts";

const FILLING_BYTES = 4 * 1024 * 1024;

/** Pushes busybox with random bytes, for two platforms. Returns the digest. */
export async function pushApp(registry: CountedRegistry, image: string): Promise<string> {
  const folder = await Deno.makeTempDir();
  try {
    const make = `cd "$0"; mkdir bin; cp "$(command -v busybox)" bin/sleep
      head -c ${FILLING_BYTES} /dev/urandom >filling; tar -cf layer.tar bin filling`;
    await must(["sh", "-ec", make, folder]);
    const variant = { env: ["PATH=/bin"], layer: await Deno.readFile(`${folder}/layer.tar`) };
    return await registry.push(image, { amd64: variant, arm64: variant });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Counts the requests since the last call. Docker Hub's limit counts `gets`. */
export function countPulls(
  registry: CountedRegistry,
): { gets: number; heads: number; requests: number; bytes: number } {
  const all = registry.take();
  const count = (wanted: string) =>
    all.filter(({ method, path }) => method === wanted && path.includes("/manifests/")).length;
  const bytes = all.reduce((sum, { bytes }) => sum + bytes, 0);
  return { gets: count("GET"), heads: count("HEAD"), requests: all.length, bytes };
}
