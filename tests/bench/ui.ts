/**
 * Measures the dashboard in Debian's Chromium: download size, memory use, and the work per frame
 * while tasks change. No real cluster runs; the data comes from an in-memory store.
 */
import type { Page } from "playwright-core";
import { realClock, realRandom } from "@/src/adapters/host/real_clock.ts";
import { serveHttp } from "@/src/adapters/host/http_server.ts";
import { createUi } from "@/src/api/ui/app.ts";
import { UiSessions } from "@/src/api/ui/sessions.ts";
import { loadUiAssets } from "@/src/wiring/ui.ts";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { launchBrowser } from "../browser/support/browser.ts";
import { fakePasswords, noSignOn } from "../support/fake_access.ts";
import { FakeCluster } from "../support/fake_cluster.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";

const TASKS = 5_000;
const NODES = 100;
/** The load while frames are measured: `CHANGES` tasks change every `CHANGE_EVERY_MS`. */
const CHANGES = 50;
const CHANGE_EVERY_MS = 100;
const MEASURE_MS = 6_000;

export interface UiFigures {
  /** Size of all files of the page, compressed. */
  readonly bytes: number;
  /** Size of the page's JavaScript heap. */
  readonly heapBytes: number;
  /** Work of the main thread for each drawn frame, in milliseconds: median and 95th percentile. */
  readonly frameMs: number;
  readonly frame95Ms: number;
  readonly frames: number;
}

/**
 * Serves a dashboard on 127.0.0.1 for a fake cluster with the given number of tasks. The returned
 * `link` function gives a login link.
 */
async function serveFakeUi(tasks: number, port: number) {
  const folder = fromRoot("dist/ui");
  await bundleUi(folder);
  const cluster = new FakeCluster();
  cluster.fill({ nodes: NODES, services: 50, tasks });
  const sessions = new UiSessions(realClock, realRandom);
  const assets = await loadUiAssets();
  const ui = createUi({
    features: FEATURES,
    backend: cluster.backend(),
    sessions,
    clock: realClock,
    random: realRandom,
    secure: false,
    asset: (path) => assets.get(path),
    api: () => () => Promise.resolve(Response.json({}, { status: 404 })),
    logins: logins(fakePasswords(), noSignOn),
    upgrade: (request, { protocol }) => Deno.upgradeWebSocket(request, { protocol }),
  });
  const server = serveHttp({
    flag: "--ui-addr",
    address: `127.0.0.1:${port}`,
    fetch: ui.fetch,
    onError: () => {},
  });
  return {
    cluster,
    bytes: [...assets.values()].reduce((sum, { gzip }) => sum + gzip.length, 0),
    link: () => `${server.url}/#link=${sessions.createLink("operator", "bench")}`,
    close: async () => {
      ui.close();
      await server.close();
    },
  };
}

async function measureUi(tasks = TASKS, measureMs = MEASURE_MS): Promise<UiFigures> {
  const served = await serveFakeUi(tasks, 23_811);
  const browser = await launchBrowser();
  try {
    const page = await browser.newPage({ viewport: { width: 1280, height: 860 } });
    await page.goto(`${served.link()}/topology`);
    await page.waitForSelector(".box");
    const { frames, heapBytes } = await measureFrames(page, served.cluster, measureMs);
    return {
      bytes: served.bytes,
      heapBytes,
      frameMs: quantile(frames, 0.5),
      frame95Ms: quantile(frames, 0.95),
      frames: frames.length,
    };
  } finally {
    await browser.close();
    await served.close();
  }
}

/** An event of the browser's trace; times are in microseconds. */
interface TraceEvent {
  readonly name: string;
  readonly ph: string;
  readonly pid: number;
  readonly tid: number;
  readonly ts: number;
  readonly dur?: number;
}

/** Changes tasks continuously, and reads the work for each frame from the browser's trace. */
async function measureFrames(page: Page, cluster: FakeCluster, ms: number) {
  const ids = [...cluster.store.all("task")].map(({ ID }) => ID);
  let at = 0;
  const timer = setInterval(() => {
    for (let i = 0; i < CHANGES; i++, at++) {
      const id = ids[(at * 97) % ids.length]!;
      const { State } = cluster.store.get("task", id)!.Status;
      cluster.setState(id, State === "running" ? "starting" : "running");
    }
  }, CHANGE_EVERY_MS);
  try {
    const browser = page.context().browser()!;
    await browser.startTracing(page, { categories: ["toplevel", "devtools.timeline"] });
    await page.evaluate((ms) => new Promise((resolve) => setTimeout(resolve, ms)), ms);
    const trace = JSON.parse(new TextDecoder().decode(await browser.stopTracing()));
    const session = await page.context().newCDPSession(page);
    await session.send("HeapProfiler.collectGarbage");
    const { usedSize } = await session.send("Runtime.getHeapUsage");
    return {
      frames: frameWork((trace as { traceEvents: TraceEvent[] }).traceEvents),
      heapBytes: usedSize,
    };
  } finally {
    clearInterval(timer);
  }
}

/**
 * Returns the main thread's work time for each drawn frame, in milliseconds. The work includes
 * scripts, style, layout, paint and applying changes. Each event-loop task counts towards the frame
 * that it draws. A task that draws nothing counts towards the next frame.
 */
function frameWork(events: readonly TraceEvent[]): number[] {
  const whole = events.filter(({ ph }) => ph === "X");
  const drawn = Map.groupBy(
    whole.filter(({ name }) => name === "Layerize"),
    ({ pid, tid }) => `${pid} ${tid}`,
  );
  const ends = [...drawn.values()].sort((a, b) => b.length - a.length)[0] ?? [];
  const [first] = ends.sort((a, b) => a.ts - b.ts);
  if (!first) return [];
  const frames = ends.map(() => 0);
  for (const { name, pid, tid, ts, dur = 0 } of whole) {
    if (name !== "ThreadControllerImpl::RunTask" || pid !== first.pid || tid !== first.tid) {
      continue;
    }
    const frame = ends.findIndex((end) => end.ts >= ts);
    if (frame >= 0) frames[frame]! += dur / 1000;
  }
  // Leave out the first frame, which began before the trace.
  return frames.slice(1);
}

function quantile(values: readonly number[], q: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(q * (values.length - 1))] ?? NaN;
}

export async function run(): Promise<void> {
  for (const tasks of [100, TASKS]) {
    const figures = await measureUi(tasks);
    console.log(
      `${tasks} tasks on ${NODES} nodes: ${(figures.bytes / 1024).toFixed(0)} KiB of page, ` +
        `${(figures.heapBytes / 1e6).toFixed(0)} MB of heap, ` +
        `work of a frame ${figures.frameMs.toFixed(1)} ms (95 %: ${
          figures.frame95Ms.toFixed(1)
        } ms, ` +
        `${figures.frames} frames) while ${CHANGES * 1000 / CHANGE_EVERY_MS} tasks/s change`,
    );
  }
}
