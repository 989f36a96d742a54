/** Apps that behave like those that people run. `apps.ts` installs and updates them. */
import { POSTGRES_IMAGE } from "../postgres_image.ts";
import { TOOLS_IMAGE } from "./images.ts";
import { nameServer, plugIn, VPN_PROVIDER } from "./other_machine.ts";

/** Longer than the 15 s for which a safe update watches a new version. */
export const SLOW_SECONDS = 20;
/** Pi-hole answers this name with the host's address. */
export const REGISTRY_NAME = "registry.lan";
/** The provider's address inside the tunnel. Its name server and its web server listen there. */
export const TUNNEL_END = "10.64.0.1";

export interface AppKind {
  /** The name of the project and of its image. */
  readonly name: string;
  readonly base: string;
  /**
   * The image's entry point. `$1` is the service's command and `$RELEASE` the image's release.
   * `is RELEASE` tests it, `migrate` takes long in the slow release, and `serve` is a web server.
   */
  readonly script: string;
  readonly services: (image: string, hostAddress: string) => Record<string, object>;
  /** A script for the host. It prints the release if the app works, as a visitor sees it. */
  readonly visit: string;
  readonly port?: number;
  /** Each release has a tag of its own, so an update is an edit of the file. */
  readonly isPinned?: true;
  /** `docker build -t` makes the image, and no registry has it. */
  readonly isHandBuilt?: true;
  /** Runs once on the host, in the project's folder. */
  readonly prepare?: string;
  /** Runs at every start of the host, in the project's folder. */
  readonly outside?: string;
}

const ALWAYS = { init: true, restart: "unless-stopped" };
const get = (url: string) => `curl -fsS -m 5 ${url}`;
const healthcheck = (test: string) => ({ test, interval: "2s", timeout: "10s", retries: 3 });
/** A script that makes `/cgi-bin/release` answer with the output of a command. */
const answerWith = (command: string) =>
  `mkdir -p /www/cgi-bin
cat >/www/cgi-bin/release <<'END'
#!/bin/sh
said=$(${command}) || { printf 'Status: 500 Error\\r\\n\\r\\n'; exit; }
printf 'Content-Type: text/plain\\r\\n\\r\\n%s\\n' "$said"
END
chmod +x /www/cgi-bin/release`;

const PSQL = "/pg/psql -h db -U postgres -qtA -v ON_ERROR_STOP=1 -c";

/** The table `runs` counts the starts of the migration. The broken one deletes the issues. */
const GITEA: AppKind = {
  name: "gitea",
  base: POSTGRES_IMAGE,
  isPinned: true,
  prepare: "install -d -o 999 -g 999 db",
  script: `if [ "$1" = migrate ]; then
  ${PSQL} "create table if not exists runs (release text); insert into runs values ('$RELEASE');
    create table if not exists issues as select generate_series(1, 100) as id"
  if is broken; then ${PSQL} "delete from issues where id > 10"; exit 1; fi
  migrate
  exit
fi
[ -e /files/avatar ] || echo precious >/files/avatar
${answerWith(`[ "$(${PSQL} 'select count(*) from issues')" -ge 100 ] && echo $RELEASE`)}
serve`,
  services: (image) => ({
    db: {
      image: POSTGRES_IMAGE,
      restart: "unless-stopped",
      user: "postgres",
      volumes: ["./db:/data"],
      stop_signal: "SIGINT",
      healthcheck: { ...healthcheck(`${PSQL.replace("db", "/tmp")} 'select 1'`), retries: 60 },
      command: [
        ...["sh", "-ec"],
        `[ -d /data/db ] || {
  /pg/initdb -D /data/db -A trust --no-locale -N; echo host all all all trust >>/data/db/pg_hba.conf
}
exec /pg/postgres -D /data/db -c 'listen_addresses=*' -c unix_socket_directories=/tmp`,
      ],
    },
    migrate: {
      image,
      init: true,
      command: ["migrate"],
      depends_on: { db: { condition: "service_healthy" } },
    },
    web: {
      image,
      ...ALWAYS,
      ports: ["3000:80"],
      volumes: ["./files:/files"],
      depends_on: { migrate: { condition: "service_completed_successfully" } },
    },
  }),
  visit: get("127.0.0.1:3000/cgi-bin/release"),
};

/** Moves files from `./inbox` to `./media`. The broken release drops its table and hangs. */
const PAPERLESS: AppKind = {
  name: "paperless",
  base: TOOLS_IMAGE,
  script: `sql() { sqlite3 /data/db.sqlite3 "$1"; }
sql "pragma journal_mode=wal; create table if not exists documents (name)"
if is broken; then sql "drop table documents"; exec sleep 100000; fi
migrate
while sleep 1; do
  for file in /inbox/*; do
    [ ! -f "$file" ] || { mv "$file" /media; sql "insert into documents values ('$file')"; }
  done
done &
serve`,
  services: (image) => ({
    web: {
      image,
      ...ALWAYS,
      ports: ["8000:80"],
      volumes: ["./inbox:/inbox", "./media:/media", "data:/data"],
      healthcheck: healthcheck(get("127.0.0.1")),
    },
  }),
  visit: get("127.0.0.1:8000"),
};

/** In the broken release, s6 restarts the server for ever, and the container keeps running. */
const PLEX: AppKind = {
  name: "plex",
  base: TOOLS_IMAGE,
  port: 32400,
  script: `mkdir -p /services/plex /usr/bin; ln -sf /bin/s6-supervise /usr/bin
cat >/services/plex/run <<END
#!/bin/sh
[ $RELEASE != broken ] || exit 1
[ $RELEASE != slow ] || sleep ${SLOW_SECONDS}
echo $RELEASE >/config/preferences
exec httpd -f -p 32400 -h /www
END
chmod +x /services/plex/run
exec s6-svscan /services`,
  services: (image) => ({
    plex: { image, restart: "unless-stopped", network_mode: "host", volumes: ["./config:/config"] },
  }),
  visit: get("127.0.0.1:32400"),
};

/** The broken release answers every visitor with status 500. */
const NEXTCLOUD: AppKind = {
  name: "nextcloud",
  base: TOOLS_IMAGE,
  script: `cd /config
[ -e cert.pem ] || openssl req -config /dev/null -x509 -subj /CN=nextcloud -nodes \\
  -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -keyout key.pem -out cert.pem
migrate
if is broken; then status=500; else status=200; fi
mkdir -p /var/lib/nginx
echo "daemon off; user root root; pid /tmp/pid; events {} http { access_log off; server {
  listen 443 ssl; ssl_certificate /config/cert.pem; ssl_certificate_key /config/key.pem;
  return $status $RELEASE; } }" >/tmp/nginx.conf
exec nginx -e stderr -c /tmp/nginx.conf`,
  services: (image) => ({
    web: { image, ...ALWAYS, ports: ["8443:443"], volumes: ["./config:/config"] },
  }),
  visit: get("--insecure https://127.0.0.1:8443"),
};

/** A script that makes the keys of both ends of the tunnel, in the folder `vpn`. */
export const MAKE_VPN_KEYS = `mkdir vpn; for end in own provider; do
  (umask 077; wg genkey >vpn/$end.key); wg pubkey <vpn/$end.key >vpn/$end.pub
done`;

/** A script that starts the provider. Only its name server knows `site`, which answers `page`. */
export const vpnProvider = (site: string, page: string): string =>
  `${plugIn(VPN_PROVIDER)}
mkdir /run/site; echo ${page} >/run/site/index.html
there sh -ec 'wireguard-go tunnel >/dev/null 2>&1
  wg set tunnel listen-port 51820 private-key vpn/provider.key \\
    peer "$(cat vpn/own.pub)" allowed-ips 10.64.0.2/32
  ip address add ${TUNNEL_END}/24 dev tunnel; ip link set tunnel up
  busybox httpd -p ${TUNNEL_END}:80 -h /run/site
  ${nameServer({ [site]: TUNNEL_END })} --bind-interfaces --listen-address=${TUNNEL_END}'`;

/** A script that sends a container's traffic through the tunnel. Its key is in `/tmp/key`. */
export const openTunnel = (providerKey: string): string =>
  `gateway=$(ip route | awk '$1 == "default" { print $3 }')
wireguard-go tun0
wg set tun0 private-key /tmp/key peer "${providerKey}" \\
  endpoint ${VPN_PROVIDER.address}:51820 allowed-ips 0.0.0.0/0
ip address add 10.64.0.2/24 dev tun0; ip link set tun0 up
ip route add ${VPN_PROVIDER.address} via "$gateway"
ip route add 0.0.0.0/1 dev tun0; ip route add 128.0.0.0/1 dev tun0`;

/** Only the tunnel leads to `tracker.test`. The broken release has a wrong key. */
const GLUETUN: AppKind = {
  name: "gluetun",
  base: TOOLS_IMAGE,
  prepare: MAKE_VPN_KEYS,
  outside: vpnProvider("tracker.test", "tracker"),
  script: `if [ "$1" = client ]; then
${answerWith(`${get("-o /tmp/page tracker.test")} && echo $RELEASE`)}
  serve
fi
migrate
cp /vpn/own.key /tmp/key
if is broken; then wg genkey >/tmp/key; fi
${openTunnel("$(cat /vpn/provider.pub)")}
exec sleep 100000`,
  services: (image) => ({
    vpn: {
      image,
      ...ALWAYS,
      cap_add: ["NET_ADMIN"],
      devices: ["/dev/net/tun"],
      dns: [TUNNEL_END],
      ports: ["8085:80"],
      volumes: ["./vpn:/vpn"],
    },
    client: {
      image,
      ...ALWAYS,
      command: ["client"],
      network_mode: "service:vpn",
      volumes: ["./downloads:/downloads"],
    },
  }),
  visit: get("127.0.0.1:8085/cgi-bin/release"),
};

/** A host asks 127.0.0.1 for names. The app needs the port of the neighbour "name server". */
const PI_HOLE: AppKind = {
  name: "pihole",
  base: TOOLS_IMAGE,
  port: 53,
  script: `! is broken || exit 1
migrate
echo "$RELEASE" >/data/gravity
exec ${nameServer({ [REGISTRY_NAME]: "$ADDRESS" })} -k --txt-record=release.lan,"$RELEASE"`,
  services: (image, ADDRESS) => ({
    dns: {
      image,
      ...ALWAYS,
      network_mode: "host",
      environment: { ADDRESS },
      volumes: ["./data:/data"],
    },
  }),
  visit: `busybox nslookup -type=txt release.lan 127.0.0.1 | sed -n 's/.*text = "\\(.*\\)"/\\1/p'`,
};

/** The sidecar exits with 0 every 12 s in every release. The broken app ruins its table. */
const DUMP_SIDECAR: AppKind = {
  name: "notes",
  base: TOOLS_IMAGE,
  script: `sql() { sqlite3 -cmd ".timeout 10000" /data/notes.db "$1"; }
if [ "$1" = dump ]; then sql .dump >/dumps/notes.sql; exec sleep 12; fi
sql "create table if not exists notes as select 'precious' as text"
if is broken; then sql "delete from notes"; exit 1; fi
migrate
serve`,
  services: (image) => ({
    web: { image, ...ALWAYS, ports: ["8086:80"], volumes: ["data:/data"] },
    dump: {
      image,
      init: true,
      restart: "always",
      command: ["dump"],
      volumes: ["data:/data", "./dumps:/dumps"],
    },
  }),
  visit: get("127.0.0.1:8086"),
};

const OWN_APP: AppKind = {
  name: "own",
  base: "busybox:latest",
  isHandBuilt: true,
  script: `! is broken || exit 1\nmigrate\nserve`,
  services: (image) => ({ web: { image, ...ALWAYS, ports: ["8087:80"] } }),
  visit: get("127.0.0.1:8087"),
};

export const APP_KINDS = {
  "Gitea": GITEA,
  "Paperless": PAPERLESS,
  "Plex": PLEX,
  "Nextcloud": NEXTCLOUD,
  "gluetun": GLUETUN,
  "Pi-hole": PI_HOLE,
  "dump sidecar": DUMP_SIDECAR,
  "own app": OWN_APP,
} as const;
