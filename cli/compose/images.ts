import { type ApiClient, ApiError } from "@/src/client/client.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { printJson } from "../json_flag.ts";
import { ago, bytesText, shortId } from "../render/text.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { type Container, containersOf, forContainers, writtenImage } from "./containers.ts";
import { openProject } from "./project.ts";
import { show } from "../show.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

interface EngineImage {
  readonly Id: string;
  readonly Size: number;
  readonly Os: string;
  readonly Architecture: string;
  readonly Created: string;
}

interface ImageRow {
  readonly ID: string;
  readonly ContainerName: string;
  readonly Repository: string;
  readonly Tag: string;
  readonly Platform: string;
  readonly Size: number;
  readonly Created: string;
}

/** Only administrators may ask engines, and only the connected node's engine about images. */
function unknown(error: unknown): undefined {
  if (!(error instanceof ApiError)) throw error;
}

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .value("--format <word>", "table or json (default table)", choice("table", "json"))
      .flag("-q, --quiet", "Print ids only")
      .examples("fleet compose images"),
  async run(context, keys, { format, quiet }) {
    const { client, env, print } = context;
    const project = await openProject(context, keys);
    const rows = await describeImages(client, containersOf(project));
    const hex = (id: string) => id.replace(/^sha256:/, "");
    if (quiet) return new Set(rows.flatMap(({ ID }) => hex(ID) || [])).forEach((id) => print(id));
    if (format === "json") return printJson(context, rows);
    show(env, {
      rows: [
        ["CONTAINER", "REPOSITORY", "TAG", "PLATFORM", "IMAGE ID", "SIZE", "CREATED"],
        ...rows.map(({ ContainerName, Repository, Tag, Platform, ID, Size, Created }) => [
          ...[ContainerName, Repository, Tag, Platform, shortId(hex(ID))],
          ...[Size ? bytesText(Size) : "", ago(Created, env.now())],
        ]),
      ],
    });
  },
});

function describeImages(client: ApiClient, containers: readonly Container[]): Promise<ImageRow[]> {
  const inspected = new Map<string, Promise<EngineImage | undefined>>();
  const inspectOnce = (name: string): Promise<EngineImage | undefined> => {
    const image = inspected.get(name) ??
      client.get<EngineImage>(`/images/${name}/json`).catch(unknown);
    inspected.set(name, image);
    return image;
  };
  return forContainers(containers, async (container) => {
    const { id, name, task, service } = container;
    const { Image = "" } = (task?.Spec ?? service.Spec.TaskTemplate)?.ContainerSpec ?? {};
    const ran = id === ""
      ? undefined
      : await client.get<{ Image: string }>(`/containers/${id}/json`).catch(unknown);
    const image = await inspectOnce(ran?.Image ?? Image);
    const tagged = withoutDigest(taggedImage(writtenImage(container)));
    const [, Repository = tagged, Tag = ""] = /^(.*):([^:/]+)$/.exec(tagged) ?? [];
    return {
      ID: ran?.Image ?? image?.Id ?? digestIn(Image) ?? "",
      ContainerName: name,
      Repository,
      Tag,
      Platform: image ? `${image.Os}/${image.Architecture}` : "",
      Size: image?.Size ?? 0,
      Created: image?.Created ?? "",
    };
  });
}
