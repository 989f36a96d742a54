import type { Context } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { checkPassphrase } from "../../../model/cluster/passphrase.ts";
import { type Route, route } from "../route.ts";
import { plainText } from "../query.ts";

/** The request header that carries the passphrase, encoded as UTF-8 and then as base64. */
const PASSPHRASE_HEADER = "fleet-passphrase";

/**
 * Routes under /fleet/ that create a backup of the cluster's state, inspect a backup, and restore
 * from a backup.
 */
export const backupRoutes: readonly Route[] = [
  route("POST /fleet/backup", "Back up the cluster's state", {
    async serve(c, { backend }) {
      const passphrase = passphraseOf(c);
      if ((await backend.read(() => undefined)).stale) c.header("Fleet-Stale", "true");
      const file = await backend.backup(passphrase);
      return c.body(file.slice().buffer, 200, { "content-type": "application/octet-stream" });
    },
  }),
  route("POST /fleet/backup/inspect", "Describe a backup", {
    serve: async (c, { backend }) =>
      c.json(await backend.backupFacts(await fileOf(c), passphraseOf(c))),
  }),
  route("POST /fleet/backup/restore", "Restore a cluster from a backup", {
    query: { listenAddr: plainText, advertiseAddr: plainText, dataPathAddr: plainText },
    serve: async (c, { backend, query }) =>
      c.json(await backend.restore(await fileOf(c), { passphrase: passphraseOf(c), ...query })),
  }),
];

async function fileOf(c: Context): Promise<Uint8Array> {
  return new Uint8Array(await c.req.arrayBuffer());
}

/** @throws FleetError invalid */
function passphraseOf(c: Context): string {
  let text = "";
  try {
    const bytes = Uint8Array.fromBase64(c.req.header(PASSPHRASE_HEADER) ?? "");
    text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new FleetError("invalid", `the header ${PASSPHRASE_HEADER} is not base64 of a text`);
  }
  checkPassphrase(text);
  return text;
}
