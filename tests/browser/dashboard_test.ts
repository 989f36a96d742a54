import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "@/scripts/run.ts";
import { launchBrowser } from "./support/browser.ts";
import { link, logIn, open, TIMEOUT_MS } from "./support/lab_dashboard.ts";
import { violations } from "./support/accessibility.ts";
import { BINARY, withFleetLab } from "../lab/support/fleet_lab.ts";
import { UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { getIn, withPrometheus } from "../lab/support/prometheus.ts";
import { expressions, metricsOf, scraped } from "../support/prometheus_names.ts";
import { until } from "../support/until.ts";

const METRICS = "127.0.0.1:9323";
const AGENT_ARGS = [...UI_ARGS, "--metrics-addr", METRICS];
/** Folder for screenshots. Every run overwrites them. */
const SHOTS = fromRoot("dist/screenshots");
/** The highest cumulative layout shift that Core Web Vitals rates as "good". */
const GOOD_SHIFT = 0.1;

declare global {
  /** The page's layout shifts: time in ms, and size. */
  var shifts: { readonly startTime: number; readonly value: number }[];
}
const VALUE = "the-value-of-a-secret";
const STACK = `
services:
  db:
    image: busybox
    command: sleep 1000
    deploy: { replicas: 1 }
    secrets: [token]
    networks: [back]
secrets: { token: { file: ./token } }
networks: { back: }
`;

const boxes = (page: Page, service: string) =>
  page.locator(`.box.tone-ok:has(.box-name:text-matches("^${service}\\\\."))`);

Deno.test("the dashboard and the metrics show the state of a running cluster", async (t) => {
  await withFleetLab("dashboard", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    await lab.form();
    const loop = "while true; do echo hello from $(hostname); sleep 1; done";
    const quick = [
      "--stop-grace-period",
      "1s",
      "--update-parallelism",
      "0",
      "--update-monitor",
      "1s",
    ];
    const back = ["--rollback-parallelism", "0", "--rollback-monitor", "1s"];
    const create = ["service", "create", "-q", "--no-resolve-image", ...quick, ...back, "--name"];
    await lab.fleet(
      "h1",
      ...create,
      "web",
      "--replicas",
      "3",
      "-p",
      "8080:80",
      "busybox",
      "sh",
      "-c",
      loop,
    );
    await lab.fleet(
      "h1",
      ...create,
      "too-big",
      "-d",
      "--reserve-memory",
      "900g",
      "busybox",
      "true",
    );
    const browser = await launchBrowser(h1.layout.namespace);
    try {
      const context = await browser.newContext({ viewport: { width: 1280, height: 860 } });
      await context.addInitScript(() => {
        globalThis.shifts = [];
        new PerformanceObserver((list) => {
          for (const entry of list.getEntries()) {
            const { startTime, value, sources } = entry as PerformanceEntry & {
              readonly value: number;
              readonly sources: readonly { readonly node: Node | null }[];
            };
            // The lines of a followed log are meant to move.
            if (
              sources.every(({ node }) => !node?.isConnected || node.parentElement?.closest(".log"))
            ) continue;
            shifts.push({ startTime, value });
          }
        }).observe({ type: "layout-shift" });
      });
      const { page, complaints } = await logIn(context, await link(lab));
      const web = (await lab.fleet("h1", "service", "inspect", "web", "--format", "{{.ID}}"))
        .trim();
      const task = (await lab.running("web")).find(({ NodeID }) => NodeID !== undefined)!;

      await t.step(
        "a service is scaled after a preview, with its progress shown",
        async () => {
          await open(page, "#/topology");
          await boxes(page, "web").nth(2).waitFor();
          await open(page, "#/");
          assert.match((await page.textContent(".problems"))!, /too-big.*no suitable node/s);
          await page.waitForSelector(".health .tone-bad");
          await page.waitForSelector(`[data-app=web] a[href="http://${h1.address}:8080"]`);
          await open(page, `#/service/${web}`);
          await page.click("text=Scale…");
          await page.fill("dialog input", "5");
          assert.match((await page.textContent(".plan"))!, /2 more tasks will start; 3 run now/);
          await page.click("text=Scale to 5");
          await page.waitForSelector("text=5 of 5 running");
          await open(page, "#/topology");
          await boxes(page, "web").nth(4).waitFor();
        },
      );

      await t.step("the page shows an update's progress, and can roll it back", async () => {
        await open(page, `#/service/${web}`);
        // Watch the page while the command runs, because the update may end before the command
        // does.
        await Promise.all([
          page.waitForSelector(".update:has-text('updating')"),
          lab.fleet("h1", "service", "update", "-d", "-q", "--env-add", "A=1", "web"),
        ]);
        await page.waitForSelector(".update:has-text('completed')", { timeout: TIMEOUT_MS });
        await page.click("text=Roll back…");
        await page.click(".diff >> text=Show values");
        await page.waitForSelector(".diff:has-text('A=1')");
        await page.click("dialog button.danger");
        await page.waitForSelector(".update:has-text('rollback completed')", {
          timeout: TIMEOUT_MS,
        });
      });

      await t.step(
        "a node's page shows its state, and a service's page the nodes that answer its port",
        async () => {
          for (const host of [h1, h2]) {
            const id = (await lab.fleet("h1", "node", "inspect", host.name, "--format", "{{.ID}}"))
              .trim();
            await open(page, `#/node/${id}`);
            const fact = async (name: string, words: RegExp) => {
              const said = page.locator(`dt:text-is("${name}") + dd`);
              await until(
                `${host.name}: ${name}`,
                async () => words.test((await said.textContent()) ?? ""),
                TIMEOUT_MS,
              );
            };
            const kernel = (await host.exec(["uname", "-r"])).stdout.trim();
            await fact("Kernel", new RegExp(`^${RegExp.escape(kernel)}$`));
            await fact("Docker Engine", /^\d+\.\d+.*, .*cgroups/);
            await fact("Platform", /^linux\/\S+, \S/);
            await fact("Routing mesh", /^(nftables|ipvs)$/);
            await fact(
              "Network rules",
              /^\d+ repairs? in [1-9]\d* checks?$/,
            );
            await fact("Certificate", /^\d+ days left$/);
            await fact("Disk", /free$/);
            await page.waitForSelector("text=Drain…");
          }
          await open(page, `#/service/${web}`);
          await page.waitForSelector(`text=answered by: h1 (${h1.address}), h2 (${h2.address})`);
          await open(page, "#/networks");
          await page.waitForSelector("tr:has-text('ingress') >> text=/^\\d+ of \\d+$/");
        },
      );

      await t.step("a terminal opens on another node, and accepts input", async () => {
        const remote = (await lab.running("web")).find(({ NodeID }) => NodeID !== task.NodeID) ??
          task;
        await open(page, `#/terminal/${remote.ID}`);
        await page.waitForSelector("[data-terminal=connected]");
        await page.keyboard.type("echo $((6*7))-$(hostname)\n");
        const container = remote.Status.ContainerStatus!.ContainerID!.slice(0, 12);
        await page.waitForSelector(`.xterm:has-text("42-${container}")`);
      });

      await t.step("a compose file is compared with the running stack", async () => {
        await open(page, "#/stacks/new");
        await page.fill("input[placeholder=shop]", "shop");
        await page.uncheck("text=Follow Docker Compose");
        await page.setInputFiles("input[type=file]", {
          name: "compose.yaml",
          mimeType: "application/yaml",
          buffer: Buffer.from(STACK),
        });
        await page.waitForSelector("[data-plan]:has-text('service shop_db: is created')");
        await page.waitForSelector(".failure:has-text('secret shop_token does not exist')");
        const folder = await Deno.makeTempDir({ prefix: "fleet-stack-" });
        await Deno.writeTextFile(`${folder}/token`, VALUE);
        await Deno.writeTextFile(`${folder}/compose.yaml`, STACK);
        const deploy = ["stack", "deploy", "-d", "--resolve-image", "never", "-c"];
        await lab.fleet("h1", ...deploy, `${folder}/compose.yaml`, "shop");
        await Deno.remove(folder, { recursive: true });
        // The cluster stores a stack's compose file even if the stack was deployed from the command
        // line.
        await open(page, "#/stack/shop");
        await page.waitForSelector("tr:has-text('shop_db'):has-text('1 of 1')");
        await page.waitForSelector("tr:has-text('1 (now)'):has-text('root (uid 0)')");
        await open(page, "#/stack/shop/edit");
        await page.waitForSelector(".cm-line:has-text('db:')");
        await page.fill(
          ".cm-content",
          STACK.replace("replicas: 1", "replicas: 3, labels: [a=$UNSET]"),
        );
        await page.waitForSelector("[data-plan]:has-text('Replicas')");
        assert.match((await page.textContent("[data-plan]"))!, /shop_db[^]*1[^]*3/);
        await page.click("button:text-is('Deploy')");
        await page.waitForSelector("tr:has-text('shop_db'):has-text('3 of 3')");
        assert.match(
          await lab.fleet("h1", "stack", "history", "shop"),
          /^2 .*via dashboard/m,
        );
        await page.waitForSelector("[data-record]:has-text('2: converged'):has-text('UNSET')");
        await page.click("a:text('Roll back to this')");
        await page.waitForSelector(".banner:has-text('version 1 has no digest of busybox')");
        await open(page, "#/stack/shop");
        await lab.fleet("h1", "stack", "rollback", "--yes", "--quiet", "shop");
        await page.waitForSelector("tr:has-text('shop_db'):has-text('1 of 1')");
      });

      await t.step("the keyboard alone is enough for everything", async () => {
        await open(page, "#/topology");
        // Reload the page to reset the focus. Otherwise the Tab key would continue from the last
        // focused element.
        await page.reload();
        await page.waitForSelector("[data-link=live]");
        const focused = () =>
          page.evaluate(() => document.activeElement?.textContent?.trim() ?? "");
        await page.keyboard.press("Tab");
        assert.equal(await focused(), "To the content");
        const reached = new Set<string>();
        for (let i = 0; i < 40; i++) {
          await page.keyboard.press("Tab");
          reached.add(await focused());
        }
        for (const name of ["Apps", "Activity", "Networks", "h1", "web.1"]) {
          assert.ok([...reached].some((text) => text.includes(name)), `${name} is not reached`);
        }
        await open(page, `#/service/${web}`);
        await page.focus("text=Scale…");
        await page.keyboard.press("Enter");
        await page.waitForSelector("dialog[open]");
        await page.keyboard.press("Escape");
        await page.waitForSelector("dialog[open]", { state: "detached" });
        assert.equal(await focused(), "Scale…");
      });

      await t.step("every page is accessible, in light and in dark, wide and narrow", async () => {
        await Deno.mkdir(SHOTS, { recursive: true });
        const [shown] = await lab.running("web");
        /**
         * Some pages show their heading before their data has loaded. This maps each such page to a
         * selector that matches once the data is shown.
         */
        const ready: Record<string, string> = {
          logs: ".log-line",
          terminal: "[data-terminal=connected]",
          events: "td",
          node: "dd:text('days left')",
        };
        const pages = {
          overview: "#/",
          topology: "#/topology",
          services: "#/services",
          service: `#/service/${web}`,
          stacks: "#/stacks",
          nodes: "#/nodes",
          node: `#/node/${task.NodeID}`,
          networks: "#/networks",
          files: "#/files",
          logs: `#/logs/service/${web}`,
          terminal: `#/terminal/${shown!.ID}`,
          events: "#/events",
          audit: "#/audit",
        };
        for (const [theme, width] of [["light", 1280], ["dark", 390]] as const) {
          await page.emulateMedia({ colorScheme: theme });
          await page.setViewportSize({ width, height: 860 });
          for (const [name, hash] of Object.entries(pages)) {
            const since = await page.evaluate(async () => {
              // Wait two frames, because the resize itself shifts the layout in the next frame.
              for (let i = 0; i < 2; i++) await new Promise((done) => requestAnimationFrame(done));
              return performance.now();
            });
            await open(page, hash);
            await page.waitForFunction(() => !document.querySelector(".skeleton, .loading"));
            if (ready[name]) await page.waitForSelector(ready[name]);
            const shifted = await page.evaluate(
              (since) => shifts.reduce((sum, s) => s.startTime < since ? sum : sum + s.value, 0),
              since,
            );
            assert.ok(shifted <= GOOD_SHIFT, `${name} in ${theme}: layout shift ${shifted}`);
            await page.screenshot({ path: `${SHOTS}/${name}-${theme}-${width}.png` });
            assert.deepEqual(await violations(page), [], `${name} in ${theme}`);
            const sideways = await page.evaluate(() =>
              document.documentElement.scrollWidth - document.documentElement.clientWidth
            );
            assert.equal(sideways, 0, `${name} scrolls sideways at ${width}`);
          }
        }
        await page.setViewportSize({ width: 1280, height: 860 });
      });

      await t.step("the audit log shows who changed what", async () => {
        const lines = await lab.fleet(
          "h1",
          "audit",
          "--format",
          "{{.Actor}} {{.Action}} {{.Object}} {{.Result}}",
        );
        assert.match(lines, /^root \(uid 0\) service\.create web done$/m);
        assert.match(lines, /^root \(uid 0\) via dashboard service\.update web done$/m);
        assert.match(
          lines,
          /^root \(uid 0\) via dashboard terminal\.open web\.\d\S* done$/m,
        );
        await lab.try("h1", ...create, "web", "-d", "busybox");
        await until("the refusal is noted", async () =>
          /service\.create web .*name conflict/.test(
            await lab.fleet(
              "h1",
              "audit",
              "--filter",
              "result=refused",
              "--format",
              "{{.Action}} {{.Object}} {{.Result}}",
            ),
          ));
      });

      await t.step("events include past ones, with reasons", async () => {
        const now = Math.ceil(Date.now() / 1000);
        const events = await lab.fleet(
          "h1",
          "events",
          "--since",
          "10m",
          "--until",
          String(now),
          "--filter",
          "service=too-big",
        );
        assert.match(events, / service create /);
        assert.match(events, / task update .*error=no suitable node/);
      });

      await t.step("a real Prometheus scrapes the metrics and discovers the nodes", async () => {
        await withPrometheus(h1, METRICS, async () => {
          const ask = async (query: string) => {
            const at = `http://127.0.0.1:9090/api/v1/query?query=${encodeURIComponent(query)}`;
            const { data } = await getIn(h1, at) as {
              data: { result: { metric: Record<string, string>; value: [number, string] }[] };
            };
            return data.result;
          };
          await until(
            "targets found in both ways",
            async () =>
              (await ask('up{job="fleet"} == 1')).length === 1 &&
              (await ask('up{job="found"}')).length === 2,
            90_000,
            500,
          );
          assert.equal(
            (await ask('fleet_service_replicas_running{service="web"}'))[0]!.value[1],
            "5",
          );
          assert.equal((await ask("fleet_raft_leader"))[0]!.value[1], "1");
          assert.ok(
            Number((await ask('fleet_scheduler_refusals_total{reason="resources"}'))[0]!.value[1]) >
              0,
          );
          for (const { from, expr } of await expressions()) {
            const at = `http://127.0.0.1:9090/api/v1/query?query=${encodeURIComponent(expr)}`;
            const { status } = await getIn(h1, at) as { status: string };
            assert.equal(status, "success", `${from}: ${expr}`);
          }
          const rules = await getIn(h1, "http://127.0.0.1:9090/api/v1/rules") as {
            data: { groups: { rules: { health: string; lastError?: string }[] }[] };
          };
          for (const rule of rules.data.groups.flatMap((group) => group.rules)) {
            assert.notEqual(rule.health, "err", rule.lastError);
          }
        });
        const text = await getIn(h1, `http://${METRICS}/metrics`) as string;
        await must(["promtool", "check", "metrics"], { stdin: text });
        const there = scraped(text);
        for (const { from, expr } of await expressions()) {
          for (const name of metricsOf(expr)) assert.ok(there.has(name), `${from}: no ${name}`);
        }
        assert.match(text, /^fleet_mesh_backend\{backend="(nftables|ipvs)"\} 1$/m);
        assert.match(text, /^fleet_mesh_virtual_servers\{kind="port"\} 1$/m);
        assert.match(text, /^fleet_mesh_real_servers\{kind="port",weight="1"\} 5$/m);
      });

      await t.step("a port in use is named, and the agent does not start", async () => {
        for (
          const [flag, address] of [["--ui-addr", "127.0.0.1:2380"], ["--metrics-addr", METRICS]]
        ) {
          const folder = await Deno.makeTempDir({ prefix: "fleet-second-" });
          const { code, stdout, stderr } = await h1.exec([
            ...[BINARY, "agent", "--data-dir", `${folder}/data`, "--socket", `${folder}/s.sock`],
            ...["--docker-host", `unix://${h1.layout.engineSocket}`, flag!, address!],
          ], { timeoutMs: TIMEOUT_MS });
          await Deno.remove(folder, { recursive: true });
          assert.notEqual(code, 0);
          const sentence = `${flag} ${address}: another program has this port; choose another one`;
          assert.ok((stdout + stderr).includes(sentence), stdout + stderr);
        }
      });

      await t.step("the page shows a killed agent before its heartbeats are missed", async () => {
        await open(page, "#/topology");
        await page.waitForSelector("[data-node=h2]:not(.down)");
        await h2.stop("agent", "SIGKILL");
        await page.waitForSelector("[data-node=h2].down");
        const node = await lab.get<{ Status: { State: string } }>("h1", "/nodes/h2");
        assert.notEqual(node.Status.State, "down");
        await h2.startAgent();
        await page.waitForSelector("[data-node=h2]:not(.down)");
      });

      await t.step("the page reports a lost connection, and reconnects by itself", async () => {
        h1.signal("agent", "SIGSTOP");
        try {
          await page.waitForSelector(".banner:has-text('lost')");
        } finally {
          h1.signal("agent", "SIGCONT");
        }
        await page.waitForSelector("[data-link=live]");
        await boxes(page, "web").nth(4).waitFor();
        // Restarting the agent invalidates its dashboard sessions.
        await h1.stop("agent");
        await h1.startAgent();
        await page.waitForSelector("text=Your session has ended");
      });
      assert.deepEqual(complaints, []);
    } finally {
      await browser.close();
    }
  }, { agentArgs: AGENT_ARGS });
});
