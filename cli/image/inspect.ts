import type { ListedImage } from "@/src/features/images/model/image.ts";
import { addInspectFlags } from "../list_flags.ts";
import { segment } from "@/src/client/query.ts";
import { inspectEach } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    addInspectFlags(command.argument("<image...>", "Images as fleet image ls shows them"), false)
      .examples("fleet image inspect shop/web:1"),
  run(context, args, flags) {
    return inspectEach<ListedImage>(
      context,
      args,
      flags,
      (reference) => context.client.get(`/fleet/images/${segment(reference)}`),
    );
  },
});
