import { FleetError } from "@/src/base/errors.ts";
import { quoted } from "@/src/base/shell_words.ts";
import type { CliEnvironment } from "../environment.ts";
import { checkDestination } from "@/src/client/ssh_destination.ts";

/**
 * Runs a shell script on another machine over OpenSSH and returns its output.
 * @throws FleetError unavailable
 */
export async function onMachine(
  env: CliEnvironment,
  destination: string,
  script: string,
  input: Uint8Array = new Uint8Array(0),
): Promise<string> {
  checkDestination(destination);
  // Run the script with `sh` explicitly, because the user's login shell could be any shell.
  const { code, stdout } = await env.ssh(destination, `sh -c ${quoted(script)}`, input);
  if (code === 0) return stdout;
  throw new FleetError(
    "unavailable",
    `${destination}: the command failed with exit code ${code}, see above`,
  );
}

/**
 * Preamble for scripts that need root. It defines `$sudo`, a prefix that runs a command as root. If
 * the user cannot become root, the script ends here and prints how to fix this. `$fleet` is
 * the installed executable, because sudo on Red Hat's systems does not look in /usr/local/bin.
 */
export const SUDO = `PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin
fleet=$(PATH=/usr/local/bin:/usr/bin:$PATH; command -v fleet) || fleet=fleet
if [ "$(id -u)" = 0 ]; then sudo=
elif sudo -n -l >/dev/null 2>&1; then sudo="sudo -n"
else
  echo "$(id -un) needs sudo without a password there: as root on that machine, type" >&2
  echo "  echo '$(id -un) ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/fleet" >&2
  exit 1
fi
`;
