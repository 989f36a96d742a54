import { deepStrictEqual, throws } from "node:assert/strict";
import { readManifest } from "./manifest.ts";

const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
const bytes = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const DOCKER = "application/vnd.docker.distribution.manifest.v2+json";
const INDEX = "application/vnd.oci.image.index.v1+json";

Deno.test("a manifest's files are its configuration and its layers, each once", () => {
  const layer = { digest: digest("b"), size: 7 };
  const manifest = bytes({ config: { digest: digest("a"), size: 3 }, layers: [layer, layer] });
  deepStrictEqual(readManifest(manifest, `${DOCKER}; charset=utf-8`), {
    mediaType: DOCKER,
    blobs: [{ Digest: digest("a"), Size: 3 }, { Digest: digest("b"), Size: 7 }],
    manifests: [],
  });
});

Deno.test("only layers that are stored elsewhere are left out", () => {
  const [here, there] = [["b", []], ["c", ["https://example.com/c"]]].map(([letter, urls]) => ({
    ...{ digest: digest(letter as string), size: 7, urls },
  }));
  const manifest = bytes({ config: { digest: digest("a"), size: 3 }, layers: [here, there] });
  deepStrictEqual(readManifest(manifest, DOCKER).blobs.map(({ Digest }) => Digest), [
    digest("a"),
    digest("b"),
  ]);
});

Deno.test("an index names its manifests, attestations included, and may contain its type", () => {
  const manifests = [
    { digest: digest("c"), size: 1 },
    { digest: digest("d"), size: 1, platform: { architecture: "unknown", os: "unknown" } },
  ];
  deepStrictEqual(readManifest(bytes({ mediaType: INDEX, manifests }), ""), {
    mediaType: INDEX,
    blobs: [],
    manifests: [{ Digest: digest("c"), Size: 1 }, { Digest: digest("d"), Size: 1 }],
  });
});

Deno.test("an invalid manifest is refused with the reason", () => {
  const cases: readonly (readonly [unknown, string, RegExp])[] = [
    ["{", DOCKER, /not a JSON object/],
    [{}, "text/plain", /type "text\/plain" are not supported: push the image with Docker 20\.10/],
    [{ config: {}, layers: [] }, DOCKER, /config have no valid digest/],
    [{ manifests: [{ digest: "sha256:../x", size: 1 }] }, INDEX, /manifests have no valid digest/],
    [{ manifests: {} }, INDEX, /manifests are not a list/],
  ];
  for (const [value, type, pattern] of cases) {
    throws(() => readManifest(bytes(value), type), pattern);
  }
  throws(() => readManifest(new Uint8Array([0xff]), DOCKER), /not JSON/);
});
