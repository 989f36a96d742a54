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

/** Runs `test` with a stand-in for restic that runs `script`. */
async function withStandIn(script: string, test: (restic: Restic) => Promise<void>) {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${folder}/restic`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const env = { PATH: `${folder}:${Deno.env.get("PATH")}` };
    await test(new Restic({ url: "/nas", password: "p", env }, `${folder}/cache`));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}
const signal = new AbortController().signal;

Deno.test("text around restic's JSON is skipped", async () => {
  const outputs: Record<string, unknown> = {
    // `stats` of 0.19.0.
    '[0:00] 100.00%  2 / 2 snapshots, 1 files, 56 B\n{"total_size":112}': { total_size: 112 },
    // `cat config` of 0.11.0.
    'created new cache in /c\n{\n  "id": "a",\n  "b": {\n  }\n}\ndone': { id: "a", b: {} },
    '{"message_type":"status"}\n[{"id":"a"}]\n[0:01] 100.00%': [{ id: "a" }],
    "null": null,
  };
  for (const [output, value] of Object.entries(outputs)) {
    await withStandIn(`echo '${output}'`, async (restic) => {
      assert.deepEqual(await restic.json(["stats"], { signal }), value);
    });
  }
  // A list that is cut off must not count as a list without snapshots.
  await withStandIn(`echo '[{"id":'`, async (restic) => {
    await assert.rejects(
      restic.json(["snapshots"], { signal }),
      /restic snapshots printed no JSON/,
    );
  });
});

Deno.test("a restic that is too old for the repository says which version opens it", async () => {
  const script =
    "echo 'Fatal: config cannot be loaded: unsupported repository version' >&2; exit 1";
  await withStandIn(script, async (restic) => {
    await assert.rejects(restic.command(["backup"], { signal }), /too old.*\/nas: install .*0\.14/);
  });
});

Deno.test("a restore that fails for some files gives the first reason, without their names", async () => {
  const text = `ignoring error for /d/a: write /w/d/a: no space left on device
ignoring error for /d/b: UtimesNano: no such file or directory
Fatal: There were 2 errors`;
  await withStandIn(`echo '${text}' >&2; exit 1`, async (restic) => {
    await assert.rejects(restic.command(["restore"], { signal }), {
      message: "restic: Fatal: There were 2 errors; the first: no space left on device",
    });
  });
});

Deno.test("an unknown key of S3 does not pass for a missing repository", async () => {
  const text = "Fatal: unable to open config file: Stat: The access key ID you provided does not " +
    "exist in our records.\nIs there a repository at the following location?";
  await withStandIn(`echo '${text}' >&2; exit 1`, async (restic) => {
    await assert.rejects(restic.command(["snapshots"], { signal }), /access key ID/);
  });
});

needing("restic").test("a repository can be created in the old format", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const restic = new Restic({ url: `${folder}/r`, password: "p", env: {} }, `${folder}/cache`);
    assert.match(await restic.version(signal), /^\d+\.\d+\.\d+$/);
    await restic.init(true, signal);
    const { version } = await restic.json<{ version: number }>(["cat", "config"], { signal });
    assert.equal(version, 1);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("a forget that leaves a snapshot fails, whatever its exit code", async () => {
  const line = "echo 'unable to remove snapshot/1a2b from the repository' >&2";
  for (const script of [line, "exit 3"]) {
    await withStandIn(script, (restic) => assert.rejects(restic.command(["forget"], { signal })));
  }
});

Deno.test("a missing bucket is a missing repository, although restic 0.18 retries", async () => {
  const line =
    "echo 'Stat(<config/>) returned error, retrying after 1s: Stat: The specified bucket does not exist' >&2";
  await withStandIn(`${line}; ${line}; exit 1`, async (restic) => {
    await assert.rejects(restic.command(["cat", "config"], { signal }), { kind: "not-found" });
  });
});

Deno.test("a repository on a read-only disk fails at once, although restic retries", async () => {
  const line =
    "Save(<lock/1a2b>) returned error, retrying after 1s: open /nas/locks/1a2b-tmp-1: read-only file system";
  await withStandIn(`echo '${line}' >&2; exec sleep 60`, async (restic) => {
    await assert.rejects(restic.command(["backup"], { signal: AbortSignal.timeout(10_000) }), {
      kind: "invalid",
      message: /repository at \/nas is on a read-only/,
    });
  });
});
