/** Reads the entries of the top-level sections `networks`, `volumes`, `secrets` and `configs`. */
import type { Cursor } from "../yaml/cursor.ts";
import { flag, type Keys, type Readers, readFields, text } from "../yaml/keys.ts";
import { absolutePath, type BaseFolders } from "../paths.ts";
import { readTexts } from "./read_texts.ts";
import type { FileEntry, NetworkEntry, VolumeEntry } from "../stack_file.ts";

/** An entry without the keys that all four kinds have. */
type Own<T> = Omit<T, "external" | "name">;

export const NETWORK_READERS: Readers<Own<NetworkEntry> & { enable_ipv4?: never }> = {
  attachable: flag,
  driver: text,
  driver_opts: readTexts,
  enable_ipv4: (at) =>
    at.boolean() ? undefined : at.fail("a cluster network always has IPv4: remove this key"),
  enable_ipv6: flag,
  internal: flag,
  ipam: readIpam,
  labels: readTexts,
};

export const VOLUME_READERS: Readers<Own<VolumeEntry>> = {
  driver: text,
  driver_opts: readTexts,
  labels: readTexts,
};

export function fileReaders(kind: "secret" | "config", places: BaseFolders) {
  return {
    content: text,
    ...(kind === "secret" ? { driver: text, driver_opts: readTexts } : {}),
    environment: text,
    file: (at) => absolutePath(at.text(), places),
    labels: readTexts,
    template_driver: (at) => at.word("golang"),
  } as Readers<Own<FileEntry>>;
}

export function readNetwork(at: Cursor): NetworkEntry {
  const network = readEntry(at, NETWORK_READERS);
  return network.external ? externalEntry("network", at, network) : network;
}

/**
 * The entry for an `external` object. The object already exists, so only its name is used, as in
 * Docker's clients.
 */
function externalEntry(
  kind: "network" | "secret" | "config",
  at: Cursor,
  { name, ...otherFields }: NetworkEntry | FileEntry,
): { readonly name?: string; readonly external: true } {
  const keys = Object.keys(otherFields).filter((key) => key !== "external");
  if (keys.length > 0) {
    at.note(`${keys.join(", ")} ignored: the ${kind} is external, so it exists already`);
  }
  return { ...(name === undefined ? {} : { name }), external: true };
}

function readIpam(at: Cursor): NetworkEntry["ipam"] {
  const config = (item: Cursor) =>
    readFields(item, { aux_addresses: readTexts, gateway: text, ip_range: text, subnet: text });
  return readFields(at, {
    config: (list) => list.items().map(config),
    driver: text,
    options: readTexts,
  });
}

export function readVolume(at: Cursor): VolumeEntry {
  const volume = readEntry(at, VOLUME_READERS, { unsupported: ["x-cluster-spec"] });
  if (!volume.external) return volume;
  const extraKey = Object.keys(volume).find((key) => Object.hasOwn(VOLUME_READERS, key));
  if (extraKey) {
    at.child(extraKey).fail("does not go with external: true: the object exists already");
  }
  return volume;
}

export function readFileEntry(
  kind: "secret" | "config",
  at: Cursor,
  places: BaseFolders,
): FileEntry {
  const entry = readEntry(at, fileReaders(kind, places));
  if (entry.external) return externalEntry(kind, at, entry);
  const sources = (["file", "content", "environment", "driver"] as const)
    .filter((key) => entry[key]);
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
  return entry;
}

/**
 * Reads an entry with its `name` and `external: true`, or the older form `external: { name: … }`.
 */
function readEntry<T>(at: Cursor, own: Readers<T>, others?: Omit<Keys, "known">) {
  type Entry = T & { name?: string; external?: boolean };
  // The reader of `external` can return only that field, so it leaves the older form's name here.
  let older: { name?: string } = {};
  const olderName = (name: Cursor) => {
    if (!at.child("name").isNull) name.fail("conflicts with name; keep name alone");
    name.note("deprecated: write external: true and name beside it");
    return name.text();
  };
  const external = (value: Cursor) => {
    if (!value.isMap) return value.boolean() || undefined;
    older = readFields(value, { name: olderName });
    return true;
  };
  const entry = readFields(at, { external, ...own, name: text } as Readers<Entry>, others);
  return { ...entry, ...older };
}
