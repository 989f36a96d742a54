/** The largest stacks, and the longest bodies of their requests. */
import assert from "node:assert/strict";
import { imageLines } from "@/src/core/stack/write/image_lines.ts";
import { withoutSecretValues } from "@/src/core/stack/load/pasted.ts";
import { readProject } from "@/src/core/stack/load/pasted_project.ts";
import { MAX_JSON_DEPTH } from "@/src/base/parse_json.ts";
import { MIB, pack, type PackedEntry } from "@/src/model/project_files/packed_files.ts";
import { specOf, world } from "../access/accounts_world.ts";
import { STACK } from "../stacks/world.ts";
import { elsewhere, entries, type Limit, many, turn } from "./meter.ts";

/** An agent's reader is another process. */
const reader = {
  readProject: (...given: Parameters<typeof readProject>) => elsewhere(() => readProject(...given)),
  withoutSecretValues,
  imageLines,
};

const service = (more: object) => ({ image: "app:1", ...more });
export const chain = (count: number) => ({
  services: Object.fromEntries(many(count, (i) => [
    `s${i}`,
    service({ depends_on: i > 0 ? [`s${i - 1}`] : [], volumes: ["data:/data"], command: `${i}` }),
  ])),
  volumes: { data: {} },
});
const FILES: Record<string, [most: number, make: (count: number) => object]> = {
  "services": [250, chain],
  "ports": [
    32_768,
    (n) => ({ services: { web: service({ ports: [`20000-${19_999 + n}:20000-${19_999 + n}`] }) } }),
  ],
  "variables": [
    24_000,
    (n) => ({ services: { web: service({ environment: entries(n, (i) => `V${i}`) }) } }),
  ],
  "configs": [2_000, (n) => ({
    services: { web: service({ configs: many(n, (i) => `c${i}`) }) },
    configs: Object.fromEntries(many(n, (i) => [`c${i}`, { content: `${i}` }])),
  })],
};

const PLAIN = { services: { web: service({}) } };
const folder = { Path: "/srv/shop", Home: "/root" };

function packedFolder(count: number): string {
  const entry = (path: string, kind: PackedEntry["kind"], size = 0): PackedEntry => (
    { path, kind, mode: 0o755, uid: 0, gid: 0, bytes: new Uint8Array(size) }
  );
  const folders = many(63, (i) => entry("d/".repeat(i).slice(0, -1), "folder"));
  const files = many(count, (i) => entry(`${folders.at(-1)!.path}/${i}`, "file", 1_900));
  return pack([...folders, ...files]).toBase64();
}

/** Requests with more than a compose file. */
const REQUESTS: Record<string, [most: number, make: (count: number) => object]> = {
  ...Object.fromEntries(
    Object.entries(FILES).map((
      [name, [most, make]],
    ) => [name, [most, (n: number) => ({ File: JSON.stringify(make(n)) })]]),
  ),
  "text from variables": [250, (n) => ({
    File: JSON.stringify({
      services: entries(n, (i) => `s${i}`, service({ environment: { A: "${A}" } })),
    }),
    Project: { Variables: [{ Name: "A", Value: "a".repeat(30_000) }], Files: [] },
  })],
  "included files": [200, (n) => ({
    File: JSON.stringify({ include: many(n, (i) => `${i}.yaml`) }),
    Project: {
      Variables: [],
      Files: many(n, (i) => ({
        Name: `${i}.yaml`,
        Value: JSON.stringify({
          services: { [`s${i}`]: service({ environment: entries(50, (k) => `V${k}`) }) },
        }),
      })),
    },
  })],
  "project files": [1_930, (n) => ({
    File: JSON.stringify({ services: { web: service({ volumes: ["./site:/site:ro"] }) } }),
    Folder: {
      ...folder,
      Paths: [{
        source: "/srv/shop/site",
        relative: "./site",
        isShort: true,
        state: "filled",
        packed: packedFolder(n),
      }],
    },
  })],
  "of the largest secrets": [140, (n) => ({
    File: JSON.stringify({
      services: { web: service({ secrets: many(n, (i) => `s${i}`) }) },
      secrets: Object.fromEntries(many(n, (i) => [`s${i}`, { file: `${i}` }])),
    }),
    Folder: {
      ...folder,
      Contents: entries(n, (i) => `secret shop_s${i}`, btoa("x".repeat(499 * 1024))),
    },
  })],
};

const deployments = ([most, make]: typeof REQUESTS[string]): Limit => [most, async (count) => {
  const deployer = (await world({ reader, beforeCall: turn })).as("deployer");
  const request = JSON.stringify({ ...make(count), Resolve: "never" });
  const ask = (method: string, path: string, body?: string) => async () => {
    const { status, text } = await deployer(method, path, body);
    assert.ok(status < 300, text.slice(0, 300));
  };
  return {
    deploy: ask("POST", `${STACK}/deploy`, request),
    again: ask("POST", `${STACK}/deploy`, request),
    plan: ask("POST", `${STACK}/plan`, request),
    problems: ask("GET", "/fleet/problems"),
    down: ask("POST", `${STACK}/down`, "{}"),
  };
}];

/** A list in a field that no schema has, so only the parser can refuse it. */
const padding = (item: string, bytes: number) =>
  `{"File":"","More":[${`${item},`.repeat(bytes / (item.length + 1))}0]}`;
const withFile = (more: object) => JSON.stringify({ File: JSON.stringify(PLAIN), ...more });
const DEEPEST = "[".repeat(MAX_JSON_DEPTH - 2) + "]".repeat(MAX_JSON_DEPTH - 2);

/** Bodies of about this many bytes. The manager may refuse them, but must answer. */
const BODIES: Record<string, (bytes: number) => string> = {
  "empty objects": (n) => padding("{}", n),
  "the deepest lists": (n) => padding(DEEPEST, n),
  "spaces": (n) => withFile({}).padEnd(n),
  "escaped quotes": (n) => withFile({ Output: '"'.repeat(n / 2) }),
  "text with the most escapes": (n) => withFile({ Output: 'four"'.repeat(n / 6) }),
  "warnings": (n) => withFile({ Warnings: many(n / 500, (i) => `${i}`.padEnd(490)) }),
  "keys": (n) =>
    withFile({ Folder: { ...folder, Logins: entries(n / 500, (i) => `${i}`.padStart(490)) } }),
  "variables": (n) =>
    withFile({ Project: { Variables: [{ Name: "A", Value: "a".repeat(n) }], Files: [] } }),
  "a long path": (n) => withFile({ Folder: { ...folder, Path: "/a".repeat(n / 2) } }),
  "one secret": (n) =>
    withFile({
      File: JSON.stringify({
        services: { web: service({ secrets: ["s"] }) },
        secrets: { s: { file: "s" } },
      }),
      Folder: { ...folder, Contents: { "secret shop_s": "A".repeat(n - n % 4) } },
    }),
};

const bodies = (
  path: string,
  most: number,
  make: (count: number) => string,
): Limit => [most, async (count) => {
  const ask = (await world({ reader, beforeCall: turn })).as("deployer");
  const body = make(count);
  return {
    async request() {
      const { status, text } = await ask("POST", path, body);
      assert.ok(status < 500 && text.length < MIB, `${status} ${text.slice(0, 300)}`);
    },
  };
}];

const imported = (count: number, more: object = {}) =>
  JSON.stringify({
    Networks: [],
    Secrets: [],
    Configs: [],
    Services: many(count, (i) => specOf(`shop_${i}`, "shop")),
    ...more,
  });

export const STACK_LIMITS: Record<string, Limit> = Object.fromEntries([
  ...Object.entries(REQUESTS).map((
    [name, one],
  ) => [`a stack with the most ${name}`, deployments(one)]),
  ...Object.entries(BODIES).map((
    [name, make],
  ) => [`a body full of ${name}`, bodies(`${STACK}/deploy`, 95 * MIB, make)]),
  ["an import of the most services", bodies(`${STACK}/import`, 250, imported)],
  ["an import of too many services", bodies(`${STACK}/import`, 20_000, imported)],
  [
    "an import of the most configs",
    bodies(`${STACK}/import`, 20_000, (n) =>
      imported(1, {
        Configs: many(
          n,
          (i) => ({ Name: `shop_${i}`, Data: "eA==", Labels: specOf("", "shop").Labels }),
        ),
      })),
  ],
  [
    "the most labels in a body of 8 MiB",
    bodies("/services/create", 249_000, (n) =>
      JSON.stringify({
        ...specOf("shop_a", "shop"),
        Labels: entries(n, (i) => i.toString(36), ""),
      })),
  ],
]);
