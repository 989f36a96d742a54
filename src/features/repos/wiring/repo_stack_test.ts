import assert from "node:assert/strict";
import { AGE_KEY, sopsText } from "@/tests/support/repos/sops_files.ts";
import { BuildOutput } from "../adapters/builds.ts";
import { RepoFiles } from "../adapters/repo_files.ts";
import { messageOf } from "@/src/base/errors.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { composeReaderOf, fileReader } from "@/src/wiring/file_reader.ts";
import { runRepoBuild } from "./repo_build.ts";
import { BuildError } from "@/src/core/stack/build/build_error.ts";

/** A checkout with one stack, beside the folder `outside`. fleet's real reader reads it. */
async function checkout() {
  const top = await Deno.realPath(await Deno.makeTempDir());
  const [root, outside] = [`${top}/repo`, `${top}/outside`];
  for (const folder of [`${root}/linked`, outside]) await Deno.mkdir(folder, { recursive: true });
  await Deno.writeTextFile(`${outside}/file`, "private");
  await Deno.symlink(outside, `${root}/link`);
  await Deno.symlink(`${outside}/file`, `${root}/linked/Dockerfile`);
  const read = async (compose: string, more: Record<string, string> = {}) => {
    for (const [name, text] of Object.entries({ "compose.yaml": compose, ".env": "", ...more })) {
      await Deno.writeTextFile(`${root}/${name}`, text);
    }
    const place = { root, stack: { name: "shop", folder: "" }, ageKey: AGE_KEY };
    return await fileReader.run({ name: "test" }, "readRepoStack", place);
  };
  const close = async () => {
    await fileReader.release();
    await Deno.remove(top, { recursive: true });
  };
  return { root, outside, read, [Symbol.asyncDispose]: close };
}

const web = (keys: string) => `services: {web: {image: x, ${keys}}}\n`;

Deno.test("the reader's process reads the stacks of repositories", async (t) => {
  await using repo = await checkout();
  const { root, outside, read } = repo;

  await t.step("files are decrypted, and pasted files are read too", async () => {
    const desiredOf = async (File: string) =>
      desiredStack("shop", (await composeReaderOf("ann").readProject("shop", { File })).file);
    const desired = await desiredOf((await read(sopsText("anchors.yaml"))).request.File);
    const images = desired.services.map((spec) => spec.TaskTemplate?.ContainerSpec?.Image);
    assert.deepEqual(images, ["postgres:latest", "nginx:latest"]);
    assert.deepEqual(await desiredOf(sopsText("anchors.yaml.plain")), desired);
  });

  await t.step("a repository's problem names the place, and no value", async () => {
    await assert.rejects(read(web(""), { ".env": "PASS hunter2" }), {
      message: /^\.env:1: (?!.*hunter2)/,
    });
    await assert.rejects(read(web("ports: [$A]"), { ".env": "A=hunter2" }), {
      message: /^compose\.yaml:1:\d+: services\.web\.ports\[0\]: "…" is not a port/,
    });
    await assert.rejects(read(web(""), { ".env": "COMPOSE_FILE=-" }), /no such file/);
  });

  await t.step("a file counts each time that a config uses it", async () => {
    const configs = Array.from({ length: 40 }, (_, i) => `c${i}: {file: big}`);
    const more = { big: "x".repeat(1_000_000) };
    await assert.rejects(
      read(`${web("")}configs: {${configs}}`, more),
      /configs of shop are too large/,
    );
  });

  await t.step("no key of a build leads out of the repository", async () => {
    const builds = [
      "context: link",
      "context: linked",
      `context: "x://../..${outside}"`,
      `context: "github.com/../..${outside}"`,
      'context: "git@example.com:a.git"',
      "dockerfile: link/file",
      'context: "https://example.com/a.git", dockerfile: ../outside/file',
      `context: "https://example.com/a.git", dockerfile: ${outside}/file`,
      "additional_contexts: {a: link}",
      `additional_contexts: {a: "x:/../..${outside}"}`,
      `additional_contexts: {a: "oci-layout://${outside}"}`,
      `additional_contexts: {"a=${outside}": .}`,
      `cache_from: ["type=local,SRC=${outside}"]`,
      `secrets: [{source: s, target: "a,source=${outside}/file"}]`,
      "ssh: [default]",
      'ssh: ["a,b=.env"]',
      'context: "https://example.com/a.git#main:../.."',
      `ssh: ["a=.env,${outside}/file"]`,
    ];
    for (const name of ["Dockerfile.dockerignore", "dockerfile", ".dockerignore"]) {
      await Deno.mkdir(`${root}/with-${name}`);
      await Deno.symlink(`${outside}/file`, `${root}/with-${name}/${name}`);
      builds.push(`context: with-${name}`);
    }
    for (const key of ["cache_to: [a]", "entitlements: [a]", "privileged: true", "tags: [a]"]) {
      await assert.rejects(read(web(`build: {${key}}`)), /must not change the manager/);
    }
    await assert.rejects(read(web("build: {ssh: [default]}")), /build\.ssh: name a key file/);
    for (const keys of builds) {
      await assert.rejects(read(web(`build: {${keys}}`)), { kind: "forbidden" }, keys);
    }
    await read(web('build: {context: "https://example.com/a.git#main:web", cache_from: [a/b:1]}'));
    const { file } = await read(web("build: {dockerfile: link/../file}"));
    assert.equal(file.services["web"]!.build!.dockerfile, `${root}/file`);
    await read(web('build: {additional_contexts: {a: linked, b: "docker-image://a:1"}}'));
  });

  await t.step("docker gets secrets as files of fleet's, and no foreign variable", async () => {
    const script =
      `#!/bin/sh\n(echo "$@"; env; stat -c "mode %a" . 0; cat ./*) >${outside}/seen\n(cat 1; echo " swordfish") >&2\nexit 7\n`;
    await Deno.writeTextFile(`${outside}/docker`, script, { mode: 0o755 });
    await Deno.writeTextFile(`${root}/docker`, "#!/bin/sh\nexit 66\n", { mode: 0o755 });
    const { file, contents, variables } = await read(
      web("build: {secrets: [a, b], ssh: [k=key], args: {A: swordfish}}") +
        'secrets: {a: {environment: PATH}, b: {file: "b,env=TOKEN"}}',
      { ".env": `PATH=${root}`, "b,env=TOKEN": "hunter2", key: "key" },
    );
    const output = new BuildOutput({ PATH: `${outside}:/usr/bin:/bin`, TOKEN: "private" });
    const lookup = (name: string) => new Map(variables).get(name);
    const build = file.services["web"]!.build!;
    const job = { name: "web", image: "x", file, lookup, flags: {} };
    const run = (context: string) =>
      runRepoBuild({ ...job, build: { ...build, context } }, {
        files: new RepoFiles(root, ""),
        readFile: async (path) => Uint8Array.fromBase64(new Map(contents).get(path)!),
        output,
        variables: {},
        signal: new AbortController().signal,
      });
    await assert.rejects(run(outside), { kind: "forbidden" });
    assert.equal(await run(root), 7);
    const seen = await Deno.readTextFile(`${outside}/seen`);
    const [, folder] = /--ssh k=(\S+)\/2 --secret id=a,src=\1\/0 --secret id=b,src=\1\/1 /.exec(
      seen,
    )!;
    assert(seen.endsWith(`${root}hunter2key`));
    assert.match(seen, /mode 700\nmode 600\n/);
    assert.doesNotMatch(seen, /TOKEN|HOME/);
    await assert.rejects(Deno.stat(folder!), Deno.errors.NotFound);
    assert.equal(messageOf(output.explained(new BuildError("failed"))), "failed: … …");
  });
});
