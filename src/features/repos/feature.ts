import type { Feature } from "../feature.ts";

export const repos: Feature = {
  name: "repos",
};
