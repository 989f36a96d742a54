import { createHash } from "node:crypto";
import { concatBytes } from "../../base/concat_bytes.ts";
import { FleetError } from "../../base/errors.ts";
import { type TarItem, writeTar } from "../../base/tar_stream.ts";
import { must } from "./process.ts";

export interface ImageOptions {
  /** `name:tag` */
  readonly reference: string;
  /** The files of the image's single layer. */
  readonly files: readonly TarItem[];
  readonly command: readonly string[];
  readonly env?: readonly string[];
  readonly healthcheck?: readonly string[];
  /** The architecture as images name it, such as `amd64`; by default this machine's. */
  readonly architecture?: string;
}

const encoder = new TextEncoder();

/** The owner and the time are fixed, so that the same files give the same bytes. */
const ENTRY = { uid: 0, gid: 0, mtime: 0, size: 0, body: [] } as const;

const file = (path: string, bytes: Uint8Array, mode = 0o644): TarItem => (
  { ...ENTRY, type: "file", path, mode, size: bytes.length, body: [bytes] }
);
const folder = (path: string, mode = 0o755): TarItem => ({ ...ENTRY, type: "folder", path, mode });
const link = (path: string, target: string): TarItem => (
  { ...ENTRY, type: "link", path, mode: 0o777, target }
);

const tar = async (items: readonly TarItem[]): Promise<Uint8Array> =>
  concatBytes(await Array.fromAsync(writeTar(items)));

/**
 * Builds an image in the format of `docker save`, for `docker load`. The same options always give
 * the same bytes, so the image has the same id on all hosts. With `docker import`, the id would
 * differ from host to host.
 */
export async function imageArchive(options: ImageOptions): Promise<Uint8Array> {
  const layer = await tar(options.files);
  const config = encoder.encode(JSON.stringify({
    architecture: options.architecture ?? (Deno.build.arch === "aarch64" ? "arm64" : "amd64"),
    os: "linux",
    created: "1970-01-01T00:00:00Z",
    config: {
      Env: options.env ?? ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],
      Cmd: options.command,
      ...(options.healthcheck ? { Healthcheck: { Test: ["CMD", ...options.healthcheck] } } : {}),
    },
    rootfs: { type: "layers", diff_ids: [`sha256:${sha256(layer)}`] },
    history: [{ created: "1970-01-01T00:00:00Z", created_by: "fleet lab" }],
  }));
  const manifest = [{
    Config: `${sha256(config)}.json`,
    RepoTags: [options.reference],
    Layers: ["layer.tar"],
  }];
  return await tar([
    file(manifest[0]!.Config, config),
    file("layer.tar", layer),
    file("manifest.json", encoder.encode(JSON.stringify(manifest))),
  ]);
}

/**
 * Builds a `busybox:latest` image from this machine's busybox binary.
 * @throws FleetError unavailable if the machine's busybox needs shared libraries
 */
export async function busyboxImage(): Promise<Uint8Array> {
  const path = (await must(["/bin/sh", "-c", "command -v busybox"])).trim();
  const binary = await Deno.readFile(path);
  if (isDynamic(binary)) {
    throw new FleetError(
      "unavailable",
      `${path} needs shared libraries: install the Debian package busybox-static`,
    );
  }
  const applets = (await must([path, "--list"])).split("\n")
    .filter((applet) => applet !== "" && applet !== "busybox").sort();
  return await imageArchive({
    reference: "busybox:latest",
    command: ["sh"],
    files: [
      ...["bin", "etc", "root", "usr", "usr/bin", "var"].map((name) => folder(name)),
      folder("tmp", 0o1777),
      file("bin/busybox", binary, 0o755),
      ...applets.map((applet) => link(`bin/${applet}`, "busybox")),
      link("usr/bin/env", "../../bin/busybox"),
      file(
        "etc/passwd",
        encoder.encode("root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n"),
      ),
      file("etc/group", encoder.encode("root:x:0:\nnogroup:x:65534:\n")),
    ],
  });
}

/** Whether a 64-bit ELF file needs an interpreter (a PT_INTERP program header). */
function isDynamic(elf: Uint8Array): boolean {
  const view = new DataView(elf.buffer, elf.byteOffset, elf.byteLength);
  if (elf.length < 64 || view.getUint32(0) !== 0x7f454c46 || elf[4] !== 2) return false;
  const [start, size, count] = [
    Number(view.getBigUint64(32, true)),
    view.getUint16(54, true),
    view.getUint16(56, true),
  ];
  for (let i = 0; i < count; i++) {
    if (view.getUint32(start + i * size, true) === 3) return true;
  }
  return false;
}

function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
