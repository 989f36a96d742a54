import assert from "node:assert/strict";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { CliCluster } from "@/tests/support/cli_cluster.ts";

const Name = `${IMAGE_REGISTRY}/solo`;
const digest = (letter: string) => `sha256:${letter.repeat(64)}`;

/** Deploys after each of the pushes a, a and b, and returns the images that were sent. */
async function sent(command: string, image: string, isPublic = false): Promise<unknown[]> {
  let Digest = "";
  await using cluster = new CliCluster({
    engine(path) {
      if (path.startsWith(`/distribution/${Name}`)) return { Descriptor: { digest: Digest } };
      if (path.startsWith("/distribution/") && isPublic) {
        return { Descriptor: { digest: digest("c") } };
      }
      // With containerd's store, an image has a digest that no registry has served.
      if (path.startsWith("/images/")) {
        return { RepoDigests: [`solo@${digest("d")}`, `${Name}@${digest("a")}`] };
      }
    },
  });
  const text = `services: {app: {image: '${image}'}}`;
  const files = { "compose.yaml": text, "/work/compose.yaml": text };
  for (const letter of "aab") {
    Digest = digest(letter);
    const MediaType = "application/vnd.oci.image.manifest.v1+json";
    const Blobs = [{ Digest: digest("e"), Size: 1 }];
    await cluster.api.backend.call("image.put", {
      image: { Name: "solo", Tag: "1", Digest, MediaType, Size: 1, Blobs, Manifests: [] },
      nodeId: "node1",
    });
    const { code, err } = await cluster.fleet(command, { files });
    assert.equal(code, 0, err);
  }
  return cluster.writes.flatMap(({ method, args }) =>
    method === "service.create" || method === "service.update"
      ? args.spec.TaskTemplate?.ContainerSpec?.Image
      : []
  );
}

for (const command of ["stack deploy --detach shop", "up -d -p shop"]) {
  Deno.test(`${command} runs a new push, under either name`, async () => {
    assert.deepEqual(await sent(command, "solo:1"), ["solo:1", "solo:1"]);
    assert.deepEqual(
      await sent(command, `${Name}:1`),
      ["a", "b"].map((one) => `${Name}:1@${digest(one)}`),
    );
  });

  Deno.test(`${command} leaves a public image alone after a push`, async () => {
    assert.deepEqual(await sent(command, "solo:1", true), [`solo:1@${digest("c")}`]);
  });
}
