import { isLoopback, reachableUrl, serveHttp } from "../adapters/host/http_server.ts";
import { readLimitedFile } from "../adapters/host/limited_file.ts";
import { realClock, realRandom } from "../adapters/host/real_clock.ts";
import { createUi } from "../api/ui/app.ts";
import { UiSessions } from "../api/ui/sessions.ts";
import { FleetError, messageOf } from "../base/errors.ts";
import type { Backend } from "../api/backend.ts";
import type { Person } from "../model/access/person.ts";
import { FEATURES } from "./features.ts";
import type { UiLinks } from "../api/routes/parts.ts";
import type { OpenLogins } from "../api/ui/logins.ts";
import type { UiAsset } from "../api/ui/ui_options.ts";
import { ownFolder } from "./own_command.ts";

const TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
  webmanifest: "application/manifest+json",
};

export interface ServeUiOptions extends UiParts {
  readonly address: string;
  /**
   * Paths of the TLS certificate and key (PEM). Without them, the dashboard can only be served to
   * clients on this machine.
   */
  readonly certFile?: string;
  readonly keyFile?: string;
}

interface UiParts {
  readonly backend: Backend;
  readonly api: (user: string, person?: Person) => (request: Request) => Promise<Response>;
  readonly logins: OpenLogins;
}

export interface RunningUi {
  readonly url: string;
  readonly links: UiLinks;
  close(): Promise<void>;
}

/**
 * @throws FleetError invalid, conflict, not-found, unimplemented (the build does not contain the
 * dashboard)
 */
export async function serveUi(options: ServeUiOptions): Promise<RunningUi> {
  const { address, backend } = options;
  const tls = await readTls(options);
  if (!tls && !isLoopback(address)) {
    throw new FleetError(
      "invalid",
      `--ui-addr ${address}: other machines are served with a certificate only: give --ui-cert and --ui-key, or serve 127.0.0.1 and reach it with ssh -L`,
    );
  }
  const { sessions, ...ui } = await openUi(options, tls !== undefined);
  const server = serveHttp({
    flag: "--ui-addr",
    address,
    ...(tls ? { tls } : {}),
    fetch: ui.fetch,
    onError: (error) => backend.log("warn", `the dashboard: ${messageOf(error)}`),
  });
  return {
    url: server.url,
    links: {
      get url() {
        return reachableUrl(server.url, backend.localState().nodeAddr);
      },
      // Put the secret after the #: browsers do not send this part to servers, so it appears in no
      // log and no Referer.
      create(...login) {
        return `${this.url}/#link=${sessions.createLink(...login)}`;
      },
    },
    close: async () => {
      ui.close();
      await server.close();
    },
  };
}

/** The dashboard without a listener. */
export async function openUi(options: UiParts, secure: boolean) {
  const assets = await loadUiAssets();
  const sessions = new UiSessions(realClock, realRandom);
  const ui = createUi({
    features: FEATURES,
    backend: options.backend,
    sessions,
    clock: realClock,
    random: realRandom,
    secure,
    asset: (path) => assets.get(path),
    api: options.api,
    logins: options.logins,
    upgrade: (request, { protocol }) => Deno.upgradeWebSocket(request, { protocol }),
  });
  return { ...ui, sessions };
}

async function readTls({ certFile, keyFile }: ServeUiOptions) {
  if (certFile === undefined && keyFile === undefined) return undefined;
  if (certFile === undefined || keyFile === undefined) {
    throw new FleetError("invalid", "--ui-cert and --ui-key go together");
  }
  return {
    certPem: await readPem("--ui-cert", certFile),
    keyPem: await readPem("--ui-key", keyFile),
  };
}

async function readPem(flag: string, path: string): Promise<string> {
  try {
    return new TextDecoder().decode(await readLimitedFile(path, "other"));
  } catch (error) {
    throw new FleetError("invalid", `${flag} ${path}: ${messageOf(error)}`);
  }
}

/**
 * The dashboard's files by path. In a build, they are in the folder `ui` next to the program. When
 * fleet runs from source, they are in `dist/ui`.
 * @throws FleetError unimplemented when there are none
 */
export async function loadUiAssets(): Promise<ReadonlyMap<string, UiAsset>> {
  for (const folder of [`${ownFolder()}/ui`, `${ownFolder()}/../../dist/ui`]) {
    const assets = await readFolder(folder);
    if (assets.size > 0) return assets;
  }
  throw new FleetError(
    "unimplemented",
    "this program was built without the dashboard; build it with deno task compile",
  );
}

async function readFolder(folder: string): Promise<Map<string, UiAsset>> {
  const assets = new Map<string, UiAsset>();
  try {
    for await (const { name } of Deno.readDir(folder)) {
      if (!name.endsWith(".gz")) continue;
      const path = name.slice(0, -".gz".length);
      const type = TYPES[path.slice(path.lastIndexOf(".") + 1)] ?? "application/octet-stream";
      const [gzip, brotli] = await Promise.all(
        [name, `${path}.br`].map((file) => Deno.readFile(`${folder}/${file}`)),
      );
      assets.set(path, { type, gzip: gzip!, brotli: brotli! });
    }
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
  return assets;
}
