import type { Feature } from "../feature.ts";

export const domains: Feature = {
  name: "domains",
  level: 2,
  tables: ["certificate"],
};
