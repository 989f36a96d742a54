import { FleetError } from "@/src/base/errors.ts";

export const unknownService = (key: string, keys: readonly string[]): FleetError =>
  new FleetError("invalid", `the project has no service ${key}: choose from ${keys.join(", ")}`);
