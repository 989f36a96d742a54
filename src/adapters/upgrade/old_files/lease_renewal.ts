/** 0.6.0 has stored a lease's renewal without the id of its boot. */
import { maybeJson } from "../../../base/parse_json.ts";
import { stateFiles } from "../../host/data_directory.ts";
import { textOrEmpty } from "../../host/maybe_file.ts";

/** The renewal is of this boot if both clocks have advanced equally, within this time. */
const SAME_BOOT_MS = 5_000;
const FILE = "lease-renewal";

interface Now {
  readonly wallMs: number;
  readonly uptimeMs: number;
  readonly bootId: string;
}

interface Renewal {
  readonly at?: Pick<Now, "wallMs" | "uptimeMs">;
  readonly bootId?: string;
}

/** Adds the id to a renewal of this boot. Without it, the lease would end, and its apps stop. */
export function convertLeaseRenewal(dataDir: string, now: Now): void {
  const [nodeId, text = ""] = textOrEmpty(`${dataDir}/${FILE}`).split("\n");
  const renewal = maybeJson(text) as Renewal | null | undefined;
  if (!renewal?.at || renewal.bootId !== undefined) return;
  const driftMs = (now.wallMs - renewal.at.wallMs) - (now.uptimeMs - renewal.at.uptimeMs);
  if (!(Math.abs(driftMs) < SAME_BOOT_MS)) return;
  const converted = JSON.stringify({ ...renewal, bootId: now.bootId });
  stateFiles(dataDir).write(FILE, `${nodeId}\n${converted}`);
}
