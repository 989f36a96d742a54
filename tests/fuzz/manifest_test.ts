import assert from "node:assert/strict";
import { FleetError } from "../../src/base/errors.ts";
import { readManifest } from "../../src/core/images/manifest.ts";
import { isDigest } from "../../src/model/image.ts";
import { tryCases } from "./support/cases.ts";
import type { Draw } from "./support/cases.ts";

const TYPES = ["manifest", "index"].map((kind) => `application/vnd.oci.image.${kind}.v1+json`);
const ODD: unknown[] = [null, true, -1, 0.5, 2 ** 53, "", "../x", [], [null], {}, { toString: 1 }];
const WORDS = [...'[]{}",-\\', '{"a":', "null,", "1e999", '"__proto__":{},'];

function manifest(draw: Draw) {
  const mostly = (value: unknown) => draw.below(15) ? value : draw.oneOf(ODD);
  const part = () =>
    mostly({
      digest: mostly(`sha256:${`${draw.below(10)}`.repeat(64)}`),
      size: mostly(draw.below(1e9)),
      urls: mostly(undefined),
    });
  const parts = () => mostly(Array.from({ length: draw.below(4) }, part));
  const mediaType = mostly(draw.oneOf(TYPES));
  const json = JSON.stringify(
    mostly({ mediaType, config: part(), layers: parts(), manifests: parts() }),
  );
  return {
    type: draw.oneOf(["", "application/json", draw.mutated(draw.oneOf(TYPES), [";", " "])]),
    text: draw.below(2) ? json : draw.mutated(json, WORDS),
  };
}

Deno.test("any manifest gives valid descriptors or a short refusal", () =>
  tryCases(manifest, ({ text, type }) => {
    try {
      const { blobs, manifests } = readManifest(new TextEncoder().encode(text), type);
      for (const { Digest, Size } of [...blobs, ...manifests]) {
        assert(isDigest(Digest) && Number.isSafeInteger(Size) && Size >= 0, `${Digest}: ${Size}`);
      }
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      assert(error.message.length < 300, `a message of ${error.message.length} characters`);
    }
  }));
