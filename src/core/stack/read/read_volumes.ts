/** Reads a service's `volumes`. */
import type { Cursor } from "../yaml/cursor.ts";
import { readTexts } from "./read_texts.ts";
import { bytes, flag, type Readers, readFields, text } from "../yaml/keys.ts";
import { absolutePath, type BaseFolders, DRIVE } from "../paths.ts";
import type { VolumeUse } from "../stack_file.ts";

/**
 * Options of the short syntax that are accepted without a note. They change nothing on Linux, and
 * the engine labels a volume for SELinux by itself.
 */
const NEEDLESS = ["rw", "z", "Z", "cached", "delegated", "consistent"];
const TYPES = ["bind", "cluster", "image", "npipe", "tmpfs", "volume"];
const RECURSIONS = ["enabled", "disabled", "writable", "readonly"];
const PROPAGATIONS = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];

/** Reads a service's `volumes`; paths on the host become absolute. @throws FleetError invalid */
export function readVolumes(at: Cursor, places: BaseFolders): VolumeUse[] {
  return at.items().map((item) => {
    const use = item.isMap ? readLong(item) : readShort(item);
    if (!use.target) item.fail("needs a target: the path inside the container");
    return use.type === "bind" ? resolveBind(item, use, places) : use;
  });
}

/** Checks a bind mount, and makes its source absolute. */
function resolveBind(at: Cursor, use: VolumeUse, places: BaseFolders): VolumeUse {
  const { source, bind } = use;
  if (source === undefined) at.fail("type bind needs a source");
  const path = absolutePath(source, places);
  recordSpelling(at, source, path);
  if (bind?.selinux && bind.recursive !== undefined && bind.recursive !== "enabled") {
    at.fail("the engine cannot combine selinux with recursive: leave one out");
  }
  if (DRIVE.test(path) || source.startsWith("\\\\")) refuseWindowsPath(at, source);
  return { ...use, source: path };
}

/**
 * Records how a source was written, which its absolute path no longer shows. A relative path
 * belongs to the project, and the short syntax creates a missing folder.
 */
function recordSpelling(at: Cursor, source: string, path: string): void {
  at.remarks.binds ??= new Map();
  const before = at.remarks.binds.get(path);
  at.remarks.binds.set(path, {
    isRelative: before?.isRelative || !/^[/~]/.test(source),
    isShort: before?.isShort || !at.isMap,
  });
}

function refuseWindowsPath(at: Cursor, text: string): never {
  return at.fail(
    `"${text}" is a path on Windows, and nodes run Linux: write the path on the node, such as /srv/data`,
  );
}

function readLong(at: Cursor): VolumeUse {
  const use = readFields<VolumeUse>(at, {
    bind: options({
      create_host_path: flag,
      propagation: (value) => value.word(...PROPAGATIONS),
      recursive: (value) => value.word(...RECURSIONS),
      selinux: (value) => value.word("z", "Z"),
    }),
    consistency: text,
    image: options({ subpath: text }),
    read_only: flag,
    source: text,
    target: text,
    tmpfs: options({ mode: (value) => value.mode(), size: bytes }),
    type: (value) => value.word(...TYPES),
    volume: options({ labels: readTexts, nocopy: flag, subpath: text }),
  });
  return { type: use.type ?? at.fail(`needs a type: one of ${TYPES.join(", ")}`), ...use };
}

/** The reader of the options for one type of mount. An empty mapping sets nothing. */
const options = <T>(readers: Readers<T>) => (at: Cursor): Partial<T> | undefined => {
  const read = readFields(at, readers);
  return Object.keys(read).length > 0 ? read : undefined;
};

/**
 * Matches Windows paths: `C:\data:/data`, `C:/data:/data`, `data:C:\data`, `\\server\share:/data`.
 * Does not match `c:/data`, where `c` is a volume name.
 */
const WINDOWS = /(^|:)[a-zA-Z]:\\|^[a-zA-Z]:\/[^:]*:\/|^\\\\/;

/** Reads `[source:]target[:options]`. */
function readShort(at: Cursor): VolumeUse {
  const text = at.text();
  if (WINDOWS.test(text)) refuseWindowsPath(at, text);
  const parts = text.split(":");
  if (parts.length > 3 || parts.some((part) => part === "")) {
    at.fail(`"${text}" is not a volume: write it like data:/path, ./folder:/path:ro or /path`);
  }
  if (parts.length === 1) return { type: "volume", target: parts[0]! };
  const [source = "", target = "", options = ""] = parts;
  const isBind = /^[./~]/.test(source);
  const use: VolumeUse = { type: isBind ? "bind" : "volume", source, target };
  for (const option of options === "" ? [] : options.split(",")) {
    if (option === "ro") use.read_only = true;
    else if (option === "nocopy") use.volume = { nocopy: true };
    else if (PROPAGATIONS.includes(option)) use.bind = { ...use.bind, propagation: option };
    else if (isBind && ["z", "Z"].includes(option)) use.bind = { ...use.bind, selinux: option };
    else if (!NEEDLESS.includes(option)) at.note(`the option "${option}" is ignored`);
  }
  return use;
}
