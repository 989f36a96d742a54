import type { FleetLab } from "./fleet_lab.ts";
import { until } from "../../support/until.ts";
import { startWebLoad } from "./web_load.ts";
import { openSockets } from "./web_sockets.ts";
import { NETWORK_IMAGE } from "./network_image.ts";

const CONNECTIONS = 8;
const SOCKETS = 200;
const REPLICAS = 4;
const SERVE = "hostname >/www/index.html; exec httpd -f -p 8000 -h /www";
/** A server that accepts a WebSocket and echoes what it receives. */
export const TALK =
  `printf '%s\\n' '#!/bin/sh' 'while read -r line; do [ "$line" = "$(printf "\\r")" ] && break; done' ` +
  `'printf "HTTP/1.1 101 Switching Protocols\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\\r\\n\\r\\n"' 'exec cat' >/tmp/talk; ` +
  "busybox chmod +x /tmp/talk; exec nc -ll -p 8000 -e /tmp/talk";

const HANDSHAKE = [
  ...["Connection: Upgrade", "Upgrade: websocket"],
  ...["Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="],
];

export interface HttpsLoadResult {
  readonly good: number;
  readonly failures: Readonly<Record<string, number>>;
  /** Number of WebSockets that were closed although their tasks kept running. */
  readonly cut: number;
  /** Time from the service update request until the first WebSocket closed, in ms. */
  readonly drainedMs: number;
}

/**
 * Sends HTTPS requests to a site through all nodes, until `requests` have succeeded. In the
 * meantime, the site's service is updated and scaled, a node is drained, a certificate is renewed
 * and a domain is added. A second service holds WebSockets open until it is updated at the end.
 * `drain` is how long that service's tasks may take to drain their connections.
 */
export async function httpsLoad(
  lab: FleetLab,
  { requests, drain }: { readonly requests: number; readonly drain: string },
): Promise<HttpsLoadResult> {
  const service = async (name: string, script: string, ...more: string[]) => {
    const flags = ["--detach", "--no-resolve-image", "--update-order", "start-first"];
    await lab.fleet(
      "h1",
      ...["service", "create", ...flags, "--stop-grace-period", "1s", "--name", name],
      ...["--domain", `${name}.lan:8000`, ...more, NETWORK_IMAGE, "sh", "-c", script],
    );
  };
  const health = ["--health-cmd", "curl -sf http://127.0.0.1:8000/", "--health-interval", "500ms"];
  await service("busy", SERVE, "--replicas", `${REPLICAS}`, ...health);
  const here = ["--replicas", `${REPLICAS}`, "--constraint", "node.hostname==h1"];
  await service(
    "talk",
    TALK,
    ...here,
    "--label",
    `fleet.drain=${drain}`,
  );
  await lab.converged("busy", REPLICAS);
  await lab.converged("talk", REPLICAS);
  const root = `${lab.host("h1").layout.folder}/load.pem`;
  await Deno.writeTextFile(root, await lab.fleet("h1", "domain", "root"));
  const addresses = lab.lab.hosts.map(({ address }) => address);
  const from = lab.lab.hosts.at(-1)!;
  for (const site of ["busy.lan", "talk.lan"]) {
    for (const address of addresses) {
      await until(`${site} at ${address}`, async () => {
        const at = ["--resolve", `${site}:443:${address}`];
        const upgrade = site === "talk.lan"
          ? HANDSHAKE.flatMap((line) => ["-H", line]).concat("--http1.1")
          : [];
        const how = ["-s", "-m", "2", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", root];
        const { stdout } = await from.exec(["curl", ...how, ...at, ...upgrade, `https://${site}/`]);
        return /^(200|101)/.test(stdout);
      });
    }
  }
  const sockets = await openSockets(from, { count: SOCKETS, site: "talk.lan", root, addresses });
  const load = { connections: CONNECTIONS, site: "busy.lan", root, addresses };
  let good = 0;
  const failures: Record<string, number> = {};
  for (let round = 0; good < requests; round++) {
    const running = await startWebLoad(from, load);
    await busyRound(lab, round);
    const result = await running.stop();
    good += result.good;
    for (const [said, count] of Object.entries(result.failures)) {
      failures[said] = (failures[said] ?? 0) + count;
    }
  }
  const cut = sockets.ended();
  const began = performance.now();
  await lab.fleet("h1", "service", "update", "--detach", "--force", "--no-resolve-image", "talk");
  await until("the first WebSocket ends", () => sockets.ended() > cut);
  const drainedMs = performance.now() - began;
  await sockets.stop();
  return { good, failures, cut, drainedMs };
}

async function busyRound(lab: FleetLab, round: number): Promise<void> {
  const fleet = (...args: string[]) => lab.fleet("h1", ...args);
  const update = ["service", "update", "--no-resolve-image"];
  await fleet(...update, "--quiet", "--force", "busy");
  await fleet("domain", "retry", "busy.lan");
  const domains = ["busy.lan:8000", `busy${round}.lan:8000`].flatMap((one) => ["--domain", one]);
  await fleet(...update, "--detach", ...domains, "busy");
  await fleet("node", "update", "--availability", "drain", "h2");
  await until(
    "h2 is empty",
    async () => (await lab.containers("busy")).every(({ host }) => host !== "h2"),
  );
  await lab.converged("busy", REPLICAS);
  await fleet("node", "update", "--availability", "active", "h2");
  await fleet("service", "scale", "--detach", "busy=2");
  await lab.converged("busy", 2);
  await fleet("service", "scale", "--detach", `busy=${REPLICAS}`);
  await lab.converged("busy", REPLICAS);
}
