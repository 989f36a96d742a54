/** What else runs on a home server. */
import { HOME, PROJECTS } from "./folders.ts";
import type { HomeHost } from "./home_host.ts";
import { idleService } from "./images.ts";
import { nameServer, plugIn, ROUTER } from "./other_machine.ts";

/** The project that stays under Docker Compose. It serves "wiki" on its port. */
const WIKI = { folder: `${PROJECTS}/wiki`, port: 8090 } as const;
/** `daemon.json` for the neighbour "engine dns". */
export const ENGINE_DNS = { dns: [ROUTER.address] };
const CRON_JOBS = `${HOME}/cron.daily`;
const READS_PROJECTS = `${PROJECTS}:/source:ro`;

const NGINX = `pid /run/nginx/pid;
events {}
http {
  access_log off;
  ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(tempPath).join(" ")}
  server { listen 80; return 200 "the web server of the host"; }
}`;

function tempPath(kind: string): string {
  return `${kind}_temp_path /run/nginx/${kind};`;
}

async function addWiki(host: HomeHost): Promise<void> {
  const web = {
    ...idleService("pages:/data"),
    command: ["sh", "-c", "echo wiki >/data/index.html; exec httpd -f -h /data"],
    ports: [`${WIKI.port}:80`],
  };
  await host.writeProject(WIKI.folder, { services: { web }, volumes: { pages: {} } });
  await host.sh("docker compose up -d", { cwd: WIKI.folder });
}

const ADD = {
  "name server": (host) =>
    host.atEveryStart("neighbours", nameServer({ "server.lan": host.address })),
  "web server": (host) =>
    host.atEveryStart(
      "neighbours",
      `mkdir -p /run/nginx; echo '${NGINX}' >/run/nginx/conf
      nginx -c /run/nginx/conf -e /run/nginx/log || { cat /run/nginx/log >&2; exit 1; }`,
    ),
  "engine dns": (host) =>
    host.atEveryStart(
      "neighbours",
      `${plugIn(ROUTER)}\nthere ${nameServer({ "router.lan": ROUTER.address })}`,
    ),
  "backup container": async (host) => {
    const flags = `--name backup --init --restart unless-stopped -v ${READS_PROJECTS}`;
    await host.sh(`docker run -d ${flags} busybox:latest sleep 100000`);
  },
  "backup stack": async (host) => {
    const cwd = `${PROJECTS}/backup`;
    await host.writeProject(cwd, { services: { reader: idleService(READS_PROJECTS) } });
    await host.sh("fleet up", { cwd });
  },
  "Compose project": addWiki,
  "cron compose up": async (host) => {
    await addWiki(host);
    await host.write(`${CRON_JOBS}/compose`, `cd ${WIKI.folder} && docker compose up -d\n`);
  },
  "cron prune": (host) => host.write(`${CRON_JOBS}/prune`, "docker system prune --force\n"),
} satisfies Record<string, (host: HomeHost) => Promise<void>>;

export type Neighbour = keyof typeof ADD;
export const NEIGHBOURS: Readonly<Record<Neighbour, (host: HomeHost) => Promise<void>>> = ADD;

/** Runs the host's cron jobs now. No timer starts them, so a test fails in every run or in none. */
export async function runCronJobs(host: HomeHost): Promise<void> {
  await host.sh(`for job in ${CRON_JOBS}/*; do [ ! -f "$job" ] || sh -e "$job"; done`);
}
