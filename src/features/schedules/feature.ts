import type { Feature } from "../feature.ts";

export const schedules: Feature = {
  name: "schedules",
  level: 1,
  tables: [],
};
