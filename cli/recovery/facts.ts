import type { BackupFacts } from "@/src/model/cluster/backup.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { Blocks } from "../render/blocks.ts";
import { ago } from "../render/text.ts";
import { passphraseHeader } from "./passphrase.ts";

/** Asks the agent to open a backup and summarise it. */
export async function inspectBackup(
  client: ApiClient,
  bytes: Uint8Array,
  passphrase: string,
): Promise<BackupFacts> {
  return await client.post("/fleet/backup/inspect", {
    bytes,
    headers: passphraseHeader(passphrase),
  });
}

export function factsText(facts: BackupFacts, nowMs: number): string {
  return new Blocks()
    .line("Cluster", facts.ClusterID)
    .line(
      "Created",
      `${facts.CreatedAt} (${ago(facts.CreatedAt, nowMs)}), by fleet ${facts.Version}`,
    )
    .line("Created on node", `${facts.NodeID} (${facts.AdvertiseAddr})`)
    .line("Nodes", `${facts.Nodes}, of which ${facts.Managers} managers`)
    .line("Services", `${facts.Services}, with ${facts.Tasks} tasks`)
    .line("Secrets", String(facts.Secrets))
    .line("Configs", String(facts.Configs))
    .line("Networks", String(facts.Networks))
    .line("Autolock", facts.Autolock ? "on: the unlock key stays the same" : "off")
    .toString();
}

/** A size such as `12.3 kB`. */
export function sizeText(bytes: number): string {
  return bytes < 1e6 ? `${(bytes / 1e3).toFixed(1)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}
