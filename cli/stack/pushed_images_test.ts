import assert from "node:assert/strict";
import { IMAGE_REGISTRY } from "../../src/model/cluster_image.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { emptyCluster } from "../../tests/support/stack_recorder.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

const Name = `${IMAGE_REGISTRY}/solo`;
const digest = (letter: string) => `sha256:${letter.repeat(64)}`;

/** Deploys after each of the pushes a, a and b, and returns the images that were sent. */
async function sent(command: string, image: string, isPublic = false): Promise<unknown[]> {
  const specs: ServiceSpec[] = [];
  let Digest = "";
  await using agent = new FakeAgent((request) => {
    const { path, method, body } = request;
    if (path === "/fleet/images") return [{ Name, Digest, Tags: ["1"] }];
    if (path.startsWith(`/distribution/${Name}`)) return { Descriptor: { digest: Digest } };
    if (path.startsWith("/distribution/") && isPublic) {
      return { Descriptor: { digest: digest("c") } };
    }
    // With containerd's store, an image has a digest that no registry has served.
    if (path.startsWith("/images/")) {
      return { RepoDigests: [`solo@${digest("d")}`, `${Name}@${digest("a")}`] };
    }
    if (path === "/services") {
      return specs.slice(-1).map((Spec) => ({ ID: "s", Version: { Index: 1 }, Spec }));
    }
    if (method !== "POST" || !path.startsWith("/services/")) return emptyCluster(request);
    specs.push(body as ServiceSpec);
    return { ID: "s" };
  });
  const text = `services: {app: {image: '${image}'}}`;
  const files = { "compose.yaml": text, "/work/compose.yaml": text };
  for (const letter of "aab") {
    Digest = digest(letter);
    await runFleet(command.split(" "), { host: agent.host, files });
  }
  return specs.map(({ TaskTemplate }) => TaskTemplate?.ContainerSpec?.Image);
}

for (const command of ["stack deploy --detach shop", "up -d -p shop --wait-timeout 1"]) {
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
