import { FleetError } from "@/src/base/errors.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { defineVerb } from "../verb.ts";
import { chooseBuilder, isRemote } from "@/src/features/stacks/build/client/choose_builder.ts";
import { pushImage } from "@/src/features/stacks/build/client/send_image.ts";
import { clusterReference } from "@/src/model/images/cluster_image.ts";

export const verb = defineVerb({
  define: (command) =>
    command.usage("[options] IMAGE [NAME]").argument("<image>", "An image of a Docker Engine")
      .argument("[name]", "Its name in the cluster (default the same name)")
      .value("--from <node>", "Take the image from this node's engine")
      .addHelpText(
        "after",
        "\nThe image comes from this machine's engine. Layers that the cluster has are not sent again. Prints the\n" +
          "name for services and compose files.",
      )
      .examples("fleet image push web:2", "fleet image push --from h2 web:2 shop/web:2"),
  async run(context, [image = "", name], { from }) {
    for (const reference of name === undefined ? [image] : [image, name]) {
      if (isImageReference(reference) && !reference.includes("@")) continue;
      throw new FleetError("invalid", `"${reference}" is not an image name: write NAME[:TAG]`);
    }
    const target = taggedImage(clusterReference(name ?? image));
    const builder = await chooseBuilder(context, from);
    if (from === undefined && isRemote(context) && builder.client === context.client) {
      const node = context.via ?? context.client.host;
      context.warn(
        `This machine's engine cannot push to the cluster, so ${image} comes from the engine of ${node}, and may be another version.`,
      );
    }
    try {
      const cut = target.lastIndexOf(":");
      await builder.client.request("POST", `/images/${image}/tag`, {
        query: { repo: target.slice(0, cut), tag: target.slice(cut + 1) },
      }).then((response) => response.body?.cancel());
      await pushImage(builder, target, context.warn);
    } finally {
      builder.close();
    }
    context.print(target);
  },
});
