import type { Feature } from "../feature.ts";

export const images: Feature = {
  name: "images",
  level: 1,
  tables: ["image"],
};
