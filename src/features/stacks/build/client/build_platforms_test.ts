import assert from "node:assert/strict";
import { connect } from "@/src/client/client.ts";
import { platformsToBuild } from "./build_platforms.ts";

const CLASSIC = [["Backing Filesystem", "extfs"]];
const CONTAINERD = [["driver-type", "io.containerd.snapshotter.v1"]];
const BOTH = ["linux/arm64/v8", "linux/amd64"];

async function chosen(
  wanted: readonly string[],
  { store = CLASSIC, machines = ["x86_64"], hasBuildx = true } = {},
) {
  const nodes = machines.map((Architecture) => ({
    Description: { Platform: { OS: "linux", Architecture } },
  }));
  const client = connect("tcp://agent:1", "none", undefined, (url) => {
    const isInfo = new URL(url).pathname === "/info";
    return Promise.resolve(Response.json(isInfo ? { Name: "h1", DriverStatus: store } : nodes));
  });
  const warnings: string[] = [];
  const context = { client, warn: (line: string) => warnings.push(line) };
  try {
    const platforms = await platformsToBuild(context, { client, hasBuildx }, "web", wanted);
    return { platforms, warnings };
  } finally {
    client.close();
  }
}

Deno.test("all platforms are built if the engine can keep them", async () => {
  assert.deepEqual(await chosen(BOTH, { store: CONTAINERD }), { platforms: BOTH, warnings: [] });
  assert.deepEqual(await chosen(["linux/arm64"]), { platforms: ["linux/arm64"], warnings: [] });
});

Deno.test("the classic image store builds the only platform that the nodes have", async () => {
  assert.deepEqual(await chosen(BOTH, { machines: ["aarch64", "aarch64"] }), {
    platforms: ["linux/arm64/v8"],
    warnings: [
      "service web is built only for linux/arm64/v8, which the nodes have: " +
      "the engine of h1 needs the containerd image store for several platforms",
    ],
  });
});

Deno.test("a build for nodes of several platforms names what the builder lacks", async () => {
  const machines = ["x86_64", "aarch64"];
  await assert.rejects(chosen(BOTH, { machines }), {
    message: "service web cannot be built for linux/arm64/v8 and linux/amd64: " +
      "the engine of h1 needs the containerd image store for several platforms; " +
      "turn it on, choose another engine with --build-on, or name one platform",
  });
  await assert.rejects(
    chosen(BOTH, { machines, store: CONTAINERD, hasBuildx: false }),
    /docker needs buildx for several platforms; install docker-buildx, or name one platform/,
  );
});
