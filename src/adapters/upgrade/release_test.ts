import assert from "node:assert/strict";
import { createHash, createVerify } from "node:crypto";
import { layOutRelease } from "@/scripts/release.ts";
import { releaseKeys } from "@/tests/support/release_keys.ts";
import { silentLogger } from "../../base/log.ts";
import { Upgrader, type UpgradeRequest } from "./upgrader.ts";

const ARCH = Deno.build.arch;
const NAME = `fleet-linux-${ARCH}`;

/**
 * Calls `run` with a folder to put releases in, and an upgrader for an agent that is currently at
 * version 1.1.0.
 */
async function withReleases(
  run: (site: {
    folder: string;
    keys: ReturnType<typeof releaseKeys>;
    /**
     * Creates a release whose executable writes a marker file when run. `ran` checks for this file.
     */
    release: (version: string, more?: { key?: string }) => Promise<void>;
    ran: () => Promise<boolean>;
    upgrader: Upgrader;
  }) => Promise<void>,
): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-signed-" });
  const keys = releaseKeys();
  const mark = `${folder}/ran`;
  await Deno.writeTextFile(`${folder}/release.pem`, keys.publicKey);
  await Deno.mkdir(`${folder}/bin`);
  await Deno.writeTextFile(`${folder}/bin/fleet`, "old");
  try {
    await run({
      folder,
      keys,
      release: async (version, more = keys) => {
        const file = `${folder}/built`;
        const script = `#!/bin/sh\ntouch ${mark}\necho "fleet version ${version}, a test"\n`;
        await Deno.writeTextFile(file, script, { mode: 0o755 });
        await layOutRelease({
          output: `${folder}/site`,
          version,
          executables: { [ARCH]: file },
          ...(more.key ? { key: more.key } : {}),
        });
      },
      ran: () => Deno.stat(mark).then(() => true, () => false),
      upgrader: new Upgrader({
        executable: `${folder}/bin/fleet`,
        agentArgs: [],
        dataDir: folder,
        version: "1.1.0",
        variable: (name) =>
          ({ FLEET_RELEASE_KEY_FILE: `${folder}/release.pem`, FLEET_SUPERVISED: "1" })[name],
        logger: silentLogger,
        membership: () => Promise.resolve(undefined),
        stop: () => {},
      }),
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("an executable must be signed for its version and platform, and is not run before this is checked", async () => {
  await withReleases(async ({ folder, keys, release, ran, upgrader }) => {
    const site = `${folder}/site`;
    const refused = async (request: UpgradeRequest, sentence: RegExp) => {
      const from = { source: site, ...request };
      await assert.rejects(upgrader.check(from), sentence);
      await assert.rejects(upgrader.upgrade(from), sentence);
      assert.ok(!await ran(), "the refused release ran");
      assert.equal(await Deno.readTextFile(`${folder}/bin/fleet`), "old");
    };
    await release("1.1.5");
    // Offer an old release with its valid signature under a newer version's name.
    await Deno.rename(`${site}/v1.1.5`, `${site}/v1.2.0`);
    await refused({ version: "1.2.0" }, /its release was signed as 1\.1\.5, not 1\.2\.0/);
    await release("1.2.0", {});
    await Deno.remove(`${site}/v1.2.0/RELEASE.sig`);
    await refused({}, /not signed: there is no .*RELEASE\.sig; give --unsigned/);
    await refused({ source: `${site}/v1.2.0/${NAME}` }, /not signed: .*give --unsigned/);
    await release("1.1.6");
    const older = { source: `${site}/v1.1.6/${NAME}`, version: "v1.2.0" };
    await refused(older, /was signed as 1\.1\.6, not 1\.2\.0/);
    await release("1.2.0", releaseKeys());
    await refused({}, /RELEASE\.sig is not the release key's signature/);
    await Deno.writeTextFile(`${folder}/mine`, "#!/bin/sh\ntouch ran\n", { mode: 0o755 });
    await refused({ source: `${folder}/mine` }, /there is no .*RELEASE; give --unsigned/);
    // The signature is valid, but the executable does not match its checksum.
    await release("1.2.0", keys);
    const path = `${site}/v1.2.0/${NAME}`;
    await Deno.writeTextFile(path, `${await Deno.readTextFile(path)}# and more\n`);
    await assert.rejects(upgrader.upgrade({ source: site }), /damaged or not what was released/);
    assert.ok(!await ran());
  });
});

Deno.test("without a release key, a local file gets a warning and a download is refused", async () => {
  await withReleases(async ({ folder, release, upgrader }) => {
    await release("1.2.0");
    await Deno.remove(`${folder}/release.pem`);
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response("x"),
    );
    for (const source of [`${folder}/site`, `http://127.0.0.1:${server.addr.port}/${NAME}`]) {
      await assert.rejects(upgrader.upgrade({ source }), /no release key .*give --unsigned/);
    }
    const { warning = "" } = await upgrader.upgrade({ source: `${folder}/built` });
    assert.match(warning, /no release key/);
  });
});

Deno.test("a signed file is accepted, and an unsigned one only on request", async () => {
  await withReleases(async ({ folder, release, ran, upgrader }) => {
    await release("1.2.0");
    const source = `${folder}/site/v1.2.0/${NAME}`;
    assert.deepEqual(await upgrader.check({ source }), { from: "1.1.0", to: "1.2.0" });
    await Deno.copyFile(source, `${folder}/mine`);
    const mine = { source: `${folder}/mine`, unsigned: true };
    assert.deepEqual(await upgrader.check(mine), { from: "1.1.0", to: "" });
    assert.ok(!await ran(), "to look at it is not to run it");
    assert.deepEqual(await upgrader.upgrade(mine), { from: "1.1.0", to: "1.2.0" });
  });
});

Deno.test("an older version needs --allow-downgrade, and one more than a minor version apart needs --force", async () => {
  await withReleases(async ({ folder, release, ran, upgrader }) => {
    const source = `${folder}/site`;
    await release("1.0.9");
    const sentence = /1\.0\.9 is older than 1\.1\.0, .*--allow-downgrade/;
    for (const request of [{ source }, { source, force: true }]) {
      await assert.rejects(upgrader.check(request), sentence);
      await assert.rejects(upgrader.upgrade(request), sentence);
    }
    assert.ok(!await ran());
    await release("1.5.0");
    await assert.rejects(upgrader.check({ source }), /more than one minor version apart/);
    assert.equal((await upgrader.check({ source, force: true })).to, "1.5.0");
    const back = { source, version: "1.0.9", allowDowngrade: true };
    assert.equal((await upgrader.upgrade(back)).to, "1.0.9");
  });
});

Deno.test("versions that only know SHA256SUMS and its signature find both in a new release", async () => {
  await withReleases(async ({ folder, keys, release }) => {
    await release("1.2.0");
    const at = `${folder}/site/v1.2.0`;
    const sums = await Deno.readFile(`${at}/SHA256SUMS`);
    const signature = await Deno.readFile(`${at}/SHA256SUMS.sig`);
    assert.ok(createVerify("sha256").update(sums).verify(keys.publicKey, signature));
    const hash = createHash("sha256").update(await Deno.readFile(`${at}/${NAME}`)).digest("hex");
    assert.equal(new TextDecoder().decode(sums), `${hash}  ${NAME}\n`);
  });
});

Deno.test("an unreadable release key does not count as no key", async () => {
  await withReleases(async ({ folder, release, upgrader }) => {
    await release("1.2.0", {});
    await Deno.remove(`${folder}/release.pem`);
    await Deno.mkdir(`${folder}/release.pem`);
    const source = `${folder}/built`;
    await assert.rejects(upgrader.check({ source }), /cannot read .*release\.pem/);
    await upgrader.check({ source, unsigned: true });
  });
});
