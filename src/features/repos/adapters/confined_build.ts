import { isAbsolute, resolve } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import type { Build } from "@/src/core/stack/stack_file.ts";
import type { RepoFiles } from "./repo_files.ts";

/** Addresses that need no login of the manager. docker takes any unknown form for a path. */
const REMOTE = /^((https?|git):\/\/[\w[]|github\.com\/)/;
const IMAGE_CONTEXT = /^(docker-image:\/\/|service:)/;
const IMAGE_CACHE = /^(type=registry,ref=)?\w[\w.:/@-]*$/;
/** A name without the characters that separate the fields of docker's options. */
const NAME = /^[\w.:/@-]+$/;
const UPWARDS = /(^|[/:])\.\.(\/|$)/;

/**
 * Checks that a build reads nothing of the manager but the repository. Returns the build with its
 * paths as they were checked.
 * @throws FleetError forbidden
 */
export async function confinedBuild(
  service: string,
  build: Build,
  files: RepoFiles,
): Promise<Build> {
  const refuse = (key: keyof Build, advice: string): never => {
    throw new FleetError("forbidden", `services.${service}.build.${key}: ${advice}`);
  };
  const checkName = (key: keyof Build, name: string) => {
    if (!NAME.test(name)) refuse(key, "write its names with letters, digits and . _ - only");
  };
  const source = async (key: keyof Build, text: string) => {
    if (isAbsolute(text)) return await files.inside(text);
    if (REMOTE.test(text) && !UPWARDS.test(text)) return text;
    return refuse(key, "name a folder of the repository, or an https:// address");
  };
  const out = { ...build, context: await source("context", build.context) };
  const { dockerfile } = build;
  if (isAbsolute(out.context)) {
    const path = resolve(out.context, dockerfile ?? "Dockerfile");
    // docker opens these files without being told, and follows their links.
    for (const name of [path, `${path}.dockerignore`, "dockerfile", ".dockerignore"]) {
      await files.inside(resolve(out.context, name));
    }
    if (dockerfile !== undefined) out.dockerfile = path;
  } else if (dockerfile !== undefined && (isAbsolute(dockerfile) || UPWARDS.test(dockerfile))) {
    refuse("dockerfile", "name a file inside the context");
  }
  out.additional_contexts = {};
  for (const [name, text] of Object.entries(build.additional_contexts ?? {})) {
    checkName("additional_contexts", name);
    const value = IMAGE_CONTEXT.test(text) ? text : await source("additional_contexts", text);
    out.additional_contexts = { ...out.additional_contexts, [name]: value };
  }
  if (build.cache_from?.some((text) => !IMAGE_CACHE.test(text))) {
    refuse("cache_from", "a build from Git takes its cache only from images: name an image");
  }
  // These write files, push with the manager's logins, replace its images or leave the sandbox.
  for (const key of ["cache_to", "entitlements", "privileged", "tags"] as const) {
    if (key === "privileged" ? build[key] : build[key]?.length) {
      refuse(key, "a build from Git must not change the manager: take the key out of the file");
    }
  }
  for (const { source, target = source } of build.secrets ?? []) checkName("secrets", target);
  for (const { id, paths } of sshKeys(build)) {
    checkName("ssh", id);
    if (paths.includes("")) refuse("ssh", "name a key file of the repository, as ID=PATH");
  }
  return out;
}

/** The entries of `ssh`. An empty path stands for the SSH agent of the machine. */
export function sshKeys({ ssh = [] }: Build): { id: string; paths: string[] }[] {
  return ssh.map((entry) => {
    const [id = "", ...rest] = entry.split("=");
    return { id, paths: rest.join("=").split(",") };
  });
}
