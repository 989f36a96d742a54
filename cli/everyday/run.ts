import { FleetError } from "@/src/base/errors.ts";
import { getNode } from "@/src/client/nodes.ts";
import { defineCreate, verb as create } from "../service/create.ts";
import type { CreateFlags } from "../spec/service_flags.ts";
import type { Verb, VerbContext } from "../verb.ts";
import {
  isContainersV,
  mountText,
  parseShortVolume,
  type ShortVolume,
} from "../spec/short_volume.ts";
import { RELABEL_LABEL } from "@/src/model/containers/bind_settings.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";

type Flags = CreateFlags & {
  readonly rename?: string;
  readonly node?: string;
  readonly volume?: readonly ShortVolume[];
};

export const verb: Verb<Flags> = {
  define(command) {
    defineCreate(command).usage("[options] IMAGE [options] [--] [COMMAND] [ARG...]")
      .endFlagsAfterOwn(isContainersV)
      .list(
        "-v, --volume <list>",
        "Mount a volume or a node's path (data:/data, /srv/www:/www:ro)",
        parseShortVolume,
      )
      .value("-r, --rename <name>", "The same as --name")
      .value("--node <node>", "Run on this node only (host name, id, or self)")
      .addHelpText(
        "after",
        "\nOptions may come before the image or directly after it. The first word after the image that is not an\n" +
          "option starts the container's command. Put -- before a command that itself starts with an option.",
      )
      .examples(
        "fleet run nginx -r web -p 8080:80",
        "fleet run --domain photos.example.com:8000 example/photos",
        "fleet run redis:7 -r cache -- redis-server --maxmemory 100mb",
        "fleet run --node h2 -r db -v db:/var/lib/postgresql/data -e POSTGRES_PASSWORD=x postgres:17",
      );
  },
  async run(context, [image = "", ...words], { rename, node, volume = [], ...flags }) {
    const args = [image, ...(words[0] === "--" ? words.slice(1) : words)];
    if (rename !== undefined && flags.name !== undefined && rename !== flags.name) {
      throw new FleetError("invalid", "-r and --name give different names");
    }
    const name = rename ?? flags.name;
    const isPlaced = node !== undefined || flags.constraint !== undefined ||
      Boolean(flags.mode?.startsWith("global"));
    const volumes = volume.map((one) => withFullPath(context, one, !isPlaced || node === "self"));
    // As with docker run, a path means this machine's. On another node it would have other data.
    const path = isPlaced ? undefined : volumes.find(({ isPath }) => isPath)?.source;
    const where = path ? "self" : node;
    const chosen = where === undefined ? undefined : await getNode(context.client, where);
    if (chosen && path) {
      context.warn(
        `The service runs only on ${
          chosen.Spec.Name || chosen.Description?.Hostname
        }, because it mounts ${path}; --node chooses another node.`,
      );
    }
    const nodeId = chosen?.ID;
    return await create.run(context, args, {
      ...withVolumes(flags, volumes, nodeId !== undefined),
      ...(name === undefined ? {} : { name }),
      ...(nodeId === undefined
        ? {}
        : { constraint: [...(flags.constraint ?? []), `node.id==${nodeId}`] }),
    });
  },
};

function withFullPath(
  { client, env, via }: VerbContext,
  volume: ShortVolume,
  runsHere: boolean,
): ShortVolume {
  if (!volume.source.startsWith(".")) return volume;
  if (!runsHere || via || /^(tcp|https):/.test(client.host)) {
    throw new FleetError(
      "invalid",
      `-v ${volume.source}: the service can run on another machine, so write the full path that it has there`,
    );
  }
  return { ...volume, source: absolutePath(volume.source, { folder: env.cwd(), home: "" }) };
}

function withVolumes(
  flags: CreateFlags,
  volumes: readonly ShortVolume[],
  hasOneNode: boolean,
): CreateFlags {
  const relabel = volumes.filter((one) => one.isPath && one.relabel).map((
    one,
  ) => [one.target, one.relabel]);
  const label = `${RELABEL_LABEL}=${JSON.stringify(Object.fromEntries(relabel))}`;
  return {
    ...flags,
    mount: [...flags.mount ?? [], ...volumes.map((one) => mountText(one, hasOneNode))],
    ...(relabel.length > 0 ? { containerLabel: [...flags.containerLabel ?? [], label] } : {}),
  };
}
