import type { Feature } from "@/src/features/feature.ts";
import { Image } from "./model/image.ts";
import { keepOnly } from "./core/control.ts";
import { methods } from "./core/methods.ts";
import { OwnImages } from "./wiring/images.ts";
import { dialLoopback } from "./adapters/loopback.ts";
import { registerImageRoute } from "./leader/route.ts";
import { imageRoutes } from "./routes/images.ts";
import { registryRoutes } from "./routes/registries.ts";
import { checkImages } from "./core/rights.ts";
import { findImage } from "./model/stored_images.ts";
import { ownImages } from "./model/own_images.ts";
import { builtFor } from "./model/stand_in.ts";
import { sight } from "./core/sight.ts";

export const images: Feature<OwnImages> = {
  name: "images",
  tables: { image: Image },
  methods,
  sight,
  routes: [...imageRoutes, ...registryRoutes],
  open: (host) => new OwnImages(host),
  ports: (own) => ({
    imageSources: own,
    routeParts: { publicImages: own },
    imageSupport: () => own.support(),
    registryLogin: (image, signal) => own.cluster.login(image, signal),
    dialRegistry: dialLoopback,
  }),
  nodeCalls: (own) => own.calls(),
  managerCalls: (table, manager, own) => registerImageRoute(table, () => own.leaderOn(manager())),
  lead: (leader, own) => own.lead(leader),
  ownImages,
  afterLoss: keepOnly,
  useChecks: [checkImages],
  imageDigest: (view, name, reference, stack) =>
    stack !== undefined && builtFor(view, { name, reference })?.has(stack) === false
      ? undefined
      : findImage(view, name, reference)?.Digest,
};
