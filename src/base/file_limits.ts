/** How large a file can be, by its use. A reader checks this before it takes the content. */
import { FleetError } from "./errors.ts";

const MIB = 1024 * 1024;

/** The most bytes that so many characters can take: three for each, and a byte-order mark. */
const bytesOfText = (characters: number): number => 3 * characters + 3;

/** The parsers count characters, so they check the first two limits again, and exactly. */
const LIMITS = {
  compose: { bytes: bytesOfText(4 * MIB), text: "4 MiB, the limit for a compose file" },
  /** An `env_file`, a `label_file` or a seccomp profile. */
  service: { bytes: bytesOfText(16 * MIB), text: "16 million characters, the limit for a stack" },
  secret: { bytes: 24 * MIB, text: "24 MiB, the limit for a stack's secrets and configs" },
  /** A stack may use only a few lines of `.env`, so its limit is the longest possible text. */
  variables: { bytes: 512 * MIB, text: "512 MiB, the limit for a file of variables" },
  backup: { bytes: 512 * MIB, text: "512 MiB, the limit for a backup" },
  release: { bytes: 512 * MIB, text: "512 MiB, the limit for a file of a release" },
  /** Such as a password, a key or a certificate. */
  other: { bytes: 16 * MIB, text: "16 MiB, the limit for such a file" },
} as const;

export type FileUse = keyof typeof LIMITS;

/** @throws FleetError invalid if the file `name` has too many bytes for its use */
export function checkFileSize(name: string, bytes: number, use: FileUse): void {
  if (bytes <= LIMITS[use].bytes) return;
  throw new FleetError(
    "invalid",
    `${name} has more than ${LIMITS[use].text}; check that it is the right file`,
  );
}
