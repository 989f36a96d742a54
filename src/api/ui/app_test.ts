import assert from "node:assert/strict";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { SeededRandom } from "../../base/random.ts";
import { fakePasswords, noSignOn } from "@/tests/support/fake_access.ts";
import { FakeCluster } from "@/tests/support/fake_cluster.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { WHOLE_ANSWER_HEADER } from "../../model/whole_answer.ts";
import { DASHBOARD_HEADER } from "../../model/cluster/dashboard.ts";
import { createUi } from "./app.ts";
import { MAX_STREAMS } from "./event_stream.ts";
import { LINK_LIFE_MS, SESSION_LIFE_MS, type UiRole, UiSessions } from "./sessions.ts";
import { FEATURES } from "../../wiring/features.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";

const HOST = "fleet.test:2380";
const SAME = { origin: `http://${HOST}`, host: HOST, "sec-fetch-site": "same-origin" };

function setUp(
  tasks = 3,
  contentType = () => "application/json",
  asset: Parameters<typeof createUi>[0]["asset"] = () => undefined,
  seed = 1,
) {
  const clock = new ManualClock();
  const random = new SeededRandom(seed);
  const sessions = new UiSessions(clock, random);
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 2, services: 1, tasks });
  const asked: string[] = [];
  const whole: boolean[] = [];
  const ui = createUi({
    features: FEATURES,
    backend: cluster.backend(),
    sessions,
    clock,
    random,
    secure: false,
    asset,
    api: (user) => (request) => {
      asked.push(`${user}: ${request.method} ${new URL(request.url).pathname}`);
      const headers = { "content-type": contentType() };
      whole.push(request.headers.get(WHOLE_ANSWER_HEADER) === "true");
      return Promise.resolve(new Response('{"ok":true}', { headers }));
    },
    logins: logins(fakePasswords(), noSignOn),
    upgrade: () => {
      throw new Error("no socket in this test");
    },
  });
  const fetch = (path: string, init: RequestInit = {}) =>
    ui.fetch(new Request(`http://${HOST}${path}`, init));
  const logIn = async (role: UiRole) => {
    const link = sessions.createLink(role, "root");
    const body = JSON.stringify({ link });
    const response = await fetch("/session", { method: "POST", headers: SAME, body });
    assert.equal(response.status, 200);
    const cookie = response.headers.get("set-cookie")!;
    const { csrf } = await response.json() as { csrf: string };
    const headers = { cookie: cookie.split(";")[0]!, "x-fleet-csrf": csrf };
    return { cookie: headers.cookie, csrf, headers, setCookie: cookie };
  };
  return { clock, sessions, cluster, asked, whole, fetch, logIn, close: () => ui.close() };
}

Deno.test("a link works once and for five minutes, and its session lasts half a day", async () => {
  const { clock, sessions, fetch, logIn, close } = setUp();
  const open = (link: string) =>
    fetch("/session", { method: "POST", headers: SAME, body: JSON.stringify({ link }) });
  const link = sessions.createLink("operator", "root");
  assert.equal((await open(link)).status, 200);
  const again = await open(link);
  assert.equal(again.status, 401);
  assert.match((await again.json() as { message: string }).message, /used already or is older/);
  const late = sessions.createLink("operator", "root");
  await clock.advance(LINK_LIFE_MS);
  assert.equal((await open(late)).status, 401);
  const { headers } = await logIn("operator");
  assert.equal((await fetch("/live/snapshot", { headers })).status, 200);
  await clock.advance(SESSION_LIFE_MS);
  assert.equal((await fetch("/live/snapshot", { headers })).status, 401);
  close();
});

Deno.test("a session that continues on another manager does not last longer", async () => {
  const { clock, sessions, fetch, close } = setUp();
  const untilMs = clock.now() + 60_000;
  const old = sessions.createLink("operator", "root", { key: "a", untilMs });
  const link = sessions.createLink("operator", "root", { key: "a", untilMs });
  const open = (link: string) =>
    fetch("/session", { method: "POST", headers: SAME, body: JSON.stringify({ link }) });
  assert.equal((await open(old)).status, 401, "a new link replaces it");
  const { expiresAt } = await (await open(link)).json() as { expiresAt: number };
  assert.equal(expiresAt, untilMs);
  close();
});

Deno.test("scripts and other sites cannot use the cookie", async () => {
  const { logIn, close } = setUp();
  assert.match((await logIn("operator")).setCookie, /; HttpOnly; SameSite=Strict;/);
  close();
});

Deno.test("a forged cookie opens no session", async () => {
  const { fetch, close } = setUp();
  for (
    const path of [
      "/session",
      "/live/snapshot",
      "/live/stream",
      "/api/services",
      "/live/terminal/x",
    ]
  ) {
    for (
      const cookie of ["", "fleet-session=", "fleet-session=guess", "x=1; fleet-session=../.."]
    ) {
      assert.equal((await fetch(path, { headers: { cookie } })).status, 401, path);
    }
  }
  close();
});

Deno.test("the cookie alone opens nothing, and no answer to it contains the page's secret", async () => {
  const { fetch, logIn, asked, close } = setUp();
  const { cookie, csrf, headers } = await logIn("operator");
  // The cookie alone must not grant access: browsers also send it to servers on other ports of this
  // machine, and those servers could replay it.
  const paths = ["/session", "/live/snapshot", "/live/stream", "/api/services", "/live/terminal/x"];
  for (const more of [{}, SAME, { "x-fleet-csrf": "guess" }, { "x-fleet-csrf": "" }]) {
    for (const path of paths) {
      const response = await fetch(path, { headers: { cookie, ...more } });
      const text = await response.text();
      assert.equal(response.status, 403, `${path}: ${text}`);
      assert(!text.includes(csrf), path);
      assert.match(text, /x-fleet-csrf[^]*POST \/session[^]*fleet ui/);
    }
    const end = await fetch("/session", {
      method: "DELETE",
      headers: { cookie, ...SAME, ...more },
    });
    assert.equal(end.status, 403);
  }
  assert.deepEqual(asked, []);
  const session = await fetch("/session", { headers });
  assert.equal(session.status, 200);
  assert.equal((await session.json() as { csrf: string }).csrf, csrf);
  close();
});

Deno.test("a cookie set by another port neither logs out nor logs in", async () => {
  const { fetch, logIn, close } = setUp();
  const [mine, theirs] = [await logIn("operator"), await logIn("operator")];
  const both = `${theirs.cookie}; ${mine.cookie}`;
  const status = async (headers: Record<string, string>) =>
    (await fetch("/live/snapshot", { headers })).status;
  assert.equal(await status({ ...mine.headers, cookie: both }), 200);
  assert.equal(await status({ ...mine.headers, cookie: theirs.cookie }), 403);
  close();
});

Deno.test("two dashboards on different ports of one address do not log each other out", async () => {
  // With `ssh -L` to two clusters, the two dashboards differ only in their port. Browsers do not
  // separate cookies by port, so cookies with the same name would overwrite each other.
  const [one, two] = [setUp(), setUp(3, undefined, undefined, 2)];
  const first = await one.logIn("operator");
  const body = JSON.stringify({ link: two.sessions.createLink("operator", "root") });
  const headers = { ...SAME, cookie: first.cookie };
  const response = await two.fetch("/session", { method: "POST", headers, body });
  const cookie = response.headers.get("set-cookie")!.split(";")[0]!;
  const { csrf } = await response.json() as { csrf: string };
  const status = async ({ fetch }: typeof one, secret: string, cookie: string) =>
    (await fetch("/session", { headers: { cookie, "x-fleet-csrf": secret } })).status;
  assert.deepEqual(
    [await status(one, first.csrf, cookie), await status(two, csrf, cookie)],
    [200, 200],
  );
  const out = await two.fetch("/session", {
    method: "DELETE",
    headers: { ...SAME, cookie, "x-fleet-csrf": csrf },
  });
  const left = out.headers.get("set-cookie")!.split(";")[0]!;
  assert.deepEqual([await status(one, first.csrf, left), await status(two, csrf, left)], [
    200,
    401,
  ]);
  one.close();
  two.close();
});

Deno.test("a POST from another site's page changes nothing", async () => {
  const { fetch, logIn, asked, close } = setUp();
  const { cookie, csrf } = await logIn("operator");
  const post = (headers: Record<string, string>) =>
    fetch("/api/services/x/update?version=1", {
      method: "POST",
      headers: { cookie, ...headers },
      body: "{}",
    });
  assert.equal((await post({})).status, 403);
  assert.equal((await post({ ...SAME })).status, 403);
  assert.equal((await post({ ...SAME, "x-fleet-csrf": "guess" })).status, 403);
  assert.equal((await post({ "x-fleet-csrf": csrf })).status, 403);
  const evil = { origin: "https://evil.example", host: HOST, "x-fleet-csrf": csrf };
  assert.equal((await post(evil)).status, 403);
  const sameSite = { ...SAME, "sec-fetch-site": "same-site", "x-fleet-csrf": csrf };
  assert.equal((await post(sameSite)).status, 403);
  assert.deepEqual(asked, []);
  assert.equal((await post({ ...SAME, "x-fleet-csrf": csrf })).status, 200);
  assert.deepEqual(asked, ["root via dashboard: POST /services/x/update"]);
  close();
});

Deno.test("over HTTP/2, without a Host header, the dashboard's own page is recognised by the address", async () => {
  const { fetch, sessions, close } = setUp();
  const open = (origin: string) =>
    fetch("/session", {
      method: "POST",
      headers: { origin, "sec-fetch-site": "same-origin" },
      body: JSON.stringify({ link: sessions.createLink("operator", "root") }),
    });
  assert.equal((await open("https://evil.example")).status, 403);
  assert.equal((await open(`https://${HOST}`)).status, 200);
  close();
});

Deno.test("a session can see and do what its role allows, but never read a secret's value", async () => {
  const { fetch, logIn, asked, close } = setUp();
  const watcher = await logIn("read-only");
  const operator = await logIn("operator");
  const ask = async ({ cookie, csrf }: typeof watcher, method: string, path: string) =>
    (await fetch(`/api${path}`, {
      method,
      headers: { cookie, ...SAME, "x-fleet-csrf": csrf },
      ...(method === "GET" ? {} : { body: "{}" }),
    })).status;
  assert.equal(await ask(watcher, "GET", "/services/x"), 200);
  assert.equal(await ask(watcher, "GET", "/v1.41/services/x/logs"), 200);
  assert.equal(await ask(watcher, "POST", "/services/x/update"), 403);
  const changes = [
    ["GET", "/configs/x"],
    ["GET", "/fleet/stacks/x/versions/latest/project"],
    ["GET", "/fleet/repository"],
    ["POST", "/fleet/volumes/x/restore"],
    ["POST", "/fleet/registries"],
    ["POST", "/nodes/x/update"],
    ["POST", "/secrets/create"],
    ["POST", "/fleet/configs/x/rotate"],
    ["POST", "/fleet/tokens/create"],
    ["POST", "/fleet/stacks/x/deploy"],
    ["DELETE", "/fleet/stacks/x"],
    ["DELETE", "/services/x"],
    ["DELETE", "/networks/x"],
  ] as const;
  for (const [method, path] of changes) {
    assert.equal(await ask(operator, method, path), 200, path);
    assert.equal(await ask(watcher, method, path), 403, path);
  }
  assert.equal(await ask(operator, "DELETE", "/containers/x"), 403);
  const before = asked.length;
  for (
    const path of [
      "/swarm",
      "/swarm/unlockkey",
      "/configs",

      "/secrets/x",
      "/fleet/tokens",
      "/containers/x/json",
      "/services/../swarm",
      "/services/%2e%2e/swarm/unlockkey",
    ]
  ) assert.equal(await ask(operator, "GET", path), 403, path);
  for (
    const path of ["/swarm/update", "/services/create", "/fleet/ui/links", "/containers/create"]
  ) {
    assert.equal(await ask(operator, "POST", path), 403, path);
  }
  assert.equal(asked.length, before);
  for (const id of ["..%2Fcontainers%2Fjson", "a%2Fb", "..%5Cinfo", "a%00", "%ff"]) {
    for (const path of [`/networks/${id}`, `/v1.41/networks/${id}`, `/services/${id}/logs`]) {
      assert.equal(await ask(watcher, "GET", path), 400, path);
    }
  }
  assert.equal(asked.length, before, "a malformed request reaches no node");
  close();
});

Deno.test("a program with a session gets the public answer, and only the page the whole one", async () => {
  const { fetch, logIn, whole, close } = setUp();
  const { headers } = await logIn("read-only");
  await fetch("/api/fleet/status", { headers });
  await fetch("/api/fleet/status", { headers: { ...headers, [WHOLE_ANSWER_HEADER]: "true" } });
  assert.deepEqual(whole, [false, true]);
  close();
});

Deno.test("a node's answer never becomes a page or script of the dashboard", async () => {
  const types = ["text/html", "text/javascript", "application/json; charset=utf-8"];
  const { fetch, logIn, close } = setUp(3, () => types.shift()!);
  const { headers } = await logIn("operator");
  const typeOf = async () =>
    (await fetch("/api/fleet/nodes/x/health", { headers })).headers.get("content-type");
  assert.equal(await typeOf(), "application/octet-stream");
  assert.equal(await typeOf(), "application/octet-stream");
  assert.equal(await typeOf(), "application/json; charset=utf-8");
  close();
});

Deno.test("the agent does not hold long requests, logged in or not", async () => {
  const { fetch, logIn, close } = setUp();
  const { headers } = await logIn("operator");
  for (const [path, maxMib] of [["/session", 4], ["/api/services/web/update", 73]] as const) {
    let sent = 0;
    const body = new ReadableStream<Uint8Array>({
      pull(out) {
        sent += 65_536;
        if (sent > 128 * 1024 * 1024) out.close();
        else out.enqueue(new Uint8Array(65_536).fill(32));
      },
    });
    const response = await fetch(path, { method: "POST", headers: { ...SAME, ...headers }, body });
    assert.equal(response.status, 400);
    assert.match(await response.text(), /longer than \d+ bytes/);
    assert(sent < maxMib * 1024 * 1024, `${sent} bytes of ${path} were taken`);
  }
  close();
});

Deno.test("the dashboard takes bodies as long as the API does, and reads a longer one to its end", async () => {
  const { fetch, logIn, close } = setUp();
  const { headers } = await logIn("operator");
  const post = async (bytes: number) => {
    let isRead = false;
    const body = ReadableStream.from(function* () {
      for (let left = bytes; left > 0; left -= 65_536) yield new Uint8Array(Math.min(left, 65_536));
      isRead = true;
    }());
    const init = { method: "POST", headers: { ...SAME, ...headers }, body };
    const text = await (await fetch("/api/configs/create", init)).text();
    return [isRead, /longer than 8388608 bytes/.test(text)];
  };
  assert.deepEqual(await post(8 * 1024 * 1024), [true, false]);
  assert.deepEqual(await post(12 * 1024 * 1024), [true, true]);
  close();
});

Deno.test("every answer has the security headers", async () => {
  const { fetch, close } = setUp();
  for (const path of ["/session", "/nothing", "/live/snapshot"]) {
    const { headers } = await fetch(path);
    const policy = headers.get("content-security-policy")!;
    assert.match(policy, /default-src 'none'/);
    assert.match(policy, /script-src 'self';/);
    assert.doesNotMatch(policy, /unsafe/);
    assert.equal(headers.get("x-content-type-options"), "nosniff");
    assert.equal(headers.get("x-frame-options"), "DENY");
    assert.equal(headers.get("cache-control"), "no-store");
  }
  close();
});

async function readUntil(response: Response, clock: ManualClock, done: (text: string) => boolean) {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  while (!done(text)) {
    const next = reader.read();
    await clock.advance(100);
    const { value, done: over } = await next;
    if (over) break;
    text += value;
  }
  await reader.cancel();
  return text;
}

Deno.test("a reader that reconnects gets the missed changes, or is told to start again", async () => {
  const { clock, cluster, fetch, logIn, close } = setUp();
  const { headers } = await logIn("read-only");
  const { at, rows } = await (await fetch("/live/snapshot", { headers })).json() as {
    at: string;
    rows: { task: { id: string; state: string }[] };
  };
  assert.equal(rows.task.length, 3);
  const stream = (from: string) =>
    fetch("/live/stream", { headers: { ...headers, "last-event-id": from } });
  cluster.setState(rows.task[0]!.id, "failed");
  await clock.advance(60);
  const missed = await readUntil(await stream(at), clock, (text) => text.includes("event: beat"));
  assert.match(missed, /^id: \w+\.1$/m);
  assert.match(missed, /"state":"failed"/);
  for (const from of ["", "other.1", `${at.split(".")[0]}.999`]) {
    const text = await readUntil(await stream(from), clock, (t) => t.includes("event:"));
    assert.match(text, /event: again/, from);
  }
  for (let i = 0; i < 600; i++) {
    cluster.setState(rows.task[1]!.id, i % 2 === 0 ? "failed" : "running");
    await clock.advance(60);
  }
  assert.match(
    await readUntil(await stream(at), clock, (t) => t.includes("event:")),
    /event: again/,
  );
  close();
});

Deno.test("a reader that does not read is disconnected, and the others continue", async () => {
  const { clock, cluster, fetch, logIn, close } = setUp(1_000);
  const { headers } = await logIn("read-only");
  const { at } = await (await fetch("/live/snapshot", { headers })).json() as { at: string };
  const slow = await fetch("/live/stream", { headers: { ...headers, "last-event-id": at } });
  const long = "x".repeat(900);
  for (let i = 0; i < 5; i++) {
    cluster.apply(...[...cluster.store.all("task")].map((task) => ({
      op: "update" as const,
      table: "task" as const,
      object: { ...task, Status: { ...task.Status, Err: `${i}${long}` } },
    })));
    await clock.advance(60);
  }
  const text = await readUntil(slow, clock, (t) => t.includes("event: again"));
  assert.match(text, /event: again\ndata: slow/);
  assert.ok(text.length < 7 * 1024 * 1024, `${text.length} bytes were held`);
  close();
});

Deno.test("pages that missed too many changes do not count as open afterwards", async () => {
  const { clock, cluster, fetch, logIn, close } = setUp(1_000);
  const { headers } = await logIn("read-only");
  const { at } = await (await fetch("/live/snapshot", { headers })).json() as { at: string };
  const long = "x".repeat(900);
  for (let i = 0; i < 5; i++) {
    cluster.apply(...[...cluster.store.all("task")].map((task) => ({
      op: "update" as const,
      table: "task" as const,
      object: { ...task, Status: { ...task.Status, Err: `${i}${long}` } },
    })));
    await clock.advance(60);
  }
  const stream = (from: string) => fetch(`/live/stream?from=${from}`, { headers });
  const missed = await (await stream(at)).text();
  assert.match(missed, /event: again\ndata: slow/);
  const { at: now } = await (await fetch("/live/snapshot", { headers })).json() as { at: string };
  const open = await Promise.all(Array.from({ length: MAX_STREAMS }, () => stream(now)));
  assert.equal(open.filter(({ status }) => status === 200).length, MAX_STREAMS);
  await Promise.all(open.map((response) => response.body!.cancel()));
  close();
});

Deno.test("a thousand idle streams do not block the page", async () => {
  const { fetch, logIn, close } = setUp();
  const { headers } = await logIn("read-only");
  const { at } = await (await fetch("/live/snapshot", { headers })).json() as { at: string };
  const open: Response[] = [];
  let refused = 0;
  for (let i = 0; i < 1_000; i++) {
    const response = await fetch(`/live/stream?from=${at}`, { headers });
    if (response.status === 200) open.push(response);
    else {
      assert.equal(response.status, 503);
      refused++;
    }
  }
  assert.equal(open.length, MAX_STREAMS);
  assert.equal(refused, 1_000 - MAX_STREAMS);
  assert.equal((await fetch("/live/snapshot", { headers })).status, 200);
  await open.pop()!.body!.cancel();
  const next = await fetch(`/live/stream?from=${at}`, { headers });
  assert.equal(next.status, 200);
  await Promise.all([next, ...open].map((response) => response.body!.cancel()));
  close();
});

Deno.test("each browser gets the page's files in the smallest form that it takes", async () => {
  const text = "let dashboard;";
  const file = { type: "text/javascript", gzip: gzipSync(text), brotli: brotliCompressSync(text) };
  const { fetch } = setUp(1, undefined, () => file);
  const coded = async (accepted: string) => {
    const answer = await fetch("/main.js", { headers: { "accept-encoding": accepted } });
    const bytes = new Uint8Array(await answer.arrayBuffer());
    return [answer.headers.get("content-encoding"), bytes.length];
  };
  assert.deepEqual(await coded("gzip, deflate, br"), ["br", file.brotli.length]);
  assert.deepEqual(await coded("gzip, deflate, sbrx"), ["gzip", file.gzip.length]);
  assert.deepEqual(await coded(""), [null, text.length]);
});

Deno.test("browsers keep a file of the page for ever only if its name has a hash of the content", async () => {
  const asset = () => ({ type: "text/plain", gzip: gzipSync("x") });
  const { fetch, close } = setUp(0, undefined, asset);
  const keeps = async (path: string) => {
    const response = await fetch(path);
    await response.body?.cancel();
    return /immutable/.test(response.headers.get("cache-control")!);
  };
  assert.deepEqual(
    await Promise.all(["/main-0a1b2c3d4e5f.js", "/chunk-QXRC7YDK.js", "/icon.svg"].map(keeps)),
    [true, true, false],
  );
  close();
});

Deno.test("a download's ticket works once, briefly, and only with its session and rights", async () => {
  const { clock, asked, fetch, logIn, close } = setUp();
  const operator = await logIn("operator");
  const reader = await logIn("read-only");
  const ticket = async ({ headers }: typeof operator) => {
    const init = { method: "POST", headers: { ...SAME, ...headers } };
    const answer = await fetch("/live/downloads?path=/api/fleet/stacks/a/backup-download", init);
    return (await answer.json() as { url: string }).url;
  };
  const status = async (url: string, cookie: string) =>
    (await fetch(url, { headers: { cookie } })).status;
  assert.equal(await status(await ticket(operator), ""), 401);
  assert.equal(await status(await ticket(operator), reader.cookie), 403);
  assert.equal(await status(await ticket(reader), reader.cookie), 403);
  const late = await ticket(operator);
  await clock.advance(30_000);
  assert.equal(await status(late, operator.cookie), 404);
  assert.deepEqual(asked, []);
  const url = await ticket(operator);
  assert.deepEqual([await status(url, operator.cookie), await status(url, operator.cookie)], [
    200,
    404,
  ]);
  const result = async (url: string, { headers }: typeof operator) =>
    (await fetch(url.replace("/download/", "/live/downloads/"), { headers })).status;
  assert.deepEqual([await result(url, operator), await result(url, reader)], [204, 404]);
  const refused = await ticket(reader);
  await status(refused, reader.cookie);
  assert.equal(await result(refused, reader), 403);
  close();
});

Deno.test("a client of the API learns that it has reached the dashboard", async () => {
  const { fetch, close } = setUp();
  for (const method of ["GET", "POST"]) {
    assert.ok((await fetch("/fleet/stacks", { method })).headers.has(DASHBOARD_HEADER));
  }
  close();
});
