import assert from "node:assert/strict";
import { CountedRegistry } from "@/tests/support/counted_registry.ts";
import { needing } from "@/tests/support/needs.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { openPublic } from "@/src/adapters/registry/public_registry.ts";
import { Lookups } from "./lookups.ts";

const ENGINE = {
  request: () => Response.json({ RegistryConfig: { InsecureRegistryCIDRs: ["127.0.0.0/8"] } }),
} as unknown as EngineApi;

needing("docker-registry").test("lookups and the copy read each manifest once", async () => {
  await using registry = await CountedRegistry.start();
  const { signal } = new AbortController();
  const remote = await openPublic(ENGINE, `${registry.address}/app`, undefined, signal);
  const lookups = new Lookups();
  const methods = () => registry.take().map(({ method }) => method).join(" ");
  const describe = async (tag: string) => {
    const { Descriptor, Platforms } = await lookups.describe(remote, "ann", tag);
    return [Descriptor.digest, Platforms?.map(({ architecture }) => architecture).join(" ")];
  };
  const index = await registry.push("app:1", { amd64: {}, arm64: {} });
  assert.deepEqual(await describe("1"), [index, "amd64 unknown arm64 unknown"]);
  await describe("1");
  await lookups.around(remote, "ann").manifest(index);
  assert.equal(methods(), "HEAD GET HEAD");
  await lookups.around(remote, "bob").manifest(index);
  assert.equal(methods(), "GET", "another login asks the registry");
  const single = await registry.pushSingle("app", ["1"]);
  assert.deepEqual(await describe("1"), [single, "amd64"], "the tag is never cached");
});
