import { FleetError, messageOf } from "@/src/base/errors.ts";
import { ApiError } from "@/src/client/client.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { chooseBuilder } from "@/src/features/stacks/build/client/choose_builder.ts";
import { pushByEngine } from "@/src/features/stacks/build/client/send_image.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { EXIT } from "../exit_codes.ts";
import { registryAuth } from "../registry_auth.ts";
import type { VerbContext } from "../verb.ts";

/** Pushes the built images of services from the engine to their registries. Returns the exit code. */
export async function pushImages(
  context: VerbContext,
  { services }: StackFile,
  keys: readonly string[],
  { buildOn, quiet }: { readonly buildOn?: string; readonly quiet?: boolean },
): Promise<number> {
  const say = quiet ? () => {} : context.warn;
  const names = new Set(keys.flatMap((key) => {
    const { image, build } = services[key]!;
    if (image !== undefined && build) return [image, ...build.tags ?? []];
    say(`${key} Skipped`);
    return [];
  }));
  if (names.size === 0) return EXIT.ok;
  const builder = await chooseBuilder(context, buildOn);
  let code: number = EXIT.ok;
  try {
    for (const image of names) {
      const [, name = image, tag = ""] = /^(.+):([^:/]+)$/.exec(taggedImage(image)) ?? [];
      say(`${image} Pushing`);
      try {
        await pushByEngine(builder.client, name, tag, await registryAuth(context.env, image));
        say(`${image} Pushed`);
      } catch (error) {
        if (!(error instanceof ApiError || error instanceof FleetError)) throw error;
        context.warn(`error: ${messageOf(error)}`);
        code = EXIT.failed;
      }
    }
  } finally {
    builder.close();
  }
  return code;
}
