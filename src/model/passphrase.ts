import { FleetError } from "../base/errors.ts";

/**
 * Minimum length of a new backup's passphrase, in characters. Backups contain the key of the
 * cluster's root certificate, and an attacker with the file has unlimited time to guess the
 * passphrase.
 */
const MIN_PASSPHRASE = 12;
/** Minimum length that older versions of fleet required. */
const OLD_MIN_PASSPHRASE = 8;

/**
 * Checks that a backup's passphrase is long enough. `kind` is "known" for an existing backup, which
 * may use the shorter minimum of older versions.
 * @throws FleetError invalid
 */
export function checkPassphrase(text: string, kind: "new" | "known"): void {
  const least = kind === "new" ? MIN_PASSPHRASE : OLD_MIN_PASSPHRASE;
  if ([...text].length >= least) return;
  throw new FleetError(
    "invalid",
    kind === "new"
      ? `the passphrase needs at least ${least} characters: a backup holds the key of the whole cluster; take four or more random words`
      : `the passphrase needs at least ${least} characters`,
  );
}
