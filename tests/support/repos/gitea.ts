import assert from "node:assert/strict";
import { createWebRoot, signHost } from "@/src/adapters/crypto/domain_certificate.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { unixHttpClient } from "@/src/base/outgoing.ts";
import { until } from "../until.ts";

/** Gitea refuses to run as root. */
const NOBODY = 65_534;

/** A Gitea with the user `ann`, under /gitea of a proxy whose certificate fleet has signed. */
export interface Gitea {
  readonly url: string;
  readonly rootCert: string;
  readonly folder: string;
  readonly tokens: { readonly read: string; readonly write: string };
  api<T>(path: string, body?: object): Promise<T>;
  /** Runs a shell script in `folder`, in which git is logged in as ann. */
  sh(script: string): Promise<string>;
}

export async function withGitea(run: (gitea: Gitea) => Promise<void>): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "gitea-" });
  cleanup.defer(() => Deno.remove(folder, { recursive: true }));
  const root = createWebRoot(Date.now());
  const { chain: cert, key } = signHost(root, "localhost", Date.now());
  using client = unixHttpClient(`${folder}/socket`);
  await using proxy = Deno.serve(
    { hostname: "127.0.0.1", port: 0, cert, key, onListen() {} },
    (request) => {
      const [, path] = /^https:\/\/[^/]*\/gitea(\/.*)$/.exec(request.url) ?? [];
      if (path === undefined) return new Response("", { status: 404 });
      const { method, headers, body } = request;
      const init = { method, headers, body, client, redirect: "manual" } as const;
      return fetch(`http://localhost${path}`, init);
    },
  );
  const url = `https://localhost:${proxy.addr.port}/gitea`;
  await Deno.writeTextFile(`${folder}/app.ini`, settings(folder, url));
  await Deno.writeTextFile(`${folder}/root.pem`, root.cert);
  if (Deno.uid() === 0) await must(["chown", "-R", String(NOBODY), folder]);
  await administer(folder, "migrate");
  await administer(
    folder,
    "admin user create --username ann --random-password --email ann@example.com --must-change-password=false",
  );
  const token = (name: string, scopes: string) =>
    administer(
      folder,
      `admin user generate-access-token --raw -u ann -t ${name} --scopes ${scopes}`,
    );
  const tokens = {
    read: await token("read", "read:repository"),
    write: await token("write", "write:repository,write:user"),
  };
  await using _server = command(folder, "web").spawn();
  const api = async <T>(path: string, body?: object): Promise<T> => {
    const headers = { authorization: `token ${tokens.write}`, "content-type": "application/json" };
    const sent = body && { method: "POST", body: JSON.stringify(body) };
    const init = { client, headers, ...sent };
    const response = await fetch(`http://localhost/api/v1${path}`, init);
    assert(response.ok, `${path}: ${response.status}`);
    return await response.json();
  };
  await until("Gitea answers", () => api("/version").then(() => true, () => false), 120_000);
  const sh = (script: string) =>
    must([
      "env",
      `HOME=${folder}`,
      `GIT_SSL_CAINFO=${folder}/root.pem`,
      "sh",
      "-ec",
      `cd; ${script}`,
    ]);
  await sh(`git config --global user.name ann; git config --global user.email ann@example.com
    git config --global credential.helper store; git lfs install --skip-repo
    echo https://ann:${tokens.write}@localhost:${proxy.addr.port} >.git-credentials`);
  await run({ url, rootCert: root.cert, folder, tokens, api, sh });
}

function command(folder: string, line: string): Deno.Command {
  return new Deno.Command("gitea", {
    args: ["-w", folder, "-c", `${folder}/app.ini`, ...line.split(" ")],
    cwd: folder,
    env: { HOME: folder },
    ...(Deno.uid() === 0 ? { uid: NOBODY } : {}),
  });
}

async function administer(folder: string, line: string): Promise<string> {
  const { success, stdout, stderr } = await command(folder, line).output();
  const said = new TextDecoder().decode(stdout).trim();
  assert(success, said + new TextDecoder().decode(stderr));
  return said;
}

const settings = (folder: string, url: string): string =>
  `[server]
PROTOCOL = http+unix
HTTP_ADDR = ${folder}/socket
ROOT_URL = ${url}/
DISABLE_SSH = true
LFS_START_SERVER = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Error
`;
