import type { Cursor } from "./cursor.ts";
import { checkedEntries } from "./keys.ts";
import { absolutePath } from "./paths.ts";
import type { Places } from "./paths.ts";
import { readHosts, readPairs, readTexts } from "./read_texts.ts";
import type { Build } from "./stack_file.ts";
import { readUlimits } from "./read_ulimits.ts";

const KEYS = {
  known: [
    "additional_contexts",
    "args",
    "cache_from",
    "cache_to",
    "context",
    "dockerfile",
    "dockerfile_inline",
    "entitlements",
    "extra_hosts",
    "labels",
    "network",
    "no_cache",
    "no_cache_filter",
    "platforms",
    "privileged",
    "provenance",
    "pull",
    "sbom",
    "secrets",
    "shm_size",
    "ssh",
    "tags",
    "target",
    "ulimits",
  ],
  ignored: { isolation: "engines apply it only on Windows" },
};

const SET_BY_MOUNT = "set it in the Dockerfile, with RUN --mount=type=secret";

/** Matches remote build contexts (URLs and Git addresses), which the builder fetches itself. */
const REMOTE = /^(?:[a-z][a-z0-9+.-]*:\/\/|git@|github\.com\/)/;

/**
 * Reads a service's `build`, which is either the context folder or a mapping. An empty context
 * means the project folder, unless another compose file sets the context.
 */
export function readBuild(at: Cursor, places: Places): Build {
  if (!at.isMap) return { context: sources(at.text(), places) };
  const out: Build = { context: "" };
  for (const [key, value] of checkedEntries(at, KEYS)) {
    switch (key) {
      case "context":
        out.context = sources(value.text(), places);
        break;
      case "args":
        out.args = Object.fromEntries(readPairs(value));
        break;
      case "additional_contexts":
        out.additional_contexts = Object.fromEntries(
          Object.entries(readTexts(value)).map(([name, text]) => [
            name,
            text.startsWith("service:")
              ? value.fail(`"${text}" is not supported: write docker-image:// and an image`)
              : text.includes(":")
              ? text
              : sources(text, places),
          ]),
        );
        break;
      case "labels":
        out.labels = readTexts(value);
        break;
      case "no_cache_filter":
        out[key] = value.stringOrList();
        break;
      case "provenance":
      case "sbom":
        if (value.scalar() !== "false") out[key] = value.scalar();
        break;
      case "ulimits":
        out.ulimits = readUlimits(value);
        break;
      case "cache_from":
      case "cache_to":
      case "entitlements":
      case "tags":
      case "platforms":
        out[key] = value.strings();
        break;
      case "extra_hosts":
        out.extra_hosts = readHosts(value);
        break;
      case "no_cache":
      case "privileged":
      case "pull":
        out[key] = value.boolean();
        break;
      case "shm_size":
        out.shm_size = value.bytes();
        break;
      case "secrets":
        out.secrets = value.items().map((item) => {
          if (!item.isMap) return { source: item.text() };
          const entries = checkedEntries(item, {
            known: ["source", "target"],
            ignored: { gid: SET_BY_MOUNT, mode: SET_BY_MOUNT, uid: SET_BY_MOUNT },
          });
          const parts = Object.fromEntries(entries.map(([name, text]) => [name, text.text()]));
          return parts as { source: string; target?: string };
        });
        break;
      case "ssh":
        out.ssh = value.isMap
          ? value.entries().map(([name, path]) => `${name}=${path.text()}`)
          : value.stringOrList();
        break;
      default:
        out[key as "dockerfile" | "dockerfile_inline" | "network" | "target"] = value.text();
    }
  }
  if (out.dockerfile !== undefined && out.dockerfile_inline !== undefined) {
    at.fail("dockerfile and dockerfile_inline exclude each other: leave one of them out");
  }
  return out;
}

function sources(text: string, places: Places): string {
  return REMOTE.test(text) ? text : absolutePath(text, places);
}
