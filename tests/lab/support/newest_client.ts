import { engineFolder, fetchEngine } from "@/scripts/fetch_engine.ts";

/**
 * Returns the path of Docker's newest client, which has subcommands and flags that Debian 12's
 * client lacks. Downloads the client if necessary.
 */
export async function newestClient(): Promise<string> {
  await fetchEngine("sid");
  return `${engineFolder("sid")}/bin/docker`;
}
