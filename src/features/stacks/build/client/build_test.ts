import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { loadStack } from "@/src/core/stack/load/load.ts";
import { buildArguments } from "./build_arguments.ts";
import { withSources } from "../../read/client/build_sources.ts";
import type { FileContext } from "../../read/client/file_context.ts";

const load = (text: string) =>
  loadStack([{ name: "a.yml", text }], {
    places: { folder: "/work", home: "/root" },
    lookup: () => undefined,
    readText: () => Promise.reject(new Error("no file")),
  });

function world(files: readonly string[] = []) {
  const env = { exists: async (path: string) => files.some((file) => file.startsWith(`${path}/`)) };
  const warnings: string[] = [];
  const context = { env, warn: (line: string) => warnings.push(line) } as unknown as FileContext;
  return { context, warnings };
}

Deno.test("build: becomes the arguments of docker build", async () => {
  const { file } = await load(`
services:
  web:
    build:
      context: ./web
      dockerfile: Dockerfile.prod
      target: prod
      args: [COLOR, SIZE=2]
      secrets: [token, {source: pass, target: p}]
      platforms: [linux/arm64]
      labels: {a: b}
      additional_contexts: {lib: ../lib}
      cache_from: [x/web]
      extra_hosts: ["a.lan=10.0.0.1", "b.lan=[::1]"]
      pull: true
      ssh: [default, deploy=./key]
secrets:
  token: {file: ./token.txt}
  pass: {environment: PASS}
`);
  const given = { name: "web", image: "web:latest", build: file.services["web"]!.build!, file };
  const lookup = (name: string) => name === "COLOR" ? "red" : undefined;
  deepStrictEqual(buildArguments({ ...given, lookup, flags: {} }), [
    ...["build", "--tag", "web:latest", "--file", "/work/web/Dockerfile.prod"],
    ...["--target", "prod", "--platform", "linux/arm64"],
    ...["--build-arg", "COLOR=red", "--build-arg", "SIZE=2", "--label", "a=b"],
    ...["--build-context", "lib=/lib", "--cache-from", "x/web"],
    // The oldest supported Docker client accepts only `name:address`, not `name=address`.
    ...["--add-host", "a.lan:10.0.0.1", "--add-host", "b.lan:::1"],
    ...["--ssh", "default", "--ssh", "deploy=/work/key"],
    ...["--secret", "id=token,src=/work/token.txt", "--secret", "id=p,env=PASS", "--pull"],
    "/work/web",
  ]);
});

Deno.test("a comma in a build secret's file or target adds no field to docker's option", async () => {
  const { file } = await load(`
services: {web: {build: {secrets: [{source: s, target: "a,env=B"}]}}}
secrets: {s: {file: 'c,"d'}}
`);
  const given = { name: "web", image: "i", build: file.services["web"]!.build!, file };
  const args = buildArguments({ ...given, lookup: () => undefined, flags: {} });
  strictEqual(args.at(-2), '"id=a,env=B","src=/work/c,""d"');
});

Deno.test("an image is built for the service's platform, unless its build names platforms", async () => {
  const { file, remarks } = await load(`services:
  web: {build: ., platform: linux/amd64}
  both: {build: {context: ., platforms: [linux/arm64]}, platform: linux/amd64}
  pulled: {image: nginx, platform: linux/amd64}
`);
  const platforms = (name: string) => file.services[name]?.build?.platforms;
  deepStrictEqual([platforms("web"), platforms("both")], [["linux/amd64"], ["linux/arm64"]]);
  deepStrictEqual([...remarks.unsupported], []);
});

Deno.test("an inline Dockerfile is read from standard input, and a Git address is passed as the build context", async () => {
  const { file } = await load(`
services:
  web: {build: {dockerfile_inline: "FROM x"}}
  far: {build: "https://example.com/a.git#main:web"}
`);
  const args = (name: string) =>
    buildArguments({
      ...{ name, image: "i", build: file.services[name]!.build!, file },
      ...{ lookup: () => undefined, flags: {} },
    });
  deepStrictEqual(args("web"), ["build", "--tag", "i", "--file", "-", "/work"]);
  strictEqual(args("far").at(-1), "https://example.com/a.git#main:web");
});

Deno.test("an image whose build folder is missing is pulled; without an image name there is an error", async () => {
  const { context, warnings } = world(["/work/here/Dockerfile"]);
  const both = await load("services:\n  a: {image: x/a, build: ./gone}\n  b: {build: ./here}");
  const { services } = await withSources(context, both.file, true);
  deepStrictEqual([services["a"]?.build, services["b"]?.build?.context], [
    undefined,
    "/work/here",
  ]);
  match(warnings.join(), /service a: \/work\/gone does not exist, so x\/a is pulled/);
  const only = await load("services:\n  a: {build: ./gone}");
  await rejects(
    withSources(context, only.file, true),
    /service a: \/work\/gone has no sources/,
  );
  await rejects(withSources(context, only.file, false), /deploy it without --build=false/);
});

Deno.test("tags, caches, limits and entitlements of a build reach docker", async () => {
  const { file } = await load(
    "services: {web: {build: {tags: [a], cache_to: [b], privileged: true, sbom: false, ulimits: {nofile: 9}}}}",
  );
  const given = { name: "web", image: "x", build: file.services["web"]!.build!, file };
  deepStrictEqual(
    buildArguments({ ...given, lookup: () => undefined, flags: {} }).slice(3, -1).join(" "),
    "--cache-to b --tag a --allow security.insecure --ulimit nofile=9:9",
  );
});
