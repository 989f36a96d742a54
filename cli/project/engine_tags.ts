/** Updates pull by digest and leave the engine's tags behind, but Docker Compose starts those. */
import { FleetError } from "../../src/base/errors.ts";
import { ignoreMissing } from "../../src/client/client.ts";
import { clusterImage, copyOf } from "../../src/model/cluster_image.ts";
import type { VerbContext } from "../verb.ts";

interface EngineImage {
  readonly Id: string;
  readonly Created: string;
  readonly RepoDigests?: readonly string[] | null;
}

/**
 * Moves the tag of each `name:tag@digest` to that image. No tag moves back, because other projects
 * may use it.
 * @throws FleetError unavailable
 */
export async function advanceTags(
  { client, env }: Pick<VerbContext, "client" | "env">,
  images: readonly string[],
): Promise<void> {
  const find = (name: string) =>
    client.get<EngineImage>(`/images/${name}/json`).catch(ignoreMissing);
  for (const image of new Set(images)) {
    const [, repo, tag, digest] = /^(.+):([^/:]+)@(.+)$/.exec(image) ?? [];
    if (!repo || !tag || !digest || clusterImage(image)) continue;
    const tagged = await find(`${repo}:${tag}`);
    if (tagged?.RepoDigests?.some((one) => one.endsWith(digest))) continue;
    // Only the cluster has an image that was built by hand.
    const names = [image, copyOf(image) ?? []].flat();
    let ran: EngineImage | undefined;
    for (const name of names) ran ??= await find(name);
    for (const name of names) {
      if (ran) break;
      const variables = { DOCKER_HOST: client.host, DOCKER_CONTEXT: "" };
      const output = (text: string) => void env.stderr.write(text);
      await env.runProgram("docker", ["pull", "-q", name], { variables, output });
      ran = await find(name);
    }
    if (tagged && !ran) {
      throw new FleetError(
        "unavailable",
        `${image} cannot be pulled, and Docker Compose would start another image on its data, so the stack stays: mend that, or run "docker rmi ${repo}:${tag}" to get the newest image`,
      );
    }
    if (!ran || (tagged && Date.parse(tagged.Created) > Date.parse(ran.Created))) continue;
    await client.post(`/images/${ran.Id}/tag`, { query: { repo, tag } });
  }
}
