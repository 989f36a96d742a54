import type { Cursor } from "./cursor.ts";
import { checkedEntries, CONFIG_KEYS, NETWORK_KEYS, SECRET_KEYS, VOLUME_KEYS } from "./keys.ts";
import { absolutePath } from "./paths.ts";
import type { Places } from "./paths.ts";
import { readTexts } from "./read_texts.ts";
import type { FileEntry, NetworkEntry, VolumeEntry } from "./stack_file.ts";

export function readNetwork(at: Cursor): NetworkEntry {
  const out: NetworkEntry = {};
  for (const [key, value] of checkedEntries(at, NETWORK_KEYS)) {
    switch (key) {
      case "name":
      case "driver":
        out[key] = value.text();
        break;
      case "driver_opts":
      case "labels":
        out[key] = readTexts(value);
        break;
      case "external":
        readExternal(out, at, value);
        break;
      case "enable_ipv4":
        if (!value.boolean()) value.fail("a cluster network always has IPv4: remove this key");
        break;
      case "ipam":
        out.ipam = readIpam(value);
        break;
      default:
        out[key as "attachable" | "internal" | "enable_ipv6"] = value.boolean();
    }
  }
  return out.external ? existing("network", at, out) : out;
}

/**
 * The entry for an `external` object. The object already exists, so only its name is used, as in
 * Docker's clients.
 */
function existing(
  kind: "network" | "secret" | "config",
  at: Cursor,
  { name, ...more }: NetworkEntry | FileEntry,
): { readonly name?: string; readonly external: true } {
  const keys = Object.keys(more).filter((key) => key !== "external");
  if (keys.length > 0) {
    at.note(`${keys.join(", ")} ignored: the ${kind} is external, so it exists already`);
  }
  return { ...(name === undefined ? {} : { name }), external: true };
}

function readIpam(at: Cursor): NonNullable<NetworkEntry["ipam"]> {
  const out: NonNullable<NetworkEntry["ipam"]> = {};
  for (
    const [key, value] of checkedEntries(at, {
      known: ["config", "driver", "options"],
    })
  ) {
    if (key === "driver") out.driver = value.text();
    else if (key === "options") out.options = readTexts(value);
    else {
      out.config = value.items().map((item) => {
        const config: NonNullable<typeof out.config>[number] = {};
        for (
          const [name, each] of checkedEntries(item, {
            known: ["aux_addresses", "gateway", "ip_range", "subnet"],
          })
        ) {
          if (name === "aux_addresses") config.aux_addresses = readTexts(each);
          else config[name as "gateway" | "ip_range" | "subnet"] = each.text();
        }
        return config;
      });
    }
  }
  return out;
}

export function readVolume(at: Cursor): VolumeEntry {
  const out: VolumeEntry = {};
  for (const [key, value] of checkedEntries(at, VOLUME_KEYS)) {
    if (key === "driver_opts" || key === "labels") out[key] = readTexts(value);
    else if (key === "external") readExternal(out, at, value);
    else out[key as "name" | "driver"] = value.text();
  }
  return checkExternal(at, out, ["name", "external"]);
}

export function readFileEntry(kind: "secret" | "config", at: Cursor, places: Places): FileEntry {
  const out: FileEntry = {};
  for (const [key, value] of checkedEntries(at, kind === "secret" ? SECRET_KEYS : CONFIG_KEYS)) {
    switch (key) {
      case "driver_opts":
      case "labels":
        out[key] = readTexts(value);
        break;
      case "external":
        readExternal(out, at, value);
        break;
      case "file":
        out.file = absolutePath(value.text(), places);
        break;
      case "template_driver":
        out.template_driver = value.word("golang");
        break;
      default:
        out[key as "name" | "content" | "environment" | "driver"] = value.text();
    }
  }
  if (out.external) return existing(kind, at, out);
  const sources = (["file", "content", "environment", "driver"] as const)
    .filter((key) => out[key]);
  if (sources.length !== 1) {
    const choices = kind === "secret"
      ? "file, content, environment, driver or external"
      : "file, content, environment or external";
    at.fail(
      sources.length === 0
        ? `has no content: give one of ${choices}`
        : `has ${sources.join(" and ")}: leave only one of them`,
    );
  }
  return out;
}

/** Reads `external: true`, or the older form `external: { name: … }`. */
function readExternal(
  out: { name?: string; external?: boolean },
  parent: Cursor,
  at: Cursor,
): void {
  if (!at.isMap) {
    if (at.boolean()) out.external = true;
    return;
  }
  out.external = true;
  for (const [, name] of checkedEntries(at, { known: ["name"] })) {
    if (!parent.child("name").isNull) name.fail("conflicts with name; keep name alone");
    name.note("deprecated: write external: true and name beside it");
    out.name = name.text();
  }
}

function checkExternal<T extends { external?: boolean }>(
  at: Cursor,
  entry: T,
  allowed: readonly string[],
): T {
  const more = entry.external
    ? Object.keys(entry).find((key) => !allowed.includes(key))
    : undefined;
  if (more !== undefined) {
    at.child(more).fail("does not go with external: true: the object exists already");
  }
  return entry;
}
