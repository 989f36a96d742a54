/** Decides for which platforms, such as `linux/arm64`, a service's image is built. */
import { causeSuffix, FleetError, withCause } from "@/src/base/errors.ts";
import { usualArchitecture } from "@/src/model/nodes/architecture.ts";
import { usesContainerd } from "@/src/model/images/image_store.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import type { BuildContext } from "./build_context.ts";

/** The Docker Engine that runs the build, and whether the docker client has buildx. */
interface Tools {
  readonly client: ApiClient;
  readonly hasBuildx: boolean;
}

/**
 * Returns the platforms to build a service's image for. A multi-platform build needs buildx and the
 * containerd image store. If either is missing, and the cluster's nodes use exactly one of the
 * requested platforms, the image is built for that platform alone.
 * @throws FleetError invalid, naming the feature that the builder lacks
 */
export async function platformsToBuild(
  { client, warn }: Pick<BuildContext, "client" | "warn">,
  tools: Tools,
  service: string,
  wanted: readonly string[],
): Promise<readonly string[]> {
  const obstacle = wanted.length > 1 ? await obstacleOf(tools) : undefined;
  if (!obstacle) return wanted;
  const nodes = await client.get<ApiNode[]>("/nodes");
  const used = wanted.filter((platform) => nodes.some((node) => hasPlatform(node, platform)));
  const reason = `${obstacle.lack} for several platforms`;
  if (used.length === 1) {
    warn(
      withCause(`service ${service} is built only for ${used[0]}, which the nodes have`, reason),
    );
    return used;
  }
  throw new FleetError(
    "invalid",
    `service ${service} cannot be built for ${wanted.join(" and ")}${causeSuffix(reason)}; ` +
      `${obstacle.fix}, or name one platform`,
  );
}

/** What the builder lacks for a multi-platform build, and how to get it. Undefined if nothing. */
async function obstacleOf(
  { client, hasBuildx }: Tools,
): Promise<{ readonly lack: string; readonly fix: string } | undefined> {
  const { Name, DriverStatus } = await client.get<
    { readonly Name?: string; readonly DriverStatus?: readonly (readonly string[])[] | null }
  >("/info");
  if (!usesContainerd(DriverStatus)) {
    return {
      lack: `the engine of ${Name} needs the containerd image store`,
      fix: "turn it on, choose another engine with --build-on",
    };
  }
  return hasBuildx ? undefined : { lack: "docker needs buildx", fix: "install docker-buildx" };
}

/** `platform` has the form `os/architecture[/variant]`. Nodes do not report a variant. */
function hasPlatform({ Description }: ApiNode, platform: string): boolean {
  const [os, architecture] = platform.split("/");
  const { OS = "linux", Architecture } = Description?.Platform ?? {};
  return OS === os && usualArchitecture(Architecture) === usualArchitecture(architecture);
}
