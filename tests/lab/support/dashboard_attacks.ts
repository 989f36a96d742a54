/**
 * Attacks on the dashboard by a read-only session, and by an app on another port of the same
 * machine.
 */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import type { FleetLab } from "./fleet_lab.ts";

/** The dashboard's address in the lab, and the flags with which agents serve it there. */
export const UI = "http://127.0.0.1:2380";
export const UI_ARGS = ["--ui-addr", "127.0.0.1:2380"];

interface Answer {
  readonly status: number;
  readonly body: string;
  readonly cookie: string;
}

/**
 * Sends a request to the dashboard from the host itself: a POST if there is a body, otherwise a
 * GET.
 */
export async function askUi(
  host: LabHost,
  path: string,
  headers: Readonly<Record<string, string>>,
  body?: string,
): Promise<Answer> {
  const { stdout, stderr } = await host.exec([
    ...["curl", "-sS", "-i", "--path-as-is", "--max-time", "20", `${UI}${path}`],
    ...Object.entries(headers).flatMap(([name, value]) => ["-H", `${name}: ${value}`]),
    ...(body === undefined ? [] : ["--data-binary", body]),
  ]);
  const status = Number(/^HTTP\/1\.1 (\d+)/.exec(stdout)?.[1]);
  assert(status > 0, `${path}: ${stdout}${stderr}`);
  const at = stdout.indexOf("\r\n\r\n");
  return {
    status,
    body: stdout.slice(at + 4),
    cookie: /^set-cookie: ([^;\r]+)/im.exec(stdout.slice(0, at))?.[1] ?? "",
  };
}

/**
 * Starts an app on another port of the host, and returns the cookies that the app receives when
 * `visit` opens its URL.
 */
export async function cookieOfApp(
  host: LabHost,
  visit: (url: string) => Promise<void>,
): Promise<string> {
  const app = `
  const onListen = () => console.log("listening");
  Deno.serve({ hostname: "127.0.0.1", port: 8443, onListen }, ({ headers }) => {
    console.log(headers.get("cookie") ?? "none");
    return new Response("<title>app</title>", { headers: { "content-type": "text/html" } });
  })`;
  const process = new Deno.Command("nsenter", {
    args: [
      `--net=/run/netns/${host.layout.namespace}`,
      Deno.execPath(),
      "eval",
      "--no-config",
      app,
    ],
    stdout: "piped",
    stderr: "null",
  }).spawn();
  const lines = process.stdout.pipeThrough(new TextDecoderStream()).getReader();
  try {
    // The first line says that the app listens. Each request adds a line with its cookies.
    await lines.read();
    await visit("http://127.0.0.1:8443/");
    return (await lines.read()).value?.split("\n", 1)[0] ?? "";
  } finally {
    process.kill();
    await lines.cancel();
    await process.status;
  }
}

/** The steps of `attacks_test.ts` against the dashboard. */
export async function attackDashboard(t: Deno.TestContext, lab: FleetLab): Promise<void> {
  const h1 = lab.host("h1");
  const url = (await lab.fleet("h1", "ui", "-q", "--read-only")).trim();
  const link = JSON.stringify({ link: url.split("#link=")[1] });
  const { status, body, cookie } = await askUi(h1, "/session", { origin: UI }, link);
  assert.equal(status, 200, body);
  const { csrf } = JSON.parse(body) as { csrf: string };

  await t.step(
    "a read-only session of the dashboard: ids that lead elsewhere in the engine are refused",
    async () => {
      const both = { cookie, "x-fleet-csrf": csrf };
      assert.match((await askUi(h1, "/api/networks/bridge", both)).body, /"Driver":"bridge"/);
      const places = ["containers%2Fjson", "containers/json", "images%2fjson", "version"];
      for (const up of ["..%2F", "%2e%2e%2F", "..%5C", "x%2F..%2F..%2F", "../", "%2e%2e/"]) {
        for (const place of places) {
          for (const version of ["", "/v1.41"]) {
            const path = `/api${version}/networks/${up}${place}`;
            const said = await askUi(h1, path, both);
            assert(said.status >= 400 && said.status < 500, `${path}: ${said.status} ${said.body}`);
            assert.doesNotMatch(said.body, /"(Id|ImageID|ApiVersion)"/, path);
          }
        }
      }
    },
  );

  await t.step(
    "a dashboard's cookie alone, as other ports of the machine get it: nothing, no secret either",
    async () => {
      for (const path of ["/session", "/live/snapshot", "/api/services", "/api/fleet/audit"]) {
        const said = await askUi(h1, path, { cookie, origin: UI, "sec-fetch-site": "same-origin" });
        assert.equal(said.status, 403, `${path}: ${said.body}`);
        assert.match(said.body, /the cookie alone opens nothing/);
        assert(!said.body.includes(csrf), path);
      }
    },
  );
}
