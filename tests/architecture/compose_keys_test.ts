/**
 * Compares the tables of docs/reference/compose-keys.md with what the reader does with each key.
 */
import assert from "node:assert/strict";
import { messageOf } from "@/src/base/errors.ts";
import { FILE_KEYS, type Keys } from "@/src/core/stack/yaml/keys.ts";
import { DEPLOY_READERS } from "@/src/core/stack/read/read_deploy.ts";
import { OTHER_SERVICE_KEYS, serviceReaders } from "@/src/core/stack/read/read_service.ts";
import {
  fileReaders,
  NETWORK_READERS,
  VOLUME_READERS,
} from "@/src/core/stack/read/read_top_level.ts";
import { load } from "@/src/core/stack/test_support.ts";
import { fromRoot } from "./source_files.ts";

const SERVICE = "services.NAME";
const PAGE = await Deno.readTextFile(fromRoot("docs/reference/compose-keys.md"));

const ROWS = [...PAGE.matchAll(/^\| (.+?) \| (.+?) \| (honoured|refused|no effect) \|/gm)]
  .flatMap(({ 1: under = "", 2: keys = "", 3: state, index }) => {
    const top = index < PAGE.indexOf("## The rest") ? SERVICE : "";
    const path = [top, /`(.*)`/.exec(under)?.[1]].filter(Boolean).join(".");
    return keys.replaceAll("`", "").split(", ").map((key) => ({ path, key, state }));
  });

/** The other keys without which a mapping is incomplete, so that the reader would make no remark. */
const REQUIRED: Readonly<Record<string, object>> = {
  [SERVICE]: { image: "x" },
  [`${SERVICE}.build.secrets[]`]: { source: "a" },
  [`${SERVICE}.ports[]`]: { target: 80 },
  [`${SERVICE}.volumes[]`]: { type: "bind", source: "/a", target: "/a" },
  "": { networks: { NAME: {} } },
};
/** The reader takes these keys, and a later step decides by their value. */
const VALUES: Readonly<Record<string, unknown>> = { credential_spec: { file: "a" } };

function fileWith(path: string, inner: object): string {
  const value = { ...REQUIRED[path], ...inner };
  if (path === "") return JSON.stringify(value);
  const [, parent = "", name = "", isList] = /^(?:(.*)\.)?(\w+)(\[\])?$/.exec(path)!;
  return fileWith(parent, { [name]: isList ? [value] : value });
}

/** The reader judges a key before its value, and skips an empty value of a key that it takes. */
async function stateOf(path: string, key: string): Promise<string> {
  try {
    const { remarks } = await load(fileWith(path, { [key]: VALUES[key] ?? null }));
    if (remarks.unsupported.has(key)) return "dropped";
    return remarks.notes.join().includes(`${key}: ignored`) ? "no effect" : "honoured";
  } catch (error) {
    const message = messageOf(error);
    if (message.includes("unknown key")) return "unknown";
    return new RegExp(`(\\.|\\d: )${key}: `).test(message) &&
        !/it is empty|needs an image/.test(message)
      ? "refused"
      : "honoured";
  }
}

Deno.test("the reader treats each compose key as the docs say", async () => {
  const wrong: string[] = [];
  // The reader must get as far as each mapping, or any key would pass.
  const probes = [...new Set(ROWS.map(({ path }) => path))].map((path) => ({
    path,
    key: "nonsense",
    state: "unknown",
  }));
  for (const { path, key, state } of [...ROWS, ...probes]) {
    const found = await stateOf(path, key);
    if (found !== state) wrong.push(`${path}.${key}: ${found}`);
  }
  assert.deepEqual(wrong, []);
});

Deno.test("the docs list each key of the reader's tables once", () => {
  const places = { folder: "/work", home: "/root" };
  const entry = (own: object) => ({ known: ["external", "name", ...Object.keys(own)] });
  const tables: Record<string, Keys> = {
    "": FILE_KEYS,
    [SERVICE]: { known: Object.keys(serviceReaders(places)), ...OTHER_SERVICE_KEYS },
    [`${SERVICE}.deploy`]: { known: Object.keys(DEPLOY_READERS) },
    "networks.NAME": entry(NETWORK_READERS),
    "volumes.NAME": entry(VOLUME_READERS),
    "secrets.NAME": entry(fileReaders("secret", places)),
    "configs.NAME": entry(fileReaders("config", places)),
  };
  for (const [under, { known, ignored, refused }] of Object.entries(tables)) {
    assert.deepEqual(
      ROWS.filter(({ path }) => path === under).map(({ key }) => key).sort(),
      [...known, ...Object.keys({ ...ignored, ...refused })].sort(),
    );
  }
});
