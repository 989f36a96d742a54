/** `down --rmi`: removes a project's images from the connected engine, and its builds from the cluster. */
import { FleetError } from "@/src/base/errors.ts";
import { ApiError, ignoreMissing } from "@/src/client/client.ts";
import { builtImage, localImage, runsBuiltImage } from "@/src/core/stack/naming.ts";
import { heldName } from "@/src/features/images/model/engine_copy.ts";
import type { ListedImage } from "@/src/features/images/model/image.ts";
import { engineImage } from "@/src/features/stacks/build/client/existing_image.ts";
import { isClone } from "@/src/features/stacks/records/is_clone.client.ts";
import { copyOf } from "@/src/model/images/cluster_image.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { VerbContext } from "../verb.ts";
import type { Project } from "./project.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 100;
/** The time for this node to remove the containers that have stopped. */
const REMOVAL_MS = 30_000;

/**
 * Returns the function to call once the services are down.
 * @throws FleetError invalid; ApiError if the person may not use the engine
 */
export async function prepareImageRemoval(
  context: VerbContext,
  { name: stack, file, deployed }: Project,
  { keys, which }: { readonly keys: readonly string[]; readonly which: "local" | "all" },
): Promise<() => Promise<void>> {
  if (!file) throw new FleetError("invalid", "--rmi needs the project's files: name them with -f");
  if (which === "all" && await isClone(context.client, stack)) {
    throw new FleetError(
      "conflict",
      `${stack} is a clone, which shares images with its original: use --rmi local`,
    );
  }
  await context.client.get("/images/json", { query: { filters: '{"dangling":["true"]}' } });
  const chosen = Object.entries(file.services).filter(([key]) =>
    keys.length === 0 || keys.includes(key)
  );
  const going = chosen.map(([key]) => stackService(stack, key));
  const ids = deployed.filter(({ service }) => going.includes(service.Spec.Name!))
    .map(({ service }) => service.ID);
  return async () => {
    for (const [key, entry] of chosen) {
      if (which === "local" && entry.image !== undefined) continue;
      const local = localImage(stack, key, entry);
      if (!isImageReference(local)) continue;
      const stored = runsBuiltImage(entry, file) && taggedImage(builtImage(stack, key, entry));
      const ran = deployed.find((one) => one.key === key)?.service.Spec.TaskTemplate?.ContainerSpec
        ?.Image;
      const held = !local.includes("@") && copyOf(ran ?? "") && heldName(taggedImage(local));
      const names = [held, copyOf(ran ?? ""), stored, local, ran].filter(Boolean) as string[];
      if (!await removeNames(context, local, names, ids)) continue;
      if (stored) await removeStored(context, stored, going);
    }
  };
}

/** Returns false if a container of another service has the image. */
async function removeNames(
  { client, env, warn }: VerbContext,
  shown: string,
  names: readonly string[],
  serviceIds: readonly string[],
): Promise<boolean> {
  const isGoing = ({ Labels }: { Labels?: Record<string, string> }) =>
    serviceIds.includes(Labels?.["com.docker.swarm.service.id"] ?? "");
  const untilMs = env.now() + REMOVAL_MS;
  let isRemoved = false;
  for (const name of names) {
    const image = await engineImage(client, name);
    if (!image) continue;
    const users = async () =>
      (await client.get<{ ImageID: string; Labels?: Record<string, string> }[]>(
        "/containers/json?all=1",
      )).filter(({ ImageID }) => ImageID === image.Id);
    await poll(env, { everyMs: POLL_MS }, async () => {
      if ((await users()).some(isGoing) && env.now() < untilMs) return AGAIN;
    });
    const isFree = (await users()).length === 0 &&
      await client.remove(`/images/${name}`).catch(ignoreMissing).then(() => true, (error) => {
        if (error instanceof ApiError && error.status === 409) return false;
        throw error;
      });
    if (!isFree) {
      warn(`Image ${shown} is still in use`);
      return false;
    }
    isRemoved = true;
  }
  if (isRemoved) warn(`Image ${shown} Removed`);
  return true;
}

/** The stack's versions keep a build, so only force removes it. Other stacks keep theirs. */
async function removeStored(
  { client }: VerbContext,
  stored: string,
  going: readonly string[],
): Promise<void> {
  const [, name, tag = ""] = /^(.+):([^:]+)$/.exec(stored) ?? [];
  const all = await client.get<ListedImage[]>("/fleet/images");
  for (const { Name, Digest, Tags, Services } of all) {
    if (Name !== name || !Services.every((one) => going.includes(one))) continue;
    // An earlier build has lost the tag.
    const reference = Tags.includes(tag) ? stored : Tags.length === 0 && `${name}@${Digest}`;
    if (!reference) continue;
    await client.remove(`/fleet/images/${reference}`, { query: { force: "1" } })
      .catch(ignoreMissing);
  }
}
