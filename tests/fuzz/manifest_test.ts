import assert from "node:assert/strict";
import { readManifest } from "@/src/features/images/core/manifest.ts";
import { type Dice, fuzzTexts, refusal } from "../support/fuzzed_text.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

const TYPES = ["manifest", "index"].map((kind) => `application/vnd.oci.image.${kind}.v1+json`);
const ODD: unknown[] = [null, true, -1, 0.5, 2 ** 53, "", "../x", [], [null], {}, { toString: 1 }];
const WORDS = [...'[]{}",-\\', '{"a":', "null,", "1e999", '"__proto__":{},'];

function manifest(dice: Dice) {
  const mostly = (value: unknown) => dice.below(15) ? value : dice.pick(ODD);
  const part = () =>
    mostly({
      digest: mostly(`sha256:${`${dice.below(10)}`.repeat(64)}`),
      size: mostly(dice.below(1e9)),
      urls: mostly(undefined),
    });
  const parts = () => mostly(Array.from({ length: dice.below(4) }, part));
  const mediaType = mostly(dice.pick(TYPES));
  const json = JSON.stringify(
    mostly({ mediaType, config: part(), layers: parts(), manifests: parts() }),
  );
  return {
    type: dice.pick(["", "application/json", ...TYPES, dice.mutated(dice.pick(TYPES), [";", " "])]),
    text: dice.below(2) ? json : dice.mutated(json, WORDS),
  };
}

Deno.test("any manifest gives valid descriptors or a short refusal", () =>
  fuzzTexts(3_000, manifest, async ({ text, type }) => {
    try {
      const { blobs, manifests } = readManifest(new TextEncoder().encode(text), type);
      for (const { Digest, Size } of [...blobs, ...manifests]) {
        assert(isDigest(Digest) && Number.isSafeInteger(Size) && Size >= 0, `${Digest}: ${Size}`);
      }
    } catch (error) {
      const { length } = refusal(error);
      assert(length < 300, `a message of ${length} characters`);
    }
  }));
