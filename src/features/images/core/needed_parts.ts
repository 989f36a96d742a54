import { usualArchitecture } from "@/src/model/nodes/architecture.ts";
import type { View } from "@/src/model/view.ts";

/** The annotations with which an entry of an index names the manifest that it describes. */
const SUBJECTS = ["vnd.docker.reference.digest", "io.containerd.manifest.subject"];

interface Entry {
  readonly digest: string;
  readonly platform?: { readonly architecture?: string; readonly os?: string };
  readonly annotations?: Readonly<Record<string, string>>;
}

/**
 * The digests of the manifests in an index that the cluster's engines pull. Engine 29 pulls a
 * platform's attestations with it, and fails without them. Each counts as a pull.
 */
export function neededParts(
  view: View,
  index: Uint8Array,
): { readonly platforms: readonly string[]; readonly attestations: readonly string[] } {
  const { manifests } = JSON.parse(new TextDecoder().decode(index)) as { manifests: Entry[] };
  const wanted = new Set<string>();
  let needsAttestations = false;
  for (const { Description } of view.all("node")) {
    const { Architecture = "", OS = "linux" } = Description?.Platform ?? {};
    needsAttestations ||= !(parseInt(Description?.Engine?.EngineVersion ?? "") < 29);
    wanted.add(`${OS}/${usualArchitecture(Architecture)}`);
  }
  const platforms = manifests.filter(({ platform }) =>
    platform === undefined || wanted.has(`${platform.os}/${platform.architecture}`)
  ).map(({ digest }) => digest);
  const attestations = manifests.filter(({ digest, annotations }) =>
    needsAttestations && !platforms.includes(digest) &&
    SUBJECTS.some((key) => platforms.includes(annotations?.[key] ?? ""))
  ).map(({ digest }) => digest);
  return { platforms, attestations };
}
