/** A stack runs digests, but Docker Compose starts the images that the engine's tags have. */
import { FleetError } from "@/src/base/errors.ts";
import { ignoreMissing } from "@/src/client/client.ts";
import { filtersText } from "@/src/client/query.ts";
import { builtImage, localImage } from "@/src/core/stack/naming.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import {
  haveSameContent,
  type InspectedContent,
} from "@/src/features/stacks/build/client/earlier_build.ts";
import { copyOf } from "@/src/model/images/cluster_image.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { VerbContext } from "../verb.ts";
import type { EjectPlan } from "@/src/features/stacks/takeover/eject.model.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

type Context = Pick<VerbContext, "client" | "env">;

interface EngineImage extends InspectedContent {
  readonly Id: string;
  readonly Created: string;
}

/** A service, the tag that Compose starts for it, and the image that it has run last. */
interface TagUse {
  readonly service: string;
  readonly tag: string;
  readonly image: string;
  /** Whether the service's last update was undone, so that another try is no advice. */
  readonly wasUndone?: boolean;
}

/** Leaves out the services for which the file names a digest, or another image than the last. */
export function tagUses(
  stack: string,
  { services }: Pick<StackFile, "services">,
  { Images: images, Undone = {} }: Pick<EjectPlan, "Images" | "Undone">,
): TagUse[] {
  return Object.entries(services).flatMap(([key, entry]) => {
    const service = stackService(stack, key);
    const [tag, image] = [taggedImage(localImage(stack, key, entry)), images[service]];
    if (!image || tag.includes("@")) return [];
    const names = [tag, taggedImage(builtImage(stack, key, entry))];
    if (!names.includes(taggedImage(withoutDigest(image)))) return [];
    return { service, tag, image, ...(Object.hasOwn(Undone, service) && { wasUndone: true }) };
  });
}

/** @throws FleetError conflict if the files still name the tag of an update that was undone */
export function checkNoUndoneTag(
  stack: string,
  { services }: Pick<StackFile, "services">,
  { Images, Undone = {} }: Pick<EjectPlan, "Images" | "Undone">,
): void {
  const tagOf = (image = "") => image && taggedImage(withoutDigest(image));
  for (const [key, entry] of Object.entries(services)) {
    const service = stackService(stack, key);
    const named = tagOf(localImage(stack, key, entry));
    const running = tagOf(Images[service]);
    if (named !== tagOf(Undone[service]) || named === running || running === "") continue;
    throw new FleetError(
      "conflict",
      `Docker Compose would start ${named}, whose update was undone, so the stack stays: write "image: ${running}" for ${key} in the file first`,
    );
  }
}

/**
 * Changes nothing. No tag moves back, because other projects may use it.
 * @throws FleetError conflict if a tag has an image that may be newer than that of its service
 */
export async function checkTags(context: Context, uses: readonly TagUse[]): Promise<void> {
  for (const use of uses) {
    const { service, tag } = use;
    const [tagged, ran] = await Promise.all([find(context, tag), findRan(context, use)]);
    if (!tagged || !ran || haveSameContent(tagged, ran) || isNewer(ran, tagged)) continue;
    const id = ran.Id.replace("sha256:", "").slice(0, 12);
    const moveBack = `move the tag back for all projects with "docker tag ${id} ${tag}"`;
    const advice = use.wasUndone
      ? `its update was undone, so ${moveBack}`
      : `update it with "fleet up" or "fleet stack update" first, or ${moveBack}`;
    throw new FleetError(
      "conflict",
      `Docker Compose would start another ${tag} than ${service} has run, so the stack stays: ${advice}`,
    );
  }
}

/**
 * Moves each tag forward to the image that its service has run.
 * @throws FleetError unavailable, and conflict as {@link checkTags}
 */
export async function advanceTags(context: Context, uses: readonly TagUse[]): Promise<void> {
  const { client, env } = context;
  for (const use of uses.filter(({ image }) => image.includes("@"))) {
    const tagged = await find(context, use.tag);
    let ran = await findRan(context, use);
    let said = "";
    for (const name of namesOf(use)) {
      if (ran) break;
      const variables = { DOCKER_HOST: client.host, DOCKER_CONTEXT: "" };
      const output = (text: string) => void (said += text);
      await env.runProgram("docker", ["pull", "-q", name], { variables, output });
      ran = await find(context, name);
    }
    if (!ran) env.stderr.write(said);
    if (tagged && !ran) {
      throw new FleetError(
        "unavailable",
        `${use.image} cannot be pulled, and Docker Compose would start another image on its data, so the stack stays: mend that, or run "docker rmi ${use.tag}" to get the newest image`,
      );
    }
    if (!ran || tagged && (haveSameContent(tagged, ran) || !isNewer(ran, tagged))) continue;
    const [, repo, tag] = /^(.+):(.+)$/.exec(use.tag)!;
    await client.post(`/images/${ran.Id}/tag`, { query: { repo, tag } });
  }
  await checkTags(context, uses);
}

/** Builds that add no file have the date of their base, so equal dates tell nothing. */
const isNewer = (a: EngineImage, b: EngineImage): boolean =>
  Date.parse(a.Created) > Date.parse(b.Created);

/** Only the cluster has an image that was built by hand. */
const namesOf = ({ image }: TagUse): string[] => [image, copyOf(image) ?? []].flat();

const find = ({ client }: Context, name: string): Promise<EngineImage | undefined> =>
  client.get<EngineImage>(`/images/${name}/json`).catch(ignoreMissing);

async function findRan(context: Context, use: TagUse): Promise<EngineImage | undefined> {
  const digest = digestIn(use.image);
  if (!digest) {
    const filters = filtersText([], { label: [`com.docker.swarm.service.name=${use.service}`] });
    const [container] = await context.client.get<{ ImageID: string }[]>("/containers/json", {
      query: { filters },
    });
    return container && await find(context, container.ImageID);
  }
  let ran: EngineImage | undefined;
  // In containerd's store, an image whose tag has moved has only its id, which is its digest.
  for (const name of [...namesOf(use), digest]) ran ??= await find(context, name);
  return ran;
}
