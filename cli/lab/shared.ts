import { NS_PER_MS } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { LabLink } from "../environment.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { parseNonNegativeDuration } from "../spec/values.ts";

export type LabFlags = FlagsOf<typeof addNameFlag>;

const DEFAULT_NAME = "lab";
const MAX_NAME = 20;

export function addNameFlag<F>(command: FleetCommand<F>) {
  return command.value("--name <string>", `Name of the lab (default ${DEFAULT_NAME})`);
}

/** @throws FleetError invalid */
export function labName(flags: LabFlags): string {
  const name = flags.name ?? DEFAULT_NAME;
  if (!new RegExp(`^[a-z][a-z0-9-]{0,${MAX_NAME - 1}}$`).test(name)) {
    throw new FleetError(
      "invalid",
      `lab name "${name}": use up to ${MAX_NAME} lower-case letters, digits and -, starting with a letter`,
    );
  }
  return name;
}

export type LinkFlags = FlagsOf<typeof addLinkFlags>;

export function addLinkFlags<F>(command: FleetCommand<F>) {
  return command
    .value(
      "--delay <duration>",
      "Delay every packet to a host by this time",
      parseNonNegativeDuration,
    )
    .value("--loss <percent>", "Drop this percentage of the packets to a host", percent);
}

export function linkOf({ delay, loss }: LinkFlags): LabLink {
  return {
    ...(delay === undefined ? {} : { delayMs: delay / NS_PER_MS }),
    ...(loss === undefined ? {} : { lossPercent: loss }),
  };
}

function percent(text: string): number {
  const value = Number(text.replace(/%$/, ""));
  if (text !== "" && value >= 0 && value <= 100) return value;
  throw new FleetError("invalid", `"${text}" is not a percentage from 0 to 100`);
}
