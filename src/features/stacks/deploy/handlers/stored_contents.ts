/** Replaces the digests of a request by the contents that the stack has stored. */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { digestOf } from "@/src/base/digest.ts";
import { fileIds } from "@/src/model/files/file_versions.ts";
import type { Infer } from "@/src/model/json.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf, stackOf } from "../../records/core/stack_services.ts";
import {
  contentsOf,
  pathKey,
  type RequestWithDigests,
  withContents,
} from "../../request/digests.model.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { contentOf } from "../../versions/model/stack_lookups.ts";

/** Returns the whole request, or the keys of the contents that the client must send. */
export async function withStoredContents(
  { own }: RouteParts,
  stack: string,
  { Digests, ...request }: Infer<typeof RequestWithDigests>,
  signal: AbortSignal,
): Promise<DeployRequest | { readonly Lacks: string[] }> {
  if (!Digests) return request;
  const { value: stored } = await own.read((view) => storedContents(view, stack), signal);
  const contents = contentsOf(request);
  const Lacks: string[] = [];
  for (const [key, digest] of Object.entries(Digests)) {
    const content = stored.get(key);
    if (content !== undefined && await digestOf(content) === digest) contents.set(key, content);
    else Lacks.push(key);
  }
  return Lacks.length > 0 ? { Lacks } : withContents(request, contents);
}

/**
 * The contents of the stack's own services by their keys. A digest tests a guess, so this has only
 * what the stack's deployers can read in its containers anyway.
 */
function storedContents(view: View, stack: string): Map<string, string> {
  const contents = new Map<string, string>();
  const containers = servicesOf(view, stack).map(({ Spec }) => Spec.TaskTemplate?.ContainerSpec);
  for (const kind of ["secret", "config"] as const) {
    for (const id of containers.flatMap((container) => fileIds(container, kind))) {
      const file = view.get(kind, id);
      if (file?.Spec.Data === undefined || stackOf(file) !== stack) continue;
      contents.set(`${kind} ${file.Spec.Name}`, file.Spec.Data);
    }
  }
  const version = currentVersion(view, stack);
  for (const { Source, Parts } of version?.Folder?.Paths ?? []) {
    const packed = contentOf(view, version!, Parts);
    if (packed) contents.set(pathKey(Source), packed);
  }
  return contents;
}
