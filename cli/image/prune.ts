import type { ListedImage } from "@/src/features/images/model/image.ts";
import { bytesText } from "../render/text.ts";
import { defineVerb } from "../verb.ts";

interface Pruned {
  readonly Removed: readonly ListedImage[];
  readonly Freed: number;
  readonly Problems: readonly string[];
}

export const verb = defineVerb({
  define: (command) =>
    command.flag("-a, --all", "Remove tagged images that no service needs, too")
      .addHelpText(
        "after",
        "\nRemoves images without a tag from the cluster, and has all nodes delete files that no image needs. Images\n" +
          "that a service runs, or can roll back to, stay, and so does what was stored in the last 10 minutes.",
      )
      .examples("fleet image prune", "fleet image prune --all"),
  async run({ client, print, warn }, _args, { all = false }) {
    const { Removed, Freed, Problems } = await client.post<Pruned>("/fleet/images/prune", {
      query: { all },
    });
    for (const { Name, Tags, Digest } of Removed) {
      print(`Removed ${Name}${Tags.length > 0 ? `:${Tags.join(", ")}` : `@${Digest}`}`);
    }
    print(`Freed ${bytesText(Freed)} on the nodes`);
    for (const problem of Problems) warn(problem);
    return Problems.length > 0 ? 1 : 0;
  },
});
