import type { Feature } from "../feature.ts";

export const repos: Feature = {
  name: "repos",
  level: 2,
  tables: ["repo"],
};
