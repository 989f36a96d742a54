import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { importClassic } from "./import_classic.ts";
import { importPacked } from "./import_packed.ts";
import type { ImportTarget, RegistryParts } from "./ports.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import type { ImportedLayers } from "../model/local_image.ts";
import { withoutBuildTag } from "../model/build_tag.ts";

/**
 * Answers `POST /v2/NAME/import/TAG`, fleet's addition to the registry protocol. It has the same
 * effect as running `docker push` for this image on this node, but is faster. The response has the
 * format of {@link resultLines}. After an error of the kind `unimplemented`, the client should let
 * the engine push the image.
 */
export function importImage(
  parts: RegistryParts,
  target: ImportTarget,
  signal: AbortSignal,
): Response {
  const { body, contentType } = resultLines(async () => {
    const source = `${IMAGE_REGISTRY}/${target.name}:${target.tag}`;
    const { Digest, ...layers } = await importFromEngine(parts, source, target, signal);
    // A build cannot look its digest up, because the registry does not keep its private tag.
    return withoutBuildTag(target.tag) === target.tag ? layers : { ...layers, Digest };
  });
  return new Response(ReadableStream.from(body), { headers: { "content-type": contentType } });
}

/** @throws FleetError unimplemented if only the engine can read `source` */
export async function importFromEngine(
  parts: RegistryParts,
  source: string,
  target: ImportTarget,
  signal: AbortSignal,
): Promise<ImportedLayers> {
  const image = await parts.local.open(source, signal);
  return "layers" in image
    ? await importClassic(parts, image, target, signal)
    : await importPacked(parts, image, target, signal);
}

const MAX_BUILD_MS = 24 * 3_600_000;

/**
 * Answers `POST /v2/NAME/built/TAG?ms=DURATION`, which fleet sends at the end of each of its builds.
 * @throws FleetError invalid
 */
export async function noteBuild(
  { local }: RegistryParts,
  { name, tag }: ImportTarget,
  { url, signal }: Request,
): Promise<Response> {
  const tookMs = Number(new URL(url).searchParams.get("ms"));
  if (withoutBuildTag(tag) === tag || !(tookMs > 0 && tookMs <= MAX_BUILD_MS)) {
    throw new FleetError("invalid", "a build needs its private tag, and a duration of up to a day");
  }
  await local.built?.(`${IMAGE_REGISTRY}/${name}:${tag}`, tookMs, signal);
  return Response.json({});
}
