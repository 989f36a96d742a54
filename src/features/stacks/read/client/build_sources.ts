/**
 * Decides which services with `build:` are pulled instead of built. It runs when a project's files
 * are read, before any build.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ServiceEntry, StackFile } from "@/src/core/stack/stack_file.ts";
import type { FileContext } from "./file_context.ts";

/**
 * Removes `build:` from services whose image must be pulled instead. With `--build=false`, all
 * images are pulled. Otherwise an image is pulled if its build folder is missing on this machine,
 * as is common with a published compose file.
 * @param unbuilt the services that keep their `build:` although they have no sources
 * @throws FleetError invalid if such a service has no image
 */
export async function withSources(
  { env, warn }: FileContext,
  file: StackFile,
  mayBuild: boolean,
  unbuilt: readonly string[] = [],
): Promise<StackFile> {
  const services: Record<string, ServiceEntry> = {};
  for (const [name, entry] of Object.entries(file.services)) {
    const { build, ...withoutBuild } = entry;
    if (!build || unbuilt.includes(name) || (mayBuild && await env.exists(build.context))) {
      services[name] = entry;
      continue;
    }
    if (entry.image === undefined) {
      throw new FleetError(
        "invalid",
        mayBuild
          ? `service ${name}: ${build.context} has no sources`
          : `service ${name} has only build: and no image; deploy it without --build=false`,
      );
    }
    if (mayBuild) {
      warn(`service ${name}: ${build.context} does not exist, so ${entry.image} is pulled`);
    }
    services[name] = withoutBuild;
  }
  return { ...file, services };
}

/** The services with `build:` whose Dockerfile or build folder this machine lacks. */
export async function withoutSources({ env }: FileContext, file: StackFile): Promise<string[]> {
  const names: string[] = [];
  for (const [name, { build }] of Object.entries(file.services)) {
    // Any other context is a URL.
    if (!build?.context.startsWith("/")) continue;
    const { context, dockerfile = "Dockerfile", dockerfile_inline } = build;
    const path = dockerfile.startsWith("/") ? dockerfile : `${context}/${dockerfile}`;
    if (!await env.exists(dockerfile_inline === undefined ? path : context)) names.push(name);
  }
  return names;
}
