import { machineBundles } from "@/src/adapters/outgoing/self_signed.ts";
import { quoted } from "@/src/base/shell_words.ts";
import { webAddressOf } from "../core/addresses.ts";
import { isOverSsh, type RepoAccess } from "../repo.model.ts";
import type { Variables } from "./run_git.ts";

const CONNECT_S = 15;
/** A transfer that stays below this rate for a minute is cancelled. */
const SLOW = { bytesPerSecond: 1_000, seconds: 60 };

/**
 * Runs `work` with the environment variables that give git access to the repository. Key files
 * exist only while `work` runs.
 */
export async function withKeys<T>(
  access: RepoAccess,
  work: (variables: Variables, keys: () => Promise<string | undefined>) => Promise<T>,
): Promise<T> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-git-" });
  try {
    const isSsh = isOverSsh(access.url);
    const variables = {
      ...httpVariables(access, await maybeWriteBundle(access, folder)),
      // A repository's files can name other servers, and plain ssh would use the manager's keys.
      GIT_SSH_COMMAND: isSsh ? await sshCommand(access, folder) : "false",
    };
    const isNew = isSsh && access.hostKeys === undefined;
    return await work(
      variables,
      async () => isNew ? await Deno.readTextFile(`${folder}/known_hosts`) : undefined,
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

async function sshCommand({ secrets, hostKeys }: RepoAccess, folder: string): Promise<string> {
  const [key, known] = [`${folder}/key`, `${folder}/known_hosts`];
  await Deno.writeTextFile(key, `${(secrets.Key ?? "").trim()}\n`, { mode: 0o600 });
  await Deno.writeTextFile(known, hostKeys ?? "");
  const options = {
    IdentitiesOnly: "yes",
    BatchMode: "yes",
    ConnectTimeout: String(CONNECT_S),
    ServerAliveInterval: String(CONNECT_S),
    UserKnownHostsFile: known,
    GlobalKnownHostsFile: "/dev/null",
    // Accept any key at the first connection; later connections require the same key.
    StrictHostKeyChecking: hostKeys === undefined ? "accept-new" : "yes",
  };
  const words = Object.entries(options).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
  return ["ssh", "-F", "/dev/null", "-i", key, ...words].map(quoted).join(" ");
}

/** git takes one file of authorities, so the file has the machine's authorities too. */
async function maybeWriteBundle(
  { authorities = [] }: RepoAccess,
  folder: string,
): Promise<string | undefined> {
  if (authorities.length === 0) return undefined;
  const known = await machineBundles(Deno.env.get("GIT_SSL_CAINFO"));
  const path = `${folder}/authorities.pem`;
  await Deno.writeTextFile(path, [...known, ...authorities].join("\n"));
  return path;
}

/**
 * A git credential helper that supplies the user name and token. git calls the helper only for the
 * server in the repository's URL. If that server redirects git to another server, the helper is not
 * called for the other server.
 */
const HELPER =
  `!f() { test "$1" = get && printf 'username=%s\\npassword=%s\\n' "$GIT_LOGIN_USER" "$GIT_LOGIN_TOKEN"; }; f`;

/**
 * Environment variables with the login and the settings for git. The token is not passed on the
 * command line, because all users of the machine can read a program's command line.
 */
function httpVariables(
  { url, secrets: { Token: token } }: RepoAccess,
  bundle: string | undefined,
): Variables {
  const { origin, username } = webAddressOf(url);
  const settings: Record<string, string> = {
    "http.lowSpeedLimit": String(SLOW.bytesPerSecond),
    "http.lowSpeedTime": String(SLOW.seconds),
    ...(token === undefined ? {} : { [`credential.${origin}.helper`]: HELPER }),
    ...(bundle === undefined ? {} : { [`http.${origin}.sslCAInfo`]: bundle }),
  };
  return {
    // This variable overrides the setting.
    ...(bundle !== undefined && Deno.env.has("GIT_SSL_CAINFO") ? { GIT_SSL_CAINFO: bundle } : {}),
    ...(token === undefined ? {} : {
      GIT_LOGIN_USER: decodeURIComponent(username) || "fleet",
      GIT_LOGIN_TOKEN: token.trim(),
    }),
    GIT_CONFIG_COUNT: String(Object.keys(settings).length),
    ...Object.fromEntries(
      Object.entries(settings).flatMap(([name, value], i) => [
        [`GIT_CONFIG_KEY_${i}`, name],
        [`GIT_CONFIG_VALUE_${i}`, value],
      ]),
    ),
  };
}
