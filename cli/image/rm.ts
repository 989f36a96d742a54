import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<image...>", "Images as fleet image ls shows them")
      .flag("-f, --force", "Remove images that services need, too")
      .addHelpText(
        "after",
        "\nRemoves the tag, and the image with its last tag. Nodes delete the files within three hours, or at once\n" +
          "with fleet image prune.",
      )
      .examples("fleet image rm shop/web:1"),
  run(context, args, { force = false }) {
    return forEachReference(
      context,
      args,
      (image) => context.client.remove(`/fleet/images/${segment(image)}`, { query: { force } }),
    );
  },
});
