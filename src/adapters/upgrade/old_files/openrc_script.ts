/** Before 0.6.0, OpenRC's script has left the agent no time for the last copy at a shutdown. */
import { textOrEmpty } from "../../host/maybe_file.ts";
import { writeUnitFile } from "../../host/own_unit.ts";

const LAST_RESPAWN_LINE = /^respawn_max=0\n/m;
const RETRY_LINE = 'retry="TERM/160/KILL/5"\n';

/** Adds that time, unless the script sets its own. It holds from the service's next start. */
export async function convertOpenRcScript(path = "/etc/init.d/fleet"): Promise<void> {
  const text = textOrEmpty(path);
  if (!LAST_RESPAWN_LINE.test(text) || /^retry=/m.test(text)) return;
  const { mode } = await Deno.stat(path);
  await writeUnitFile(path, text.replace(LAST_RESPAWN_LINE, `$&${RETRY_LINE}`), mode! & 0o777);
}
