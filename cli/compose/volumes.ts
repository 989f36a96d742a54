import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { nameOf } from "@/src/core/stack/naming.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { defineVerb } from "../verb.ts";
import { openProject } from "./project.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  id: "Name",
  headers: { Driver: "DRIVER", Name: "VOLUME NAME", Node: "NODE" },
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command.argument("[service...]", "Only the volumes of these services"))
      .examples("fleet compose volumes -q"),
  async run(context, keys, flags) {
    const { client, env } = context;
    const { name, file, services, deployed } = await openProject(context, keys);
    const { Volumes } = await client.get<{ Volumes: readonly ListedVolume[] }>("/fleet/volumes");
    const nodesOf = (volume: string) =>
      Volumes.filter(({ Name, Aliases = [] }) => Name === volume || Aliases.includes(volume))
        .map(({ Node }) => Node);
    // Volumes outlive `down`, and then only the file says that they are the project's.
    const kept = Object.entries(keys.length > 0 ? {} : file?.volumes ?? {})
      .map(([key, entry]) => [nameOf(name, key, entry), entry.driver] as const)
      .filter(([volume]) => nodesOf(volume).length > 0);
    const mounted = (keys.length > 0 ? services : deployed)
      .flatMap(({ service }) => mountsOf(service.Spec))
      .filter(({ Type, Source }) => Type === "volume" && Source)
      .map(({ Source, VolumeOptions }) => [Source!, VolumeOptions?.DriverConfig?.Name] as const);
    const rows = [...new Map([...kept, ...mounted])].sort(([a], [b]) => a < b ? -1 : 1)
      .map(([Name, driver]) => ({
        Driver: driver || "local",
        Name,
        Node: nodesOf(Name).join(","),
      }));
    show(env, renderList(SHAPE, rows, flags));
  },
});
