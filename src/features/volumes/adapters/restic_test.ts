import assert from "node:assert/strict";
import { needing } from "../../../../tests/support/needs.ts";
import { Restic } from "./restic.ts";

needing("restic").test("a wrong address fails at once, with restic's reason", async () => {
  const folder = await Deno.makeTempDir();
  await Deno.writeTextFile(`${folder}/file`, "");
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    ({ url }) => new Response(null, { status: url.includes("private") ? 401 : 502 }),
  );
  const place = `ann:secret@127.0.0.1:${server.addr.port}`;
  const reasons = {
    [`rest:http://${place}/`]: /502/,
    [`rest:http://${place}/private/`]: /401/,
    [`${folder}/file/backups`]: /not a directory/,
  };
  try {
    await Promise.all(
      Object.entries(reasons).map(async ([url, reason]) => {
        const restic = new Restic({ url, password: "p", env: {} }, `${folder}/cache`);
        const run = restic.json(["snapshots"], { signal: AbortSignal.timeout(20_000) });
        await assert.rejects(run, ({ message }: Error) => {
          assert.match(message, reason);
          assert.doesNotMatch(message, /secret|message_type/);
          return true;
        });
      }),
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
