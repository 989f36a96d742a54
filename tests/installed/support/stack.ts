import { NETWORK_IMAGE } from "../../lab/support/network_image.ts";
import { FILL_WITH_MODES, LIST_WITH_MODES } from "../../support/special_modes.ts";

/** The published port of each machine's probe: the service `at-NAME`, which runs only there. */
export const PROBE_PORTS = { m1: 8081, m2: 8082 } as const;

const PROBES = Object.entries(PROBE_PORTS).map(([name, port]) =>
  `  at-${name}:
    image: ${NETWORK_IMAGE}
    init: true
    user: "1000"
    hostname: probe-${name}
    command: httpd -f -p 8000 -h /etc
    ports: ["${port}:8000"]
    deploy: { placement: { constraints: ["node.hostname==${name}"] } }`
);

/**
 * The files of the stack `shop`. No container runs as root, so every wrong mode shows: `web`
 * is built from these files, and `db` serves the files of its volume.
 */
const SHOP_FILES: Readonly<Record<string, string>> = {
  "shop/compose.yaml": `services:
  web:
    build: .
    init: true
    x-domains: ["shop.lan:8000"]
    deploy: { placement: { constraints: ["node.hostname==m2"] } }
  db:
    image: ${NETWORK_IMAGE}
    init: true
    user: "1000"
    command: httpd -f -p 8000 -h /data
    volumes: ["data:/data"]
    labels: { io.fleet.volumes: stay }
    deploy: { labels: { io.fleet.volumes: stay } }
${PROBES.join("\n")}
volumes: { data: {} }
`,
  "shop/Dockerfile":
    `FROM ${NETWORK_IMAGE}\nCOPY run.sh /\nCOPY site /site\nUSER 1000\nCMD ["/run.sh"]\n`,
  "shop/run.sh": "#!/bin/sh\nexec httpd -f -p 8000 -h /site\n",
  "shop/site/pages/hello": "hello\n",
};

/** Writes the stack's files below the current folder. */
export const WRITE_SHOP = Object.entries(SHOP_FILES).map(([path, text]) =>
  `echo ${btoa(text)} | base64 -d | install -D -m ${
    path.endsWith(".sh") ? 755 : 644
  } /dev/stdin ${path}`
).join("\n");

/** The folder of the volume `shop_data` on its node. */
export const DATA = "/var/lib/docker/volumes/shop_data/_data";

export const FILL = `cd ${DATA}; ${FILL_WITH_MODES}`;
export const LIST = `cd ${DATA}; ${LIST_WITH_MODES}`;
