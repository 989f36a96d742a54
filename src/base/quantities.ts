import { FleetError } from "./errors.ts";

const UNITS: Readonly<Record<string, number>> = { "": 1, k: 1, m: 2, g: 3, t: 4, p: 5 };

/** Parses a size such as `512m`, `1.5GiB`, `64kb` or plain bytes; units are powers of 1024. */
export function parseBytes(text: string): number {
  const match = /^(\d+(?:\.\d+)?)\s?([kmgtp]?)(?:i?b)?$/i.exec(text.trim());
  if (!match) throw new FleetError("invalid", `"${text}" is not a size: write it like 64m or 1.5g`);
  const unit = (match[2] ?? "").toLowerCase();
  const bytes = Number(match[1]) * (unit === "" ? 1 : 1024 ** (UNITS[unit] ?? 0));
  return safeInteger(Math.floor(bytes), text);
}

/** Disk space for messages, such as `1.5 GB`. */
export const gigabytes = (bytes: number): string => `${(bytes / 1e9).toFixed(1)} GB`;

/** Parses a decimal number of CPUs; the result is in 10⁻⁹ CPUs, as in Docker's API. */
export function parseCpus(text: string): number {
  if (!/^\d*\.?\d{0,9}$/.test(text) || !/\d/.test(text)) {
    throw new FleetError("invalid", `"${text}" is not a number of CPUs: write it like 0.5 or 2`);
  }
  return safeInteger(Math.round(Number(text) * 1e9), text);
}

/** Returns `value`, which was parsed from `text`. @throws FleetError invalid if it is too large */
export function safeInteger(value: number, text: string): number {
  if (!Number.isSafeInteger(value)) throw new FleetError("invalid", `"${text}" is too large`);
  return value;
}
