/** An app's container on a host. Its main process is a ticker, which feels each freeze. */
import type { HomeHost } from "../../lab/support/home_server/home_host.ts";
import { PROJECTS } from "../../lab/support/home_server/home_server.ts";
import { until } from "../../support/until.ts";
import type { App } from "./apps.ts";

export const STACK = "app";
export const FOLDER = `${PROJECTS}/${STACK}`;
const CONTAINER = `${STACK}-main-1`;
/** No step takes this long, even at the full size on a slow disk. */
export const STEP_MS = 30 * 60_000;

const TICK_MS = 10;
/** Wakes at each tick without starting a process, and prints the length of each longer gap in ticks. */
const TICKER = `busybox mkfifo /tmp/silence; exec 3<>/tmp/silence
while read -r uptime _ </proc/uptime; do
  now=\${uptime%.*}\${uptime#*.}
  gap=$((now - \${before:-$now}))
  [ $gap -le 2 ] || echo $gap
  before=$now
  read -r -t ${TICK_MS / 1000} _ <&3
done`;

/** Writes a project whose only container runs `script`. `data` is the volume `data`, or a folder. */
export async function writeProject(
  host: HomeHost,
  { image, user }: Pick<App, "image" | "user">,
  { data = "data", script = TICKER }: { readonly data?: string; readonly script?: string } = {},
): Promise<void> {
  const main = {
    image,
    user,
    init: true,
    restart: "always",
    command: ["sh", "-c", script.split("$").join("$$")],
    volumes: [`${data}:/data`],
  };
  await host.writeProject(FOLDER, { services: { main }, volumes: { data: {} } });
}

const inContainer = (script: string) => ["docker", "exec", CONTAINER, "sh", "-ec", script];

export async function fill(host: HomeHost, app: App): Promise<void> {
  await host.must(inContainer(app.fill), { timeoutMs: STEP_MS });
  await host.must(["sync", "-f", FOLDER], { timeoutMs: STEP_MS });
}

/** The engine starts no program in a frozen container, so this tries until the freeze is over. */
export async function change(host: HomeHost, { change }: App): Promise<void> {
  if (change === undefined) return;
  await until("the app has changed its data", async () => {
    await host.must(inContainer(change));
    return true;
  });
}

/** The ticker's gaps since the container's start. A busy machine causes short ones too. */
export async function gapsMs(host: HomeHost): Promise<number[]> {
  const lines = (await host.must(["docker", "logs", CONTAINER])).split("\n").filter(Boolean);
  return lines.map((ticks) => Number(ticks) * TICK_MS);
}

/** The room that the app's data takes. */
export async function dataBytes(host: HomeHost): Promise<number> {
  return parseInt(await host.must(inContainer("busybox du -sk /data"))) * 1024;
}
