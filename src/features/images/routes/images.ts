import { nodeLink } from "@/src/api/node_answer.ts";
import { kindOf, messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { listImages, lookUpImage, unneededImages } from "../core/listing.ts";
import type { ListedImage } from "../model/image.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import type { Backend } from "@/src/api/backend.ts";
import { looseBoolean } from "@/src/api/routes/query.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { IMAGE_CALLS } from "../model/image_calls.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { obj, str } from "@/src/model/json.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

/**
 * Images younger than this are not pruned. A deployment stores its images before it creates its
 * services, so a new image can look unused for a while.
 */
const SPARED_MS = 10 * 60_000;
const SWEEP_TIMEOUT_MS = 60_000;

const prunedImages = (view: View, all: boolean): ListedImage[] =>
  unneededImages(view, all, Date.now() - SPARED_MS);

/** Routes under /fleet/images for the images that the cluster stores. */
export const imageRoutes: readonly Route[] = [
  route("GET /fleet/images", "List the cluster's images", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    // With `unused`, only the images that a prune with `all` would remove now.
    query: { unused: looseBoolean },
    serve: (c, { backend, query: { unused } }) =>
      read(c, backend, (view) => unused ? prunedImages(view, true) : listImages(view)),
  }),
  route("GET /fleet/images/:reference{.+}", "Show an image", {
    right: "see",
    sight: "view",
    serve: (c, { backend }) =>
      read(c, backend, (view) => {
        const { image } = lookUpImage(view, c.req.param("reference"));
        const row = listImages(view).find(({ ID }) => ID === image.ID);
        return { ...image, ...row };
      }),
  }),
  route("DELETE /fleet/images/:reference{.+}", "Remove an image", {
    dashboard: "operator",
    query: { force: looseBoolean },
    async serve(c, { backend, query }) {
      const reference = c.req.param("reference");
      const { value } = await backend.read((view) => lookUpImage(view, reference));
      const tag = value.tag === undefined ? {} : { tag: value.tag };
      const args = { id: value.image.ID, ...tag, force: query.force };
      await backend.call("image.remove", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/images/built", "Record which project has built a stored image", {
    body: [obj({ Stack: str, Image: str }), "build"],
    async serve(c, { unaudited, body: { Stack: stack, Image } }) {
      checkStackName(stack);
      const { value: { image } } = await unaudited.read((view) => lookUpImage(view, Image));
      const tag = clusterImage(withoutDigest(Image))?.reference ?? "latest";
      const note = { stack, name: image.Name, tag, digest: image.Digest };
      await unaudited.call("image.built", note, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/images/prune", "Remove unused images", {
    dashboard: "operator",
    query: { all: looseBoolean },
    async serve(c, { backend, query: { all } }) {
      const { value: unneeded } = await backend.read((view) => prunedImages(view, all));
      const Removed: ListedImage[] = [];
      for (const image of unneeded) {
        try {
          await backend.call("image.remove", { id: image.ID, force: false }, c.req.raw.signal);
          Removed.push(image);
        } catch (error) {
          // Skip the image if, in the meantime, it was removed or a service started to use it.
          if (!["not-found", "conflict"].includes(kindOf(error))) throw error;
        }
      }
      return c.json({ Removed, ...await sweep(backend, c.req.raw.signal) });
    },
  }),
];

/** Tells all ready nodes that store images to delete the files that no image needs. */
async function sweep(backend: Backend, caller: AbortSignal) {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(SWEEP_TIMEOUT_MS)]);
  const { value: nodes } = await backend.read((view) =>
    [...view.all("node")].filter(({ Status, Description }) =>
      Status.State === "ready" && Description?.Images
    )
  );
  const problems: string[] = [];
  let freed = 0;
  await Promise.all(nodes.map(async (node: Node) => {
    try {
      const bytes = await callNode(nodeLink(backend), node.ID, IMAGE_CALLS["image-sweep"], {}, {
        signal,
      });
      freed += bytes;
    } catch (error) {
      problems.push(`${nodeName(node)}: ${messageOf(error)}`);
    }
  }));
  return { Freed: freed, Problems: problems.sort() };
}
