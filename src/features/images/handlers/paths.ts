import { isDigest } from "@/src/model/images/cluster_image.ts";

/** The resource that a registry request refers to. */
export type RegistryPath =
  | { readonly kind: "base" }
  | { readonly kind: "blob"; readonly name: string; readonly digest: string }
  | { readonly kind: "uploads"; readonly name: string }
  | { readonly kind: "upload"; readonly name: string; readonly id: string }
  | { readonly kind: "manifest"; readonly name: string; readonly reference: string }
  | { readonly kind: "import" | "built"; readonly name: string; readonly tag: string }
  | { readonly kind: "tags"; readonly name: string };

const NAME = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*(?:\/[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*)*$/;
const TAG = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$/;
const UPLOAD = /^[0-9a-f-]{36}$/;
const MAX_NAME = 255;

/** Parses a URL path of the registry protocol; undefined for any other path. */
export function registryPath(path: string): RegistryPath | undefined {
  if (path === "/v2/" || path === "/v2") return { kind: "base" };
  const [, name = "", rest = ""] =
    /^\/v2\/(.+)\/((?:blobs|built|import|manifests|tags)\/[^/]+(?:\/[^/]*)?)$/.exec(path) ?? [];
  if (name.length > MAX_NAME || !NAME.test(name)) return undefined;
  const [what, which = "", id] = rest.split("/");
  if (what === "tags") return which === "list" ? { kind: "tags", name } : undefined;
  if ((what === "import" || what === "built") && id === undefined) {
    return TAG.test(which) ? { kind: what, name, tag: which } : undefined;
  }
  if (what === "manifests" && id === undefined) {
    return TAG.test(which) || isDigest(which)
      ? { kind: "manifest", name, reference: which }
      : undefined;
  }
  if (what !== "blobs") return undefined;
  if (which === "uploads") {
    if (id === undefined || id === "") return { kind: "uploads", name };
    return UPLOAD.test(id) ? { kind: "upload", name, id } : undefined;
  }
  return id === undefined && isDigest(which) ? { kind: "blob", name, digest: which } : undefined;
}
