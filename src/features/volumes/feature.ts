import type { Feature } from "../feature.ts";

export const volumes: Feature = {
  name: "volumes",
  level: 2,
  tables: ["volume"],
};
