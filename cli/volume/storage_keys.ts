import { FleetError } from "@/src/base/errors.ts";
import type { CliEnvironment } from "../environment.ts";
import { toRecord } from "../spec/pairs.ts";

/** The variables of `--env`. A name alone takes this shell's value. @throws FleetError invalid */
export function storageKeys(
  env: CliEnvironment,
  variables: readonly string[],
): Record<string, string> {
  return toRecord(variables.map((pair) => {
    if (pair.includes("=")) return pair;
    const value = env.variable(pair);
    if (value) return `${pair}=${value}`;
    throw new FleetError("invalid", `--env ${pair}: this shell has no such variable`);
  }));
}
