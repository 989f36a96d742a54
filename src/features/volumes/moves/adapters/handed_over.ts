/**
 * Checks the data that a failover to its last copy has left on this node, before the app returns.
 * The data is read while the app still runs elsewhere. From then on, its times show any change.
 */
import type { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import type { PatchSender } from "../../patch/adapters/agent/patch_sender.ts";
import { noteLastPass, noteSent } from "../../set_aside/adapters/sent_notes.ts";

interface Handover {
  /** All data of the last copy. */
  readonly names: readonly string[];
  /** The id of the node that got the copy. */
  readonly to: string;
  readonly sentAs: string;
}

/** Notes each part as sent that is as the last copy had it. If a part is missing, none is noted. */
export async function noteUnchanged(
  volumes: NodeVolumes,
  sender: PatchSender,
  { names, to, sentAs }: Handover,
  signal: AbortSignal,
): Promise<void> {
  const own = await volumes.engine.ownFolder(signal);
  const paths: string[] = [];
  for (const name of names) {
    const data = await volumes.data.locate(name, signal);
    if (!data) return;
    await noteLastPass(own, name, data.folder);
    paths.push(data.folder);
  }
  const unchanged = await sender.compare({ paths, to, own }, signal);
  const sent = { move: sentAs, at: new Date().toISOString(), isCopied: true };
  for (const name of names.filter((_, part) => unchanged[part])) noteSent(own, name, sent);
}
