import assert from "node:assert/strict";
import { connect } from "@/src/client/client.ts";
import { hasLaterLocal } from "./existing_image.ts";
import { ownBuild } from "./own_build.ts";

const Name = "127.0.0.1:2378/app";

/** The tag has the image `new` of no project. `engine` is the year of the engine's image, or a status. */
async function choice(users: string[], engine: number, runs = false) {
  const answers: Record<string, unknown> = {
    "/fleet/images": [
      { Name, Digest: "new", Tags: ["latest"], Services: users },
      { Name, Digest: "old", Tags: [], Services: runs ? ["shop_web"] : [] },
    ],
    "/v2/app/manifests/old": { config: { digest: "c" } },
    "/v2/app/blobs/c": { created: "2025", rootfs: {} },
    "/images/app/json": engine > 2000 && { Created: `${engine}` },
  };
  const client = connect("tcp://agent:1", "none", undefined, (url) => {
    const answer = answers[new URL(url).pathname];
    return Promise.resolve(Response.json(answer || {}, { status: answer ? 200 : engine }));
  });
  const stored = `${Name}:latest`;
  const running = runs ? `${stored}@old` : undefined;
  const own = await ownBuild(client, "shop", { web: { image: "app" } }, { key: "web", running });
  if (own === stored) return undefined;
  if (await hasLaterLocal({ client, agent: client }, "app", own)) return "local";
  return own ? "running" : "removed";
}

Deno.test("another project's build comes only through the engine", async () => {
  assert.equal(await choice(["blog_web"], 404), "removed");
  await assert.rejects(choice(["blog_web"], 403), /only from another stack/);
  assert.equal(await choice(["blog_web"], 403, true), "running");
  assert.equal(await choice(["blog_web"], 2024), "local");
  assert.equal(await choice(["blog_web"], 404, true), "running");
  assert.equal(await choice(["blog_web"], 2024, true), "running");
  assert.equal(await choice(["blog_web"], 2026, true), "local");
});

Deno.test("a project's own builds count on any engine, and for a deployer", async () => {
  assert.equal(await choice(["blog_web", "shop_web"], 404), undefined);
  assert.equal(await choice([], 404, true), undefined);
  assert.equal(await choice([], 403), undefined);
});
