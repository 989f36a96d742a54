import { FleetError } from "@/src/base/errors.ts";
import { checkRepoUrl, isOverSsh } from "../repo.model.ts";

/** Splits an address after `https://host/`, `ssh://git@host:22/` or `git@host:`. */
function split(url: string): [server: string, path: string] {
  const [server = ""] = /^\w+:\/\/[^/]*\/|^[^:]*:/.exec(url) ?? [];
  return [server, url.slice(server.length).replace(/\/+$/, "")];
}

/**
 * A repository's address on the web. An SSH server is taken to serve HTTPS under the same name.
 * @throws FleetError invalid
 */
export function webAddressOf(url: string): URL {
  const [server, path] = split(url);
  const host = server.replace(/^(ssh:\/\/)?([^@]*@)?/, "").replace(/(:\d*)?\/?$/, "");
  const address = URL.parse(isOverSsh(url) ? `https://${host}/${path.replace(/^\/+/, "")}` : url);
  if (address) return address;
  throw new FleetError(
    "invalid",
    "the address has no valid host: write https://HOST/PATH or git@HOST:PATH",
  );
}

/**
 * The address from which fleet fetches a submodule of `parent`. fleet has an SSH key for one server
 * at most, so other SSH addresses become web addresses.
 * @throws FleetError invalid, without the address, which may hold a password
 */
export function submoduleUrl(parent: string, written: string): string {
  const url = /^\.\.?\//.test(written) ? relativeTo(parent, written) : written;
  try {
    checkRepoUrl(url);
  } catch {
    throw new FleetError(
      "invalid",
      "its address must be like ../NAME, https://HOST/PATH or git@HOST:PATH, without a password",
    );
  }
  if (!isOverSsh(url)) return url;
  const [own, web] = [webAddressOf(parent), webAddressOf(url)];
  if (own.hostname !== web.hostname) return web.href;
  if (isOverSsh(parent)) return url;
  // SSH addresses lack the prefix of a server under a path such as /gitea.
  const ownerAt = own.pathname.indexOf(`/${web.pathname.split("/")[1]}/`);
  return own.origin + own.pathname.slice(0, Math.max(0, ownerAt)) + web.pathname;
}

/** Unlike in git, `..` never leaves the server. */
function relativeTo(parent: string, relative: string): string {
  const [server, path] = split(parent);
  const parts = path.split("/");
  for (const part of relative.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== ".") parts.push(part);
  }
  return server + parts.join("/");
}
