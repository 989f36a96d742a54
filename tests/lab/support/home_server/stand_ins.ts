/** Stand-ins for the public images that the guides name, with the same ports, paths and variables. */
import { loadPostgresImage, POSTGRES_IMAGE } from "../postgres_image.ts";
import type { LabRegistry } from "../registry.ts";
import { openTunnel, TUNNEL_END } from "./app_kinds.ts";
import type { HomeHost } from "./home_host.ts";
import { loadToolsImage, TOOLS_IMAGE } from "./images.ts";
import { nameServer } from "./other_machine.ts";

export interface StandIn {
  readonly base: string;
  /** Runs once, as root, and the image keeps the files. */
  readonly prepare?: string;
  readonly script: string;
  /** More lines of a Dockerfile. */
  readonly lines?: readonly string[];
}

/** As the first process of a container, httpd would ignore SIGTERM. */
const serve = (port: number) => `trap exit TERM; httpd -f -p ${port} -h /www & wait`;

function webApp(port: number, data: string): StandIn {
  const script = `mkdir -p ${data}; echo precious >>${data}/settings; ${serve(port)}`;
  return { base: TOOLS_IMAGE, script, lines: [`EXPOSE ${port}`] };
}

const PGDATA = "/var/lib/postgresql/data";
const POSTGRES: StandIn = {
  base: POSTGRES_IMAGE,
  prepare: `mkdir -p -m 700 ${PGDATA}; chown 999:999 ${PGDATA}
printf '#!/bin/sh\\nexec psql "$@" -c "select 1"\\n' >/bin/pg_isready; chmod +x /bin/pg_isready`,
  script: `if [ ! -e ${PGDATA}/PG_VERSION ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb -U "$POSTGRES_USER" --pwfile /tmp/password -A trust --no-locale -N
  echo "create database $POSTGRES_USER" | postgres --single postgres
  echo host all all all scram-sha-256 >>${PGDATA}/pg_hba.conf
fi
exec postgres -c 'listen_addresses=*' -c unix_socket_directories=/tmp`,
  lines: [
    `ENV PATH=/pg:/bin PGHOST=/tmp PGDATA=${PGDATA}`,
    ...["USER postgres", "EXPOSE 5432", "STOPSIGNAL SIGINT"],
  ],
};

/** The broken release ruins the database before it crashes. */
export function miniflux(release: "first" | "good" | "broken"): StandIn {
  const script = `sql() { /pg/psql "$DATABASE_URL" -q -v ON_ERROR_STOP=1 -c "$1"; }
if [ ${release} = broken ]; then sql "delete from users"; echo migration failed; exit 1; fi
sql "create table if not exists users as select '$ADMIN_USERNAME' as username"
${serve(8080)}`;
  return { base: POSTGRES_IMAGE, script, lines: ["EXPOSE 8080"] };
}

export const STAND_INS: Readonly<Record<string, StandIn>> = {
  "postgres:17": POSTGRES,
  "postgres:18": POSTGRES,
  "miniflux/miniflux:latest": miniflux("first"),
  "louislam/uptime-kuma:1": webApp(3001, "/app/data"),
  "vaultwarden/server:latest": webApp(80, "/data"),
  "freshrss/freshrss:latest": webApp(80, "/var/www/FreshRSS/data"),
  "jellyfin/jellyfin:latest": webApp(8096, "/config"),
  "linuxserver/qbittorrent:latest": webApp(8080, "/config"),
  "nginx:stable": {
    base: TOOLS_IMAGE,
    prepare: `mkdir -p /var/lib/nginx /etc/nginx/conf.d
echo 'daemon off; user root root; pid /tmp/pid; events {}
http { access_log off; include /etc/nginx/conf.d/*.conf; }' >/etc/nginx/nginx.conf`,
    script: "exec nginx -e stderr",
    lines: ["EXPOSE 80"],
  },
  "pihole/pihole:latest": {
    base: TOOLS_IMAGE,
    script: `echo lists >/etc/pihole/gravity
${nameServer({ "pi.hole": "192.0.2.53" })}
${serve(80)}`,
    lines: ["EXPOSE 53/udp 53 80"],
  },
  "qmcgaw/gluetun:latest": {
    base: TOOLS_IMAGE,
    script: `echo "$WIREGUARD_PRIVATE_KEY" >/tmp/key
${openTunnel("$WIREGUARD_PUBLIC_KEY")}
echo nameserver ${TUNNEL_END} >/etc/resolv.conf
trap exit TERM; sleep 100000 & wait`,
    lines: [`HEALTHCHECK --interval=2s --retries=30 CMD curl -fs -m 2 ${TUNNEL_END}`],
  },
};

const PREPARE = `busybox --install -s /bin
[ -e /etc/passwd ] || { echo root:x:0:0::/:/bin/sh >/etc/passwd; echo root:x:0: >/etc/group; }
mkdir -p /www /var/run; echo it works >/www/index.html`;

/** Pushes an image to the registry, and leaves no tag of it on the host. */
export async function publish(
  host: HomeHost,
  registry: LabRegistry,
  name: string,
  { base, prepare = "", script, lines = [] }: StandIn,
): Promise<void> {
  if (base === TOOLS_IMAGE) await loadToolsImage(host);
  else if ((await host.run(["docker", "image", "inspect", base])).code !== 0) {
    await loadPostgresImage([host.labHost]);
  }
  const docker = (...args: string[]) => host.must(["docker", "--config", registry.login, ...args]);
  const image = `${registry.address}/${name}`;
  const changes = [...lines, `CMD ${JSON.stringify(["sh", "-ec", script])}`];
  await docker("run", "--name=box", "--network=none", base, "sh", "-ec", `${PREPARE}\n${prepare}`);
  await docker("commit", ...changes.flatMap((line) => ["--change", line]), "box", image);
  await docker("push", "-q", image);
  await docker("rm", "box");
  await docker("rmi", image);
}
