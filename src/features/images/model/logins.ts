import { HUB, type PullLogin } from "@/src/model/images/registry_login.ts";

/**
 * Normalises a registry address entered by a user by removing the protocol and path. All addresses
 * of Docker Hub become `docker.io`.
 */
export function registryNamed(text: string): string {
  const host = text.replace(/^https?:\/\//, "").split("/", 1)[0]!.toLowerCase();
  return ["", "index.docker.io", "registry-1.docker.io", "hub.docker.com"].includes(host)
    ? HUB
    : host;
}

/** Whether `name` can be the `NAME` of a program `docker-credential-NAME`. */
export const isHelperName = (name: string): boolean => /^[a-z0-9][a-z0-9-]{0,62}$/.test(name);

export const helperProgram = (name: string): string => `docker-credential-${name}`;

/** The login that a credential helper printed; undefined if it printed none. */
export function helpersLogin(answer: string | undefined): PullLogin | undefined {
  try {
    const { Username, Secret } = JSON.parse(answer ?? "") as { Username?: string; Secret?: string };
    if (!Secret) return undefined;
    // A credential helper prints the user name `<token>` when the secret is an identity token.
    return Username === "<token>"
      ? { identitytoken: Secret }
      : { username: Username, password: Secret };
  } catch {
    return undefined;
  }
}
