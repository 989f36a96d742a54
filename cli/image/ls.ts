import type { ListedImage } from "@/src/features/images/model/image.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago, bytesText } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    ID: "ID",
    Name: "IMAGE",
    Tag: "TAG",
    Digest: "DIGEST",
    Size: "SIZE",
    Nodes: "NODES",
    Services: "SERVICES",
    CreatedAt: "STORED",
  },
  columns: ["Name", "Tag", "Size", "Nodes", "Services", "CreatedAt"],
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command).examples(
      "fleet image ls",
      "fleet image ls --format '{{.Name}}@{{.Digest}}'",
    ),
  async run({ client, env }, _args, flags) {
    const images = await client.get<ListedImage[]>("/fleet/images");
    const rows = images.flatMap((image) =>
      (image.Tags.length > 0 ? image.Tags : ["<none>"]).map((tag) => ({
        ID: image.ID,
        Name: image.Name,
        Tag: tag,
        Digest: image.Digest,
        Size: bytesText(image.Size),
        Nodes: image.Nodes.join(", "),
        Services: image.Services.join(", "),
        CreatedAt: ago(image.CreatedAt, env.now()),
      }))
    );
    show(env, renderList(SHAPE, rows, flags));
  },
});
