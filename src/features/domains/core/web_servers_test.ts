import assert from "node:assert/strict";
import type { Picture } from "@/src/core/network/picture.ts";
import { proxyFiles } from "./haproxy_config.ts";
import { clearNodes, webServers } from "./web_servers.ts";

const taskOn = (
  nodeId: string,
  address: string,
) => [nodeId, { nodeId, serviceId: "s", serving: true, addresses: [{ networkId: "m", address }] }];
const PICTURE = {
  networks: new Map([["m", { ingress: true, peers: [{ nodeId: "far", gateway: "10.0.0.3" }] }]]),
  endpoints: new Map(
    [taskOn("own", "10.0.0.7"), taskOn("far", "10.0.0.8"), taskOn("lost", "10.0.0.9")] as never,
  ),
} as unknown as Picture;

Deno.test("a task on another node is reached through its receiver, or not at all", () => {
  const linesFor = (Scheme?: "https" | "h2c"): string[] =>
    proxyFiles({
      web: {
        proxy: "p",
        sites: [{ Host: "a.lan", Port: 80, serviceId: "s", service: "s", ...Scheme && { Scheme } }],
      },
      servers: webServers(PICTURE, (nodeId) => nodeId !== "own"),
      keys: { own: "", trusted: "" },
      certificates: [],
      folder: "/f",
      hasIPv6: false,
    }).backends[0]!.servers.map(({ line }) => line);
  const [far, ...others] = linesFor();
  assert.match(far!, /^10.0.0.3:53 ssl .* verify required .* sni str\(10-0-0-8-80.far.fleet\)$/);
  assert.deepEqual(others, ["10.0.0.7:80"]);
  assert.equal(linesFor("h2c")[0], `${far} proto h2`);
  assert.equal(linesFor("https")[0], "10.0.0.8:80 ssl verify none");
});

Deno.test("requests pass in clear only while one of the two nodes is in an upgrade's grace", () => {
  const nodes = [{ nodeId: "a" }, { nodeId: "b" }, { nodeId: "old", mayUseClear: true as const }];
  assert.deepEqual(clearNodes({ image: "", ports: [], nodes }, "a"), ["old"]);
  assert.deepEqual(clearNodes({ image: "", ports: [], nodes }, "old"), ["a", "b"]);
});
