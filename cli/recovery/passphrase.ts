import { FleetError } from "@/src/base/errors.ts";
import { checkPassphrase } from "@/src/model/cluster/passphrase.ts";
import type { CliEnvironment } from "../environment.ts";
import { firstLine } from "../read_text.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";

export type PassphraseFlags = FlagsOf<typeof addPassphraseFlag>;

/** Environment variable with the passphrase, for scripts. */
const VARIABLE = "FLEET_BACKUP_PASSPHRASE";

export function addPassphraseFlag<F>(command: FleetCommand<F>) {
  return command.value(
    "--passphrase-file <path>",
    `File with the passphrase (default ${VARIABLE}, else a prompt)`,
  );
}

/**
 * Reads a backup's passphrase. When prompting for a new passphrase, asks for it twice.
 * @throws FleetError invalid
 */
export async function passphrase(
  env: CliEnvironment,
  { passphraseFile }: PassphraseFlags,
  kind: "new" | "known",
): Promise<string> {
  const text = passphraseFile !== undefined
    ? await firstLine(env, "--passphrase-file", passphraseFile)
    : env.variable(VARIABLE) || await asked(env, kind);
  checkPassphrase(text);
  return text;
}

export function passphraseHeader(text: string): Record<string, string> {
  return { "fleet-passphrase": new TextEncoder().encode(text).toBase64() };
}

async function asked(env: CliEnvironment, kind: "new" | "known"): Promise<string> {
  if (!env.stdin.isTTY) {
    throw new FleetError(
      "invalid",
      `a backup needs a passphrase: give --passphrase-file FILE or set ${VARIABLE}`,
    );
  }
  const first = await env.stdin.readLine({ prompt: "Passphrase of the backup: ", hidden: true });
  if (kind === "new") {
    const again = await env.stdin.readLine({ prompt: "Repeat the passphrase: ", hidden: true });
    if (first !== again) throw new FleetError("invalid", "the two passphrases differ");
  }
  return first ?? "";
}
